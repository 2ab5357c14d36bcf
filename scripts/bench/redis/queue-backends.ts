/**
 * @module
 * The benchmark's queue, on Balsa and on BullMQ.
 */

import type * as library from "../../../src/index.ts";

/** Resolves when no operation is in progress. */
export type Stop = () => Promise<unknown>;

export interface Queue {
  add(): Promise<unknown>;
  addMany(count: number): Promise<unknown>;
  countWaiting(): Promise<number>;
  work(concurrency: number, run: () => void): Stop;
}

export const value: { readonly text: string } = { text: "x".repeat(200) };
/** For BullMQ. Balsa keeps no completed item either. */
export const opts = { removeOnComplete: true } as const;

export function queuesOnBalsa(client: library.BalsaClient): (name: string) => Queue {
  return (name) => {
    const queue = client.queue(name);
    return {
      add: () => queue.add(value),
      addMany: (length) => queue.addMany(Array.from({ length }, () => ({ value }))),
      countWaiting: async () => (await queue.counts()).waiting,
      work(concurrency, run) {
        const task = queue.work(run, { concurrency });
        return () => task.stop();
      },
    };
  };
}

export async function queuesOnRedis(connection: { host: string; port: number }): Promise<(name: string) => Queue> {
  const bullmq = await import("bullmq");
  return (name) => {
    const queue = new bullmq.Queue(name, { connection, defaultJobOptions: opts });
    return {
      add: () => queue.add("item", value),
      addMany: (length) => queue.addBulk(Array.from({ length }, () => ({ name: "item", data: value }))),
      countWaiting: () => queue.getWaitingCount(),
      work(concurrency, run) {
        const worker = new bullmq.Worker(name, async () => run(), { connection, concurrency });
        return () => worker.close();
      },
    };
  };
}
