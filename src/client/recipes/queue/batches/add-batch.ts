/**
 * @module
 * Adds a batch in many transactions. Each compares and advances the stored number of added items, so any number of
 * calls add every item once, and in order.
 */

import { bytesOf } from "../../../../base/bytes.ts";
import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import {
  type Compare,
  type Operation,
  type Transaction,
  type TransactionResult,
  transactionWidth,
} from "../../../api/transaction.ts";
import { badRequest, withoutCall } from "../../../support/call-error.ts";
import { hasCode } from "../../../support/thrown.ts";
import { endAfter, type TraceFields } from "../../../tasks/tracer.ts";
import { insertionsOf, runsOf } from "../adding/insertions.ts";
import { type NewItem, newName } from "../adding/new-item.ts";
import { exists, isAbsent, randomName } from "../layout.ts";
import type { FullQueueContext } from "../orphans.ts";
import type { NewBatch } from "./new-batch.ts";
import { type BatchRecord, encodeAddedValue } from "./record.ts";
import { finallyKeyIn, readBatch, writeFinally } from "./stored.ts";

/** How far a batch is added. */
interface Cursor {
  readonly token: string;
  readonly added: number;
}

/** A transaction that is ready to be sent. */
interface Step {
  readonly transaction: Transaction;
  readonly to: Cursor;
  /** The id of its last item. */
  readonly lastId: string;
}

interface SentStep extends Step {
  readonly outcome: Promise<[PromiseSettledResult<TransactionResult>]>;
}

export async function addBatch(context: FullQueueContext, batch: NewBatch): Promise<void> {
  const traced = context.runtime.tracer?.addMany(context.layout.queueName, batch.items.length);
  const adding = new BatchAdder(context, batch, traced?.fields()).add();
  await (traced === undefined ? adding : endAfter(traced, adding));
}

class BatchAdder {
  readonly #context: FullQueueContext;
  readonly #batch: NewBatch;
  readonly #trace: TraceFields | undefined;

  constructor(context: FullQueueContext, batch: NewBatch, trace: TraceFields | undefined) {
    this.#context = context;
    this.#batch = batch;
    this.#trace = trace;
  }

  async add(): Promise<void> {
    let cursor: Cursor | undefined;
    // The record that has failed the compare may be gone when it is read.
    while (cursor === undefined) cursor = (await this.#create()) ?? (await this.#findEarlier());
    try {
      for await (const next of this.#addFrom(cursor)) cursor = next;
    } catch (cause) {
      throw partlyAdded(cause, cursor.added);
    }
  }

  /** Only the nodes know their limit on a value. It also holds for a compare, and a transaction of compares writes nothing. */
  async #checkLargestValue(): Promise<void> {
    const { items, keys } = this.#batch;
    let largest = { index: 0, bytes: 0, json: "" };
    for (const [index, { json }] of items.entries()) {
      const bytes = /[^ -~]/.test(json) ? bytesOf(json).length : json.length;
      if (bytes > largest.bytes) largest = { index, bytes, json };
    }
    try {
      await this.#context.client.txn({ if: [{ key: keys.counts, target: "value", op: "=", operand: largest.json }] });
    } catch (cause) {
      if (!hasCode(cause, "VALUE_TOO_LARGE")) throw cause;
      const detail = `items[${largest.index}] has ${largest.bytes} bytes as JSON, which is more than the nodes accept`;
      throw new BalsaError("VALUE_TOO_LARGE", detail);
    }
  }

  /** Writes the record with the first items. Undefined if a record exists. */
  async #create(): Promise<Cursor | undefined> {
    const { clock, layout } = this.#context;
    const { keys, items, digest, keepMs, finally: last } = this.#batch;
    const token = randomName();
    const counts = { total: items.length, done: 0, dead: 0, removed: 0 };
    const createdAt = Math.floor(clock.now());
    const record: BatchRecord = { token, ...counts, keepMs, createdAt, finally: last?.queue, digest };
    const operations = last === undefined ? [] : writeFinally(finallyKeyIn(last.queue, layout, keys), last.json);
    // The read lets the node check the permission that a repeat of the call needs.
    operations.push({ get: { key: keys.counts } });
    operations.push({ put: { key: keys.counts, value: JSON.stringify(record), track: true } });
    const step = this.#stepOf([isAbsent(keys.counts)], operations, { token, added: 0 });
    // The nodes accept or reject a batch of one transaction as a whole.
    if (step.to.added < items.length) await this.#checkLargestValue();
    return (await this.#context.client.txn(step.transaction)).succeeded ? step.to : undefined;
  }

  /**
   * Yields the cursor as it advances. A second transaction is in flight until a compare fails: then another call is
   * adding too, or one transaction has overtaken the other.
   */
  async *#addFrom(start: Cursor): AsyncGenerator<Cursor> {
    const total = this.#batch.items.length;
    let cursor = start;
    let sendsAhead = true;
    for (let next: SentStep | undefined; cursor.added < total; yield cursor) {
      const step: SentStep = next ?? this.#send(cursor);
      next = sendsAhead && step.to.added < total ? this.#send(step.to, step.lastId) : undefined;
      const [outcome] = await step.outcome;
      if (outcome.status === "fulfilled" && outcome.value.succeeded) {
        cursor = step.to;
        continue;
      }
      await next?.outcome;
      if (outcome.status === "rejected") throw outcome.reason;
      [next, sendsAhead] = [undefined, false];
      cursor = await this.#catchUp(cursor);
    }
  }

  /** With `afterId`, it applies only after this call's previous items: those of another call may have later names. */
  #send(from: Cursor, afterId?: string): SentStep {
    const { client, layout } = this.#context;
    const operand = encodeAddedValue(from.token, from.added);
    const compares: Compare[] = [{ key: this.#batch.keys.added, target: "value", op: "=", operand }];
    if (afterId !== undefined) compares.push(exists(layout.tickets + afterId));
    const step = this.#stepOf(compares, [], from);
    return { ...step, outcome: Promise.allSettled([client.txn(step.transaction)]) };
  }

  #stepOf(compares: readonly Compare[], first: readonly Operation[], from: Cursor): Step {
    const { layout } = this.#context;
    const { keys, items } = this.#batch;
    const width = transactionWidth - first.length - 1;
    const [run = []] = runsOf(insertionsOf(layout, this.#itemsFrom(from)), width);
    const to = { token: from.token, added: from.added + run.length };
    const key = keys.added;
    const advance =
      to.added < items.length ? { put: { key, value: encodeAddedValue(to.token, to.added) } } : { delete: { key } };
    const then = [...first, advance, ...run.flatMap(({ operations }) => operations)];
    return { transaction: { if: compares, then }, to, lastId: run.at(-1)?.item.id ?? "" };
  }

  /** An item is named when it is sent, so that it follows those that a concurrent call has added. */
  *#itemsFrom({ token, added }: Cursor): Generator<NewItem> {
    const { items, keys } = this.#batch;
    const batch = { batch: keys.name, token };
    const { clock, runtime } = this.#context;
    const now = clock.now();
    for (let index = added, item = items[index]; item !== undefined; item = items[++index]) {
      const name = newName(runtime, Math.max(item.settings.time, now), item.settings.isDelayed);
      yield { json: item.json, settings: item.settings, id: name, name, batch, trace: this.#trace };
    }
  }

  async #findEarlier(): Promise<Cursor | undefined> {
    const { keys, items, digest } = this.#batch;
    const stored = await readBatch(this.#context, keys);
    if (stored === undefined) return undefined;
    if (stored.record.cancelled) {
      const detail = "a batch of this id was cancelled; use another id, or call removeBatch first";
      throw new BalsaError("PRECONDITION_FAILED", detail);
    }
    const { total, added } = stored.progress;
    if (total !== items.length)
      throw badRequest(`a batch of this id has ${total} items, and this call has ${items.length}; use another id`);
    // Rejecting the repeat of a half-added batch would leave it unfinished for good.
    if (added === total && (stored.record.digest ?? digest) !== digest)
      throw badRequest(
        "a batch of this id was already added with other values; that batch is intact, and this call has added " +
          "nothing; use another id for new values, or pass the same ones in each attempt",
      );
    return { token: stored.record.token, added };
  }

  async #catchUp({ token }: Cursor): Promise<Cursor> {
    const stored = await readBatch(this.#context, this.#batch.keys);
    if (stored?.record.token === token) return { token, added: stored.progress.added };
    throw new BalsaError("KEY_NOT_FOUND", "the batch was removed or has expired during this call");
  }
}

function partlyAdded(cause: unknown, count: number): unknown {
  if (!(cause instanceof BalsaError)) return cause;
  const advice = cause.code === "KEY_NOT_FOUND" ? "" : "; repeat the call to add the rest";
  const detail = `${withoutCall(cause)}; the first ${count} items were added, and later ones may have been${advice}`;
  return new BalsaError(cause.code, detail, "unknown");
}
