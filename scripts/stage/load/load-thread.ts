/**
 * @module
 * The load thread: writes and reads in closed loops, and records the outcome of every write.
 */

import { Agent } from "node:http";
import { parentPort, workerData } from "node:worker_threads";
import { sleep } from "../../../src/base/async/timer.ts";
import { call, wasNotApplied } from "../http-call.ts";
import { type FromLoad, keyOf, type LoadOptions, now, valueOf } from "./load-protocol.ts";

/** Longer than a node takes to respond with 504. */
const callTimeoutMs = 8_000;
const progressMs = 10;
/** The pause after a failure, which avoids a tight loop against a dead node. */
const failurePauseMs = 5;

const options = workerData as LoadOptions;
const agent = new Agent({ keepAlive: true, maxSockets: Number.POSITIVE_INFINITY });
const acked: { writer: number[]; sequence: number[]; sentAt: number[]; ackedAt: number[] } = {
  writer: [],
  sequence: [],
  sentAt: [],
  ackedAt: [],
};
const counts = { rejected: 0, unknown: 0, reads: 0, readsFailed: 0 };
let stopping = false;
let newestSentAt = 0;

async function write(writer: number): Promise<void> {
  let at = writer;
  for (let sequence = 0; !stopping; sequence++) {
    const key = keyOf(options.prefix, writer, sequence);
    const sentAt = now();
    const url = `${options.urls[at % options.urls.length]}/key/${key}`;
    const response = await call({ agent, method: "PUT", url, body: valueOf(key), timeoutMs: callTimeoutMs });
    if (typeof response === "object" && response.status === 204) {
      acked.writer.push(writer);
      acked.sequence.push(sequence);
      acked.sentAt.push(sentAt);
      acked.ackedAt.push(now());
      newestSentAt = Math.max(newestSentAt, sentAt);
      // Return to the writer's own node, so that writers do not pile up on one that is about to fail.
      at = writer;
      if (options.writePauseMs !== undefined) await sleep(options.writePauseMs);
      continue;
    }
    counts[wasNotApplied(response) ? "rejected" : "unknown"] += 1;
    at += 1;
    await sleep(failurePauseMs);
  }
}

async function read(reader: number): Promise<void> {
  for (let step = reader; !stopping; step += options.readers ?? 0) {
    const at = acked.writer.length === 0 ? 0 : step % acked.writer.length;
    const key = keyOf(options.prefix, acked.writer[at] ?? 0, acked.sequence[at] ?? 0);
    const url = `${options.urls[reader % options.urls.length]}/key/${key}`;
    const response = await call({ agent, method: "GET", url, timeoutMs: callTimeoutMs });
    if (typeof response === "object" && (response.status === 200 || response.status === 404)) counts.reads += 1;
    else {
      counts.readsFailed += 1;
      await sleep(failurePauseMs);
    }
  }
}

function post(message: FromLoad): void {
  parentPort?.postMessage(message);
}

const progress = setInterval(() => post({ kind: "progress", newestSentAt }), progressMs);
parentPort?.on("message", () => {
  stopping = true;
});
const writers = Array.from({ length: options.writers }, (_, writer) => write(writer));
const readers = Array.from({ length: options.readers ?? 0 }, (_, reader) => read(reader));
await Promise.all([...writers, ...readers]);
clearInterval(progress);
agent.destroy();
post({
  kind: "report",
  prefix: options.prefix,
  writer: Uint32Array.from(acked.writer),
  sequence: Uint32Array.from(acked.sequence),
  sentAt: Float64Array.from(acked.sentAt),
  ackedAt: Float64Array.from(acked.ackedAt),
  ...counts,
});
parentPort?.close();
