/**
 * @module
 * Sends more large writes at once than a node accepts. Records their outcomes, and the latency of one other client.
 */

import { Agent, request as startRequest } from "node:http";
import { Worker } from "node:worker_threads";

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
  const isRejection = (response: Reply): boolean =>
    response.status === 503 && response.retryAfter && response.text.includes("OVERLOADED");
  const rejections = responses.filter(isRejection);
  const unexpected = responses.filter((response) => response.status !== 204 && !isRejection(response));
  return {
    acknowledged: responses.filter(({ status }) => status === 204).length,
    rejected: rejections.length,
    unexpected: unexpected.length,
    example: unexpected[0] === undefined ? null : `${unexpected[0].status} ${unexpected[0].text.slice(0, 120)}`,
  };
}

export interface ProbedBurst {
  readonly report: BurstReport;
  /** The latencies of a client that sends the same writes sequentially on one connection. */
  readonly latenciesMs: readonly number[];
}

/** Sends the burst from a worker thread, while this thread runs only the probe client. */
export async function burstWithProbe(options: BurstOptions): Promise<ProbedBurst> {
  const worker = new Worker(new URL("./burst-thread.js", import.meta.url), { workerData: options });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const body = Buffer.alloc(options.valueBytes, "x");
  const latenciesMs: number[] = [];
  let done = false;
  try {
    const ended = new Promise<BurstReport>((resolve, reject) => {
      worker.once("message", resolve).once("error", reject);
    });
    const noteEnd = (): void => {
      done = true;
    };
    ended.then(noteEnd, noteEnd);
    while (!done) {
      const { status, tookMs } = await put(agent, `${options.url}/key/beside`, body);
      latenciesMs.push(status === 0 ? Number.POSITIVE_INFINITY : tookMs);
    }
    return { report: await ended, latenciesMs };
  } finally {
    agent.destroy();
    await worker.terminate();
  }
}

interface Reply {
  readonly status: number;
  readonly text: string;
  readonly retryAfter: boolean;
  readonly tookMs: number;
}

function put(agent: Agent, url: string, body: Buffer): Promise<Reply> {
  const startedAt = performance.now();
  return new Promise((resolve) => {
    const finish = (status: number, text: string, retryAfter: boolean): void =>
      resolve({ status, text, retryAfter, tookMs: performance.now() - startedAt });
    const headers = { "content-length": body.byteLength, "balsa-timeout": "20s" };
    const request = startRequest(url, { agent, method: "PUT", headers }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => finish(response.statusCode ?? 0, text, response.headers["retry-after"] !== undefined));
      response.on("error", (error) => finish(0, error.message, false));
    });
    request.on("error", (error) => finish(0, error.message, false));
    request.end(body);
  });
}
