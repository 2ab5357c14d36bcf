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
  readonly answered: number;
  readonly otherwise: number;
  readonly example: string | null;
  /** How many different values there were. */
  readonly values: number;
}

async function ask({ url, count, timeoutMs }: CrowdOptions): Promise<CrowdReport> {
  const agent = new Agent({ keepAlive: false, maxSockets: Number.POSITIVE_INFINITY });
  const answers = await Promise.all(
    Array.from({ length: count }, () => call({ agent, method: "GET", url, timeoutMs })),
  );
  const good = answers.flatMap((answer) => (typeof answer === "object" && answer.status === 200 ? [answer] : []));
  const odd = answers.find((answer) => typeof answer === "string" || answer.status !== 200);
  const example = typeof odd === "object" ? `${odd.status} ${odd.body.slice(0, 200)}` : (odd ?? null);
  const values = new Set(good.map(({ body }) => body)).size;
  return { answered: good.length, otherwise: count - good.length, example, values };
}

parentPort?.postMessage(await ask(workerData as CrowdOptions));
