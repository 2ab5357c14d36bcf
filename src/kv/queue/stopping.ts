/**
 * @module
 * The attempts of one queue that were cancelled, and may still run. Every rule here is part of cluster version 19.
 *
 * A cancellation ends its item at once, so the item's line, group and batch go on, and make their next item due. It also
 * leaves a key for the attempt, and a take passes over the items that would run beside that attempt. No item moves, so
 * the wait ends with the key: when the worker deletes it, or after ten seconds.
 *
 * A batch's last step may be in another queue. That queue then gets a copy of the key, which holds back only that step.
 */

import {
  endOfFolder,
  queuesPrefix,
  type StoppingRecord,
  stoppingClusterVersion,
  stoppingFolder,
  stoppingMsMax,
} from "../../base/queue-format.ts";
import { bytesOfName } from "../rows/keys.ts";
import type { KeyRecord } from "../rows/record.ts";
import type { Steps } from "../rows/steps.ts";
import { Batches, queueNameBytesMax } from "./batches.ts";
import type { NameRange } from "./heads.ts";
import { type ItemRecord, isCount, parseItemRecord, type QueueKeys } from "./keys.ts";
import type { QueueDrafts } from "./queue-drafts.ts";
import { runningLimitMax } from "./take.ts";
import { readTicket, ticketNamePattern } from "./tickets.ts";

const stoppingRange: NameRange = [stoppingFolder, endOfFolder(stoppingFolder)];
/** The name of an attempt that a take has started. With a longer one, a copy could exceed the limit on keys. */
const nameLengthMax = 128;
const keysPerStep = 256;
/**
 * A worker whose take has passed over an item takes again this soon. Its watch reports the deletion of a key, but not
 * that another item of the group has ended. A worker of 0.15 notices neither.
 */
const recheckMs = 1000;

/** For a transaction that cancels an attempt, before its item ends. `running` is the deleted running key. */
export function beginStopping(queues: QueueDrafts, prefix: string, name: string, running: KeyRecord): void {
  const { keys } = queues.of(prefix);
  const item = parseItemRecord(running);
  const queue = prefix.slice(queuesPrefix.length, -1);
  if (item === undefined || name.length > nameLengthMax || queue.length > queueNameBytesMax) return;
  const ticket = readTicket(keys, item.id);
  const both = { id: item.id, end: keys.time + stoppingMsMax };
  const own = { ...both, line: ownName(item, "line"), group: ticket?.group };
  const target = ticket && new Batches(queues, prefix).finallyQueueOf(ticket);
  if (target === undefined) return write(keys, name, own);
  if (target === queue) return write(keys, name, { ...own, finallyOf: ticket?.batch });
  write(keys, name, { ...own, copyIn: target });
  write(queues.of(`${queuesPrefix}${target}/`).keys, name, { ...both, finallyOf: ticket?.batch, copyOf: queue });
}

/** For an attempt whose `run` has settled. `stored` is its key before the command, which may have deleted it already. */
export function endStopping(queues: QueueDrafts, prefix: string, name: string, stored: KeyRecord | undefined): void {
  const record = parseItemRecord(stored);
  if (record === undefined) return;
  queues.of(prefix).keys.delete(name);
  const { copyIn } = record;
  if (typeof copyIn !== "string" || !/^[!-.0-~]+$/.test(copyIn) || copyIn.length > queueNameBytesMax) return;
  const { keys } = queues.of(`${queuesPrefix}${copyIn}/`);
  // The permission for one queue must not end the waits of another.
  if (parseItemRecord(keys.get(name))?.["copyOf"] === prefix.slice(queuesPrefix.length, -1)) keys.delete(name);
}

/** What the stopping attempts of a queue hold back, as one take sees it. */
export class StoppingAttempts {
  /** The attempts that count against the limit on the queue's running items. */
  count = 0;
  /** The cluster time after which a take that they have held back has to be repeated. */
  waitMs: number = recheckMs;
  readonly #lines = new Set<unknown>();
  readonly #batches = new Set<unknown>();
  readonly #groups = new Map<unknown, number>();

  /** Undefined for a queue without any. That result is cached, so such a queue reads no key. */
  static *of(keys: QueueKeys): Steps<StoppingAttempts | undefined> {
    if (keys.clusterVersion < stoppingClusterVersion) return undefined;
    const head = keys.headOf(stoppingRange);
    yield* keys.load(head, runningLimitMax);
    if (head.names.length === 0) return undefined;
    const attempts = new StoppingAttempts();
    for (const [at, name] of head.names.slice(0, runningLimitMax).entries()) {
      if (at % keysPerStep === keysPerStep - 1) yield null;
      const record = keys.recordInHead(head, name);
      if (record !== undefined && isCount(record["end"])) attempts.#add(record, record["end"] - keys.time);
    }
    return attempts;
  }

  inGroup(group: string | undefined): number {
    return (group !== undefined && this.#groups.get(group)) || 0;
  }

  /** Whether this waiting item is in the line of an attempt, or is the last step of its batch. */
  precede(item: ItemRecord): boolean {
    return this.#lines.has(ownName(item, "line")) || this.#batches.has(ownName(item, "batch"));
  }

  #add({ line, group, finallyOf, copyOf }: ItemRecord, remainingMs: number): void {
    // A restored key has the time of another cluster.
    if (remainingMs <= 0 || remainingMs > stoppingMsMax) return;
    this.waitMs = Math.min(this.waitMs, remainingMs);
    if (copyOf === undefined) this.count++;
    if (line !== undefined) this.#lines.add(line);
    if (group !== undefined) this.#groups.set(group, (this.#groups.get(group) ?? 0) + 1);
    if (finallyOf !== undefined) this.#batches.add(finallyOf);
  }
}

function write(keys: QueueKeys, name: string, record: StoppingRecord): void {
  keys.updateFor(name, bytesOfName(JSON.stringify(record)), stoppingMsMax);
}

function ownName({ own }: ItemRecord, field: "line" | "batch"): string | undefined {
  const name = (own as Readonly<Record<string, unknown>> | null | undefined)?.[field];
  return typeof name === "string" && ticketNamePattern.test(name) ? name : undefined;
}
