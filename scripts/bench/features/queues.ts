/**
 * @module
 * A queue's bulk calls and counts, beside BullMQ.
 */

import * as bullmq from "bullmq";
import type { Redis } from "ioredis";
import type { BalsaClient } from "../../../src/client/index.ts";
import { inLanes } from "../../stage/concurrency.ts";
import { formatCount } from "../../stage/table.ts";
import { type Call, type Case, indexes, itemAt, type Side, uniqueName } from "./case.ts";

/** BullMQ advises against larger bulks. */
const jobsPerCall = 1_000;
const delayMs = 3_600_000;

/** A new, empty queue. */
interface Queue {
  addMany(size: number, options?: { readonly delay: number }): Promise<unknown>;
  /** Adds items, and a last step in another queue that follows them. */
  addBatch(size: number): Promise<unknown>;
  /** The number of waiting items, from the call that counts all states. */
  counts(): Promise<number>;
  countDelayed(): Promise<number>;
  /** Reads the waiting items, and resolves with their number. */
  list(): Promise<number>;
  clear(): Promise<unknown>;
}

export interface Queues extends Pick<Side, "name" | "pids"> {
  open(): Queue;
}

export function balsaQueues(client: BalsaClient, pids: readonly number[]): Queues {
  const open = (): Queue => {
    const queue = client.queue(uniqueName());
    const itemsOf = (size: number, options = {}) => indexes(0, size).map((at) => ({ value: itemAt(at), ...options }));
    const last = { queue: client.queue("last"), value: "last" };
    return {
      addMany: (size, options) => queue.addMany(itemsOf(size, options && { delay: `${options.delay}ms` })),
      addBatch: (size) => queue.addBatch(uniqueName(), itemsOf(size), { finally: last }),
      counts: async () => (await queue.counts()).waiting,
      countDelayed: () => queue.count("delayed"),
      async list() {
        let found = 0;
        for await (const _ of queue.list("waiting")) found++;
        return found;
      },
      clear: () => queue.clear("waiting"),
    };
  };
  return { name: "Balsa", pids, open };
}

/** All queues share `connection`, which the caller closes. */
export function bullQueues(connection: Redis, pids: readonly number[]): Queues {
  const flows = new bullmq.FlowProducer({ connection });
  const open = (): Queue => {
    const queueName = uniqueName();
    const queue = new bullmq.Queue(queueName, { connection });
    const jobsOf = (from: number, to: number, opts = {}) =>
      indexes(from, to).map((at) => ({ name: "job", queueName, data: itemAt(at), opts }));
    return {
      addMany: (size, options) =>
        inLanes(
          1,
          size,
          (from) => queue.addBulk(jobsOf(from, Math.min(size, from + jobsPerCall), options)),
          jobsPerCall,
        ),
      addBatch: (size) => flows.add({ name: "last", queueName: "last", children: jobsOf(0, size) }),
      counts: async () => (await queue.getJobCounts())["waiting"] ?? 0,
      countDelayed: () => queue.getDelayedCount(),
      async list() {
        for (let found = 0; ;) {
          const { length } = await queue.getWaiting(found, found + jobsPerCall - 1);
          found += length;
          if (length < jobsPerCall) return found;
        }
      },
      clear: () => queue.drain(),
    };
  };
  return { name: "BullMQ", pids, open };
}

export function queueCases(balsa: Queues, peer: Queues, size: number, batchSize: number): readonly Case[] {
  const caseOf = (call: string, items: number, prepare: (queue: Queue) => Promise<Call>): Case => {
    const sideOf = (queues: Queues): Side => ({ ...queues, prepare: () => prepare(queues.open()) });
    return { title: `${call} ${formatCount(items)} items`, size: items, balsa: sideOf(balsa), peer: sideOf(peer) };
  };
  const reading = (call: string, read: "counts" | "countDelayed" | "list", options?: { delay: number }): Case =>
    caseOf(call, size, async (queue) => {
      await queue.addMany(size, options);
      return () => queue[read]();
    });
  const adding = (add: "addMany" | "addBatch", items: number): Case =>
    caseOf(`\`${add}\` of`, items, async (queue) => async () => {
      await queue[add](items);
      return () => queue.counts();
    });
  const clearing = caseOf("`clear` of", size, async (queue) => {
    await queue.addMany(size);
    const before = await queue.counts();
    return async () => {
      await queue.clear();
      return async () => before - (await queue.counts());
    };
  });
  return [
    reading('a queue\'s `count("delayed")` of', "countDelayed", { delay: delayMs }),
    reading("`counts` of", "counts"),
    reading("`list` of", "list"),
    ...[adding("addMany", size), adding("addBatch", batchSize), clearing].map((each) => ({ ...each, once: true })),
  ];
}
