/**
 * @module
 * A traced item in the hands of an earlier release's worker.
 */

import { trace } from "@opentelemetry/api";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { instrument } from "../../../src/adapters/opentelemetry/index.ts";
import { Semaphore } from "../../../src/base/async/semaphore.ts";
import type { BalsaClient } from "../../../src/client/index.ts";
import { eventually } from "../../stage/stage.ts";
import { type Check, same } from "../experiment.ts";

const giveUpMs = 60_000;
/** Several releases are checked at once, and the process has only one tracer provider. */
const provider = new Semaphore(1);

/** The old worker fails the item until it is dead, the old client retries it, and a new worker finishes it. */
export async function tracingCheck(oldClient: BalsaClient, newClient: BalsaClient): Promise<Check> {
  await provider.acquire();
  const exporter = new InMemorySpanExporter();
  trace.setGlobalTracerProvider(new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }));
  const endTracing = instrument(newClient);
  const [oldQueue, queue] = [oldClient.queue<string>("traced"), newClient.queue<string>("traced")];
  const runs: string[] = [];
  try {
    const id = await queue.add("value");
    const fail = (value: string): never => {
      runs.push(`old ${value}`);
      throw new Error("the attempt fails");
    };
    const oldTask = oldQueue.work(fail, { attempts: 2, backoff: "50ms", onError: () => undefined });
    await eventually(giveUpMs, async () => (await queue.counts()).dead === 1);
    await oldTask.stop();
    await oldQueue.retry(id);
    const task = queue.work((value) => runs.push(`new ${value}`));
    await eventually(giveUpMs, () => exporter.getFinishedSpans().length === 2);
    await task.stop();
  } finally {
    endTracing();
    trace.disable();
    provider.release();
  }
  const traces = exporter.getFinishedSpans().map((span) => span.spanContext().traceId);
  return same(
    "queue: a traced item that an old worker fails",
    "old value, old value, new value; spans: 2, traces: 1",
    `${runs.join(", ")}; spans: ${traces.length}, traces: ${new Set(traces).size}`,
  );
}
