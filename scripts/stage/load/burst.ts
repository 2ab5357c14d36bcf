/**
 * @module
 * Sends more large writes at once than a node accepts. Records their outcomes, and the latency of one other client.
 */

import { Agent } from "node:http";
import { inThread } from "../concurrency.ts";
import { type CallFailure, type CallResponse, call, describeResult, statusIn } from "../http-call.ts";

export interface BurstOptions {
  readonly url: string;
  readonly count: number;
  readonly valueBytes: number;
}

export interface BurstReport {
  readonly acknowledged: number;
  /** 503 `OVERLOADED` with `Retry-After`. */
  readonly rejected: number;
  /** Anything else: another status, no `Retry-After`, or no response. */
  readonly unexpected: number;
  readonly example: string | null;
}

/** Sends all writes at once, each on its own connection. Resolves when all have completed. */
export async function burst({ url, count, valueBytes }: BurstOptions): Promise<BurstReport> {
  const agent = new Agent({ keepAlive: false, maxSockets: Number.POSITIVE_INFINITY });
  const body = Buffer.alloc(valueBytes, "x");
  const responses = await Promise.all(
    Array.from({ length: count }, (_, at) => put(agent, `${url}/key/burst-${at}`, body)),
  );
  agent.destroy();
  const isRejection = (response: CallResponse | CallFailure): boolean =>
    typeof response === "object" &&
    response.status === 503 &&
    "retry-after" in response.headers &&
    response.body.includes("OVERLOADED");
  const unexpected = responses.filter((response) => statusIn(response) !== 204 && !isRejection(response));
  return {
    acknowledged: responses.filter((response) => statusIn(response) === 204).length,
    rejected: responses.filter(isRejection).length,
    unexpected: unexpected.length,
    example: unexpected[0] === undefined ? null : describeResult(unexpected[0]),
  };
}

export interface ProbedBurst {
  readonly report: BurstReport;
  /** The latencies of a client that sends the same writes sequentially on one connection. */
  readonly latenciesMs: readonly number[];
}

/** Sends the burst from a worker thread, while this thread runs only the probe client. */
export async function burstWithProbe(options: BurstOptions): Promise<ProbedBurst> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const body = Buffer.alloc(options.valueBytes, "x");
  const latenciesMs: number[] = [];
  let done = false;
  const ended = inThread(import.meta.url, burst, options);
  const noteEnd = (): void => {
    done = true;
  };
  ended.then(noteEnd, noteEnd);
  while (!done) {
    const sentAt = performance.now();
    const response = await put(agent, `${options.url}/key/beside`, body);
    latenciesMs.push(statusIn(response) === 0 ? Number.POSITIVE_INFINITY : performance.now() - sentAt);
  }
  agent.destroy();
  return { report: await ended, latenciesMs };
}

function put(agent: Agent, url: string, body: Buffer): Promise<CallResponse | CallFailure> {
  return call({ agent, method: "PUT", url, body, headers: { "balsa-timeout": "20s" }, timeoutMs: 0 });
}
