/**
 * @module
 * Range transactions that go through the log.
 *
 * The state machine does not read past revisions: it only validates them. The past never changes, so this node reads it
 * before it proposes the transaction, for both branches. Nothing can then fail after the transaction was applied.
 */

import { machineLimits } from "../../kv/limits.ts";
import { itemBytes, needsValues, type Selected, Selector } from "../../kv/ranges/selection.ts";
import {
  type BranchResults,
  operationsIn,
  type RangeOperation,
  type RangeOperationResult,
  type RangeRead,
  type RangeTransaction,
} from "../../kv/ranges/transaction.ts";
import type { ReadView } from "../../kv/state-view.ts";
import { badRequest } from "../parse/fields.ts";
import type { Call } from "./auth/access.ts";
import type { Dispatcher, OnApplied, WriteOptions } from "./dispatcher.ts";
import { type ReadLevel, type ViewReads, yieldToOthers } from "./reads.ts";
import type { ServiceRequest } from "./request.ts";

const linearizable: ReadLevel = { stale: false, byLease: false, maxAgeMs: Number.POSITIVE_INFINITY, redirect: false };
const step = { rowsMax: 128, bytesMax: 128 * 1024 };

type PastResults = ReadonlyMap<RangeOperation, Selected>;

export class TransactionService {
  readonly #dispatcher: Dispatcher;
  readonly #reads: ViewReads;

  constructor(dispatcher: Dispatcher, reads: ViewReads) {
    this.#dispatcher = dispatcher;
    this.#reads = reads;
  }

  /** The result is `rangeTxn` or a rejection. `options.idempotency` must be undefined. */
  write<Request extends ServiceRequest>(
    call: Call<Request>,
    transaction: RangeTransaction,
    options: WriteOptions,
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
    let [bytes, keys] = [0, 0];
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

function assertWithinLimits(scannedKeys: number, resultBytes: number): void {
  const { scannedKeysMax, resultBytesMax } = machineLimits;
  if (scannedKeys <= scannedKeysMax && resultBytes <= resultBytesMax) return;
  throw badRequest(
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
