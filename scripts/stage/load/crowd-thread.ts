/**
 * @module
 * A thread that sends many concurrent requests for one path, each on its own connection.
 */

import { Agent } from "node:http";
import { parentPort, workerData } from "node:worker_threads";
import { call } from "../http-call.ts";

export interface CrowdOptions {
  readonly url: string;
  readonly count: number;
  readonly timeoutMs: number;
}

export interface CrowdReport {
  /** Responses with status 200. */
  readonly succeeded: number;
  readonly failed: number;
  readonly example: string | null;
  /** How many different values there were. */
  readonly values: number;
}

async function sendAll({ url, count, timeoutMs }: CrowdOptions): Promise<CrowdReport> {
  const agent = new Agent({ keepAlive: false, maxSockets: Number.POSITIVE_INFINITY });
  const responses = await Promise.all(
    Array.from({ length: count }, () => call({ agent, method: "GET", url, timeoutMs })),
  );
  const good = responses.flatMap((response) =>
    typeof response === "object" && response.status === 200 ? [response] : [],
  );
  const unexpected = responses.find((response) => typeof response === "string" || response.status !== 200);
  const example =
    typeof unexpected === "object" ? `${unexpected.status} ${unexpected.body.slice(0, 200)}` : (unexpected ?? null);
  const values = new Set(good.map(({ body }) => body)).size;
  return { succeeded: good.length, failed: count - good.length, example, values };
}

parentPort?.postMessage(await sendAll(workerData as CrowdOptions));
