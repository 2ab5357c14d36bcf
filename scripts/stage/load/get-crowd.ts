/**
 * @module
 * Sends many concurrent requests for one path, each on its own connection.
 */

import { Agent } from "node:http";
import { inThread } from "../concurrency.ts";
import { call, describeResult, statusIn } from "../http-call.ts";

export interface CrowdReport {
  /** Responses with status 200. */
  readonly succeeded: number;
  readonly example: string | null;
  /** How many different values there were. */
  readonly values: number;
}

/** Sends the requests from another thread. */
export function getCrowd(url: string, count: number, timeoutMs: number): Promise<CrowdReport> {
  return inThread(import.meta.url, sendAll, [url, count, timeoutMs] as const);
}

export async function sendAll([url, count, timeoutMs]: readonly [string, number, number]): Promise<CrowdReport> {
  const agent = new Agent({ keepAlive: false, maxSockets: Number.POSITIVE_INFINITY });
  const responses = await Promise.all(
    Array.from({ length: count }, () => call({ agent, method: "GET", url, timeoutMs })),
  );
  const good = responses.flatMap((response) =>
    typeof response === "object" && response.status === 200 ? [response] : [],
  );
  const unexpected = responses.find((response) => statusIn(response) !== 200);
  const example = unexpected === undefined ? null : describeResult(unexpected);
  const values = new Set(good.map(({ body }) => body)).size;
  return { succeeded: good.length, example, values };
}
