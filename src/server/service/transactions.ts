/**
 * @module
 * Range transactions that go through the log.
 *
 * The state machine does not read past revisions: it only validates them. The past never changes, so this node reads it
 * before it proposes the transaction, for both branches. Nothing can then fail after the transaction was applied.
 *
 * Long reads of the current state are kept out of the state machine too. They run after the
 * transaction was applied, so their failure never reports it as not applied.
 */

import { Semaphore } from "../../base/async/semaphore.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { machineLimits } from "../../kv/limits.ts";
import { rangeOfKey } from "../../kv/permission.ts";
import { itemBytes, needsValues, type Selected, Selector } from "../../kv/ranges/selection.ts";
import {
  type BranchResults,
  changesKeys,
  isSingleKey,
  operationsIn,
  type RangeOperation,
  type RangeOperationResult,
  type RangeRead,
  type RangeTransaction,
} from "../../kv/ranges/transaction.ts";
import { compareBytes, type KeyRange } from "../../kv/rows/keys.ts";
import { type ReadView, ReadViewClosedError } from "../../kv/state-view.ts";
import { isEmptyRange } from "../../kv/transaction.ts";
import { invalidRequest } from "../parse/fields.ts";
import type { Call } from "./auth/access.ts";
import type { Dispatcher, DispatchOptions, OnApplied } from "./dispatcher.ts";
import type { ServiceOptions } from "./options.ts";
import { RangeCounts } from "./ranges/counts.ts";
import { Query } from "./ranges/query.ts";
import { linearizable, openView, type ViewReads, yieldToOthers } from "./reads.ts";
import type { ServiceRequest } from "./request.ts";

const nothing: Selected = { items: [], count: 0, more: false };
const step = { rowsMax: 128, bytesMax: 128 * 1024 };
/** Transactions whose reads are measured at once, and whose deferred reads run at once. Each buffers rows. */
const measuringMax = 8;
const completingMax = 2;

type PastResults = ReadonlyMap<RangeOperation, Selected>;

export class TransactionService {
  readonly #dispatcher: Dispatcher;
  readonly #reads: ViewReads;
  readonly #counts = new RangeCounts();
  readonly #measuring = new Semaphore(measuringMax);
  readonly #completing = new Semaphore(completingMax);

  constructor(dispatcher: Dispatcher, reads: ViewReads) {
    this.#dispatcher = dispatcher;
    this.#reads = reads;
  }

  /** The result is `rangeTxn` or a rejection. `options.idempotency` must be undefined. */
  write<Request extends ServiceRequest>(
    call: Call<Request>,
    transaction: RangeTransaction,
    options: DispatchOptions,
    onApplied: OnApplied<Request>,
  ): void {
    this.#dispatcher.audit?.start(call.request, { kind: "rangeTxn", transaction });
    const deferrable = deferrableReads(transaction, this.#dispatcher.options);
    if (deferrable.size === 0) return this.#propose(call, transaction, options, onApplied);
    call.authorize({ kind: "operation", operation: { kind: "rangeTxn", transaction } });
    const fail = (error: unknown): void => this.#dispatcher.fail(call.request, error);
    const propose = (deferred: DeferredReads): void => {
      if (!call.request.isOpen) return;
      this.#propose(call, withoutDeferred(transaction, deferred), options, (request, revision, result) => {
        if (result.kind !== "rangeTxn" || deferred.size === 0) return onApplied(request, revision, result);
        const revisions = { before: result.results.some(changesKeys) ? revision - 1 : revision, after: revision };
        const reads = readsOnPath(result, transaction).flatMap((read) => {
          const side = deferred.get(read);
          return side === undefined ? [] : [[read, revisions[side]] as const];
        });
        this.#readDeferred(request, reads)
          .then((found) => onApplied(request, revision, { ...result, ...withPast(result, transaction, found) }))
          .catch(fail);
      });
    };
    this.#longReads(deferrable).then(propose).catch(fail);
  }

  /** Needs no barrier, because its result only chooses where the reads run. */
  async #longReads(reads: DeferredReads): Promise<DeferredReads> {
    await this.#measuring.acquire();
    let view: ReadView | undefined;
    try {
      view = this.#dispatcher.backend.view()?.readView();
      return view === undefined ? new Map() : await longReads(view, reads);
    } catch (error) {
      if (error instanceof ReadViewClosedError) return new Map();
      throw error;
    } finally {
      this.#measuring.release();
      await view?.close();
    }
  }

  /** Opens its view at once, so that later compactions do not matter. Rejects with INTERNAL if it cannot read. */
  async #readDeferred(
    request: ServiceRequest,
    reads: readonly (readonly [RangeRead, revision: number])[],
  ): Promise<PastResults> {
    const found = new Map<RangeOperation, Selected>();
    if (reads.length === 0) return found;
    const acquired = this.#completing.acquire();
    let view: ReadView | undefined;
    try {
      view = openView(this.#dispatcher.backend.view()).readView();
      await acquired;
      const query = new Query(view, {
        counts: this.#counts,
        bytesMax: this.#dispatcher.options.queryBytesMax,
        reserve: () => true,
        isWanted: () => request.isOpen,
        yieldToOthers: () => yieldToOthers(this.#dispatcher),
      });
      for (const [read, revision] of reads) {
        // The read was ordered before any compaction since, so it may use history that is compacted but still stored.
        if (revision < view.historyFrom || revision > view.revision)
          throw invalidRequest(`revision ${revision} is not stored`);
        // A query takes revision 0 for the current one. The store was empty then.
        const { items, count, more } = revision === 0 ? nothing : await query.select({ ...read, revision });
        found.set(read, { items: [...items], count, more });
      }
      return found;
    } catch (error) {
      if (!(error instanceof ReadViewClosedError || error instanceof BalsaError)) throw error;
      throw new BalsaError("INTERNAL", `the transaction was applied, but its range was not read: ${error.message}`);
    } finally {
      await acquired;
      this.#completing.release();
      await view?.close();
    }
  }

  #propose<Request extends ServiceRequest>(
    call: Call<Request>,
    transaction: RangeTransaction,
    options: DispatchOptions,
    onApplied: OnApplied<Request>,
  ): void {
    const operation = { kind: "rangeTxn", transaction } as const;
    const reads = operationsIn(transaction).filter(isPastRead);
    if (reads.length === 0) return this.#dispatcher.write(call, operation, options, onApplied);
    this.#reads.submit(call, { level: linearizable, accessRequest: { kind: "operation", operation } }, async (view) => {
      const past = await this.#readPast(call, view, reads);
      if (!call.request.isOpen) return;
      const proposed = { ...operation, transaction: withFutureFixed(transaction, view.revision) };
      this.#dispatcher.write(call, proposed, options, (request, revision, result) => {
        const isDone = result.kind === "rangeTxn";
        onApplied(request, revision, isDone ? { ...result, ...withPast(result, transaction, past) } : result);
      });
    });
  }

  /** Skips the revisions that are not readable: the machine rejects them if they are on the path. Throws BAD_REQUEST. */
  async #readPast({ request }: Call, view: ReadView, reads: readonly RangeRead[]): Promise<PastResults> {
    const past = new Map<RangeOperation, Selected>();
    let bytes = 0;
    let keys = 0;
    for (const read of reads) {
      const { range, revision } = read;
      if (view.availabilityOf(revision) !== "readable") continue;
      const selector = new Selector(read);
      const cursor = view.range({ range, revision, order: "asc", values: needsValues(read) });
      try {
        for (let isDone = false; !isDone; await yieldToOthers(this.#dispatcher)) {
          if (!request.isOpen) return past;
          const { items, done } = await cursor.next(step);
          for (const item of items) selector.add(item);
          keys += items.length;
          assertWithinLimits(keys, bytes + selector.bytes);
          isDone = done;
        }
      } finally {
        await cursor.close();
      }
      const selected = selector.finish();
      for (const item of selected.items) bytes += itemBytes(item);
      past.set(read, selected);
    }
    return past;
  }
}

function isPastRead(operation: RangeOperation): operation is RangeRead {
  return operation.kind === "range" && operation.revision > 0;
}

function readsOnPath({ succeeded, results }: BranchResults, { success, failure }: RangeTransaction): RangeRead[] {
  return (succeeded ? success : failure).flatMap((operation, at) => {
    const result = results[at];
    if (operation.kind === "txn" && result?.kind === "txn") return readsOnPath(result, operation.transaction);
    return operation.kind === "range" ? [operation] : [];
  });
}

function assertWithinLimits(scannedKeys: number, resultBytes: number): void {
  const { scannedKeysMax, resultBytesMax } = machineLimits;
  if (scannedKeys <= scannedKeysMax && resultBytes <= resultBytesMax) return;
  throw invalidRequest(
    `a transaction that writes may read ${scannedKeysMax} keys of past revisions, and return ${resultBytesMax} bytes of them: read them in a request of their own`,
  );
}

/** A revision above `current` was not read, so it must still be in the future when the transaction is applied. */
function withFutureFixed({ compares, success, failure }: RangeTransaction, current: number): RangeTransaction {
  const fixed = (operation: RangeOperation): RangeOperation => {
    if (operation.kind === "txn") return { kind: "txn", transaction: withFutureFixed(operation.transaction, current) };
    const isFuture = operation.kind === "range" && operation.revision > current;
    return isFuture ? { ...operation, revision: Number.MAX_SAFE_INTEGER } : operation;
  };
  return { compares, success: success.map(fixed), failure: failure.map(fixed) };
}

function withPast(
  { succeeded, results }: BranchResults,
  transaction: RangeTransaction,
  past: PastResults,
): BranchResults {
  const branch = succeeded ? transaction.success : transaction.failure;
  const completed = results.map((result, at): RangeOperationResult => {
    const operation = branch[at];
    if (operation?.kind === "txn" && result.kind === "txn")
      return { kind: "txn", ...withPast(result, operation.transaction, past) };
    const selected = operation === undefined ? undefined : past.get(operation);
    return selected === undefined ? result : { kind: "range", ...selected };
  });
  return { succeeded, results: completed };
}

// Takes long reads out of a transaction that writes. In the state machine they would delay all later commands, on every
// node. Only the node that received the request needs their results, and it can read those from the history once the
// transaction has its revision.

/** How much the state machine scans for the reads that could be deferred. About ten milliseconds of work. */
const inlineScan = { rowsMax: 1024, bytesMax: 4 * 1024 * 1024 };
/** Bounds the time to examine a transaction with thousands of operations. */
const examinedMax = 128;

/** For each read, whether it sees the state before or after the transaction. */
type DeferredReads = ReadonlyMap<RangeRead, "before" | "after">;

/**
 * The reads whose results one revision determines: no write to their range precedes them, or none follows. Their limits
 * must also keep the results within the state machine's bound, because nothing can reject the transaction afterwards.
 */
function deferrableReads(
  transaction: RangeTransaction,
  { keyBytesMax, valueBytesMax, commandMemoryMax }: ServiceOptions,
): DeferredReads {
  const operations = operationsIn(transaction);
  const deferrable = new Map<RangeRead, "before" | "after">();
  let examined = 0;
  let freeBytes = commandMemoryMax ?? machineLimits.rangeResultBytesMax;
  for (const [at, read] of operations.entries()) {
    if (read.kind !== "range" || read.revision !== 0 || isSingleKey(read.range) || isEmptyRange(read.range)) continue;
    const itemsMax = read.returns === "count" ? 0 : read.limit || Number.POSITIVE_INFINITY;
    const bytesMax = itemsMax * (keyBytesMax + (needsValues(read) ? valueBytesMax : 0));
    if (bytesMax > freeBytes) continue;
    if (++examined > examinedMax) break;
    const changesRange = (other: (typeof operations)[number]): boolean =>
      other.kind !== "range" && overlap(other.kind === "put" ? rangeOfKey(other.key) : other.range, read.range);
    if (operations.findLastIndex(changesRange) < at) deferrable.set(read, "after");
    else if (operations.findIndex(changesRange) > at) deferrable.set(read, "before");
    else continue;
    freeBytes -= bytesMax;
  }
  return deferrable;
}

/** The reads that would scan too much. An outdated view costs only time. */
async function longReads(view: ReadView, reads: DeferredReads): Promise<DeferredReads> {
  const long = new Map(reads);
  let { rowsMax } = inlineScan;
  for (const read of reads.keys()) {
    const cursor = view.range({ range: read.range, revision: view.revision, order: "asc", values: false });
    try {
      const { items, done } = await cursor.next({ ...inlineScan, rowsMax });
      if (!done) continue;
      long.delete(read);
      rowsMax -= items.length;
    } finally {
      await cursor.close();
    }
  }
  return long;
}

/** Each deferred read becomes a count of its first key, which keeps the positions of the results. */
function withoutDeferred(transaction: RangeTransaction, deferred: DeferredReads): RangeTransaction {
  const replaced = (operation: RangeOperation): RangeOperation => {
    if (operation.kind === "txn") return { kind: "txn", transaction: withoutDeferred(operation.transaction, deferred) };
    if (operation.kind !== "range" || !deferred.has(operation)) return operation;
    return { ...operation, range: rangeOfKey(operation.range.from), returns: "count" };
  };
  const { compares, success, failure } = transaction;
  return { compares, success: success.map(replaced), failure: failure.map(replaced) };
}

function overlap(one: KeyRange, other: KeyRange): boolean {
  const startsBeforeEnd = ({ from }: KeyRange, { to }: KeyRange): boolean => to === null || compareBytes(from, to) < 0;
  return startsBeforeEnd(one, other) && startsBeforeEnd(other, one);
}
