/**
 * @module
 * Counts the items of a batch as they end, and adds its last step. Every rule here is part of a cluster version.
 *
 * The last step's value is stored in the queue that gets it, under the names of the batch and of its queue. So the
 * permission to write a batch's record can release that value early, but adds nothing else to another queue.
 */

import { countsKeyOf, finallyKeyOf, itemFolder, queuesPrefix } from "../../base/queue-format.ts";
import { expiresAtMax } from "../limits.ts";
import { bytesOfName } from "../rows/keys.ts";
import type { KeyRecord } from "../rows/record.ts";
import { flatRecordBytesMax, isCount, parseFlatRecord } from "./keys.ts";
import type { QueueDrafts } from "./queue-drafts.ts";
import type { ItemTicket } from "./tickets.ts";

export type ItemOutcome = "done" | "dead" | "removed";

/** The value of a batch's record. */
interface Counts extends Readonly<Record<ItemOutcome | "total", number>> {
  readonly token: string;
  /** How long the record stays once the batch has finished. */
  readonly keepMs: number;
  /** By the adder's clock, in milliseconds since 1970. */
  readonly createdAt: number;
  /** The queue of the last step, as it appears in keys. */
  readonly finally?: string;
  readonly cancelled?: unknown;
}

/** The first cluster version that marks the record of a cancelled batch. */
export const batchMarkClusterVersion = 19;

/** The longest name of a queue, as it appears in keys. */
export const queueNameBytesMax = 2048;
const finallyBytesMax = 8 * 1024;

/** Undefined for a value that no queue wrote. */
export function parseBatchCounts(record: Pick<KeyRecord, "value"> | undefined): Counts | undefined {
  const fields: Partial<Record<keyof Counts, unknown>> = parseFlatRecord(record) ?? {};
  const { token, total, done, dead, removed, keepMs, createdAt, finally: queue = "" } = fields;
  const isQueue = typeof queue === "string" && queue.length <= queueNameBytesMax && !queue.includes("/");
  const isValid = typeof token === "string" && [total, done, dead, removed, keepMs, createdAt].every(isCount);
  return isValid && isQueue ? (fields as Counts) : undefined;
}

export class Batches {
  readonly #queues: QueueDrafts;
  readonly #prefix: string;
  /** The records that the command has written, by batch. */
  readonly #written = new Map<string, Counts | undefined>();

  constructor(queues: QueueDrafts, prefix: string) {
    this.#queues = queues;
    this.#prefix = prefix;
  }

  /** For a new record. An empty batch finishes at once. */
  open(batch: string): void {
    const counts = this.#read(batch);
    if (counts !== undefined && isFinished(counts)) this.#finish(batch, counts);
  }

  /** Does nothing if the item has counted already, or its batch was removed. The caller drops the ticket's token. */
  count(ticket: ItemTicket, outcome: ItemOutcome): void {
    const { batch } = ticket;
    const before = this.#awaiting(ticket);
    if (batch === undefined || before === undefined) return;
    const counts = { ...before, [outcome]: before[outcome] + 1 };
    if (isFinished(counts)) this.#finish(batch, counts);
    else this.#write(batch, counts);
  }

  /** Marks an unfinished batch. */
  cancel(batch: string): void {
    const counts = this.#read(batch);
    if (counts === undefined || isFinished(counts) || counts.cancelled === true) return;
    this.#write(batch, { ...counts, cancelled: true });
  }

  /** The queue that has stored a last step which waits for this item, as it appears in keys. */
  finallyQueueOf(ticket: ItemTicket): string | undefined {
    const queue = this.#awaiting(ticket)?.finally;
    if (queue === undefined || ticket.batch === undefined) return undefined;
    return this.#queues.of(`${queuesPrefix}${queue}/`).keys.has(this.#finallyKeyOf(ticket.batch)) ? queue : undefined;
  }

  /** The record in which the item has yet to count. */
  #awaiting({ batch, token }: ItemTicket): Counts | undefined {
    const counts = batch === undefined || token === undefined ? undefined : this.#read(batch);
    return counts === undefined || counts.token !== token || isFinished(counts) ? undefined : counts;
  }

  #finallyKeyOf(batch: string): string {
    return finallyKeyOf(this.#prefix.slice(queuesPrefix.length, -1), batch);
  }

  #finish(batch: string, counts: Counts): void {
    const { total, done, dead, removed, keepMs, createdAt } = counts;
    // A worker whose clock is far behind must not end the time in which the batch is added only once.
    this.#write(batch, counts, Math.min(Math.max(this.#queues.now, createdAt, 1) + keepMs, expiresAtMax));
    if (counts.finally === undefined) return;
    const { keys, waiting } = this.#queues.of(`${queuesPrefix}${counts.finally}/`);
    const key = this.#finallyKeyOf(batch);
    const value = keys.get(key)?.value;
    if (value === undefined || value.length > finallyBytesMax) return;
    let id = waiting.newPosition();
    while (keys.has(itemFolder + id)) id = waiting.newPosition();
    const record = bytesOfName(JSON.stringify({ id, attempts: 0, own: { batch, total, done, dead, removed } }));
    keys.delete(key);
    keys.put(itemFolder + id, value);
    waiting.advance({ id, record }, id);
  }

  #read(batch: string): Counts | undefined {
    return this.#written.get(batch) ?? parseBatchCounts(this.#queues.of(this.#prefix).keys.get(countsKeyOf(batch)));
  }

  #write(batch: string, counts: Counts, expiresAt?: number): void {
    const value = bytesOfName(JSON.stringify(counts));
    this.#queues.of(this.#prefix).keys.update(countsKeyOf(batch), value, expiresAt);
    // `parseBatchCounts` rejects a larger record.
    this.#written.set(batch, value.length <= flatRecordBytesMax ? counts : undefined);
  }
}

function isFinished({ total, done, dead, removed }: Counts): boolean {
  return done + dead + removed >= total;
}
