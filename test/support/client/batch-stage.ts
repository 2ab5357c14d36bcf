/**
 * @module
 * The queue's stage with what the tests of batches share. Items go to the queue "q", and a `finally` to "last".
 */

import { type BalsaClient, type BatchItem, type BatchOptions, textOf } from "../../../src/client/index.ts";
import type { QueueStage } from "./queue-stage.ts";

export function numbersBelow(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at);
}

/** Items whose values are their indexes. */
export function itemsOf(count: number, options: Omit<BatchItem<number>, "value"> = {}): BatchItem<number>[] {
  return numbersBelow(count).map((value) => ({ value, ...options }));
}

export function withFinally(client: BalsaClient, value: unknown = "end"): BatchOptions {
  return { finally: { queue: client.queue("last"), value } };
}

/** Runs the due items of a queue. Returns their values, or `[value, job.batch]` for a job with a batch. */
export async function drain(stage: QueueStage, name = "q"): Promise<unknown[]> {
  const ran: unknown[] = [];
  const worker = stage.cluster.client
    .queue(name)
    .work((value, job) => void ran.push("batch" in job ? [value, job.batch] : value), { concurrency: 100 });
  await stage.settle();
  await worker.stop();
  return ran;
}

/** The keys of all queues, without their common prefix. */
export async function queueKeys(stage: QueueStage): Promise<string[]> {
  const prefix = "balsa/queue/";
  const { items } = await stage.cluster.client.keysPage({ prefix });
  return items.map(({ key }) => textOf(key).slice(prefix.length));
}
