/**
 * @module
 * Evaluates a range transaction without modifying the state, in three passes: the compares choose the path, the path is
 * validated, and its operations run. The state machine then applies the changes atomically.
 *
 * The history holds one change per key and revision. So a key that is both put and deleted gets only its last change.
 */

import { type Execution, replacesTooMuch } from "../machine/execution.ts";
import { type DraftedChange, forEachRecord, type Keyed, keyItemOf } from "../machine/transaction-run.ts";
import type { Rejection } from "../result.ts";
import { compareBytes, type KeyRange, keyName } from "../rows/keys.ts";
import { PackedRows } from "../rows/packed-rows.ts";
import type { KeyItem, KeyRecord, ValueRecord } from "../rows/record.ts";
import type { RowChange } from "../rows/row.ts";
import type { Steps } from "../rows/steps.ts";
import { isEmptyRange, isInRange } from "../transaction.ts";
import { holdsFor, type RangeCompare } from "./compare.ts";
import { hasConflictingWrites } from "./conflicts.ts";
import { itemBytes, needsValues, type Selected, Selector } from "./selection.ts";
import {
  type BranchResults,
  isCompacted,
  isSingleKey,
  type RangeDelete,
  type RangeOperationResult,
  type RangePut,
  type RangeRead,
  type RangeTransaction,
} from "./transaction.ts";

export interface RangeDraft extends BranchResults {
  readonly kind: "draft";
  /** In order. No key appears twice, and the list is empty if no key changes. */
  readonly changes: readonly DraftedChange[];
  readonly changedKeys: number;
}

/** The branches that the compares chose. */
interface Path {
  readonly kind: "txn";
  readonly succeeded: boolean;
  readonly operations: readonly (RangePut | RangeRead | RangeDelete | Path)[];
}

type DraftedPut = Extract<DraftedChange, { kind: "put" }>;

type Exceeded = Extract<Rejection, { kind: "tooLarge" }>["what"];

/**
 * Nodes keep different amounts of history, so the machine only validates the revision of a read of the past. The node
 * that received the request replaces this result.
 */
const unread: Selected = { items: [], count: 0, more: false };

export function* draftRangeTransaction(
  execution: Execution,
  transaction: RangeTransaction,
): Steps<RangeDraft | Rejection> {
  if (hasConflictingWrites(transaction)) return { kind: "keyChangedTwice" };
  const builder = new RangeDraftBuilder(execution);
  const path = yield* builder.choosePath(transaction);
  const rejection = builder.rejection() ?? validate(execution, path);
  if (rejection !== null) return rejection;
  const done = yield* builder.run(path);
  return (
    builder.rejection() ?? { kind: "draft", ...done, changes: builder.changes(), changedKeys: builder.changedKeys }
  );
}

/** Checks all puts before any read, because etcd's clients expect their errors in that order. */
function validate({ batch, revision: next, compactedRevision }: Execution, path: Path): Rejection | null {
  const operations = operationsOn(path);
  for (const operation of operations) {
    if (operation.kind !== "put") continue;
    const { key, value, leaseId } = operation;
    if ((value === null || leaseId === null) && batch.headOf(key) === undefined) return { kind: "keyNotFound" };
    if (leaseId !== null && leaseId !== 0 && batch.leases.get(leaseId) === undefined)
      return { kind: "leaseNotFound", leaseId };
  }
  for (const operation of operations) {
    if (operation.kind !== "range") continue;
    if (operation.revision >= next) return { kind: "wrongRevision", revision: next - 1 };
    if (isCompacted(operation.revision, compactedRevision)) return { kind: "alreadyCompacted", compactedRevision };
  }
  return null;
}

function operationsOn({ operations }: Path): readonly (RangePut | RangeRead | RangeDelete)[] {
  return operations.flatMap((each) => (each.kind === "txn" ? operationsOn(each) : each));
}

function* rowsExcept(rows: Iterable<RowChange>, names: ReadonlySet<string>): Generator<RowChange> {
  for (const row of rows) if (!names.has(keyName(row.key))) yield row;
}

class RangeDraftBuilder {
  readonly #execution: Execution;
  readonly #changes = new Set<DraftedChange>();
  /** The names of the keys that were put. */
  readonly #putNames = new Set<string>();
  /** The ranges in which keys were deleted. Naming each key would slow a large deletion. */
  readonly #deletedRanges: KeyRange[] = [];
  /** The puts whose keys were not deleted since. */
  readonly #puts = new Set<DraftedPut>();
  /** The names of the keys that were put after their deletion. */
  readonly #recreated = new Set<string>();
  /** Whether a put was to keep the value or lease of a key that the transaction had deleted. */
  #lacksKey = false;
  /** The first limit that was exceeded. Nothing is read after that. */
  #exceeded: Exceeded | null = null;
  #resultBytes = 0;
  #keptBytes = 0;
  #replacedBytes = 0;
  readonly #scanned = { keys: 0, bytes: 0 };
  readonly #deleted = { keys: 0, bytes: 0 };

  constructor(execution: Execution) {
    this.#execution = execution;
  }

  get changedKeys(): number {
    return this.#deleted.keys + this.#putNames.size - this.#recreated.size;
  }

  changes(): DraftedChange[] {
    const changes = [...this.#changes];
    if (this.#recreated.size === 0) return changes;
    return changes.map((change) =>
      change.kind === "delete" ? { kind: "delete", rows: rowsExcept(change.rows, this.#recreated) } : change,
    );
  }

  rejection(): Rejection | null {
    if (this.#lacksKey) return { kind: "keyNotFound" };
    return this.#exceeded === null ? null : { kind: "tooLarge", what: this.#exceeded };
  }

  *choosePath({ compares, success, failure }: RangeTransaction): Steps<Path> {
    let succeeded = true;
    for (const compare of compares) succeeded &&= yield* this.#holds(compare);
    const operations: Path["operations"][number][] = [];
    for (const operation of succeeded ? success : failure)
      operations.push(operation.kind === "txn" ? yield* this.choosePath(operation.transaction) : operation);
    return { kind: "txn", succeeded, operations };
  }

  *run({ succeeded, operations }: Path): Steps<BranchResults> {
    const results: RangeOperationResult[] = [];
    for (const operation of operations) {
      if (this.#exceeded !== null) break;
      results.push(yield* this.#execute(operation));
    }
    return { succeeded, results };
  }

  *#execute(operation: Path["operations"][number]): Steps<RangeOperationResult> {
    switch (operation.kind) {
      case "put":
        return { kind: "put", previous: this.#put(operation) };
      case "range":
        return { kind: "range", ...(operation.revision <= 0 ? yield* this.#select(operation) : unread) };
      case "delete":
        return yield* this.#delete(operation);
      case "txn":
        return { kind: "txn", ...(yield* this.run(operation)) };
    }
  }

  *#holds(compare: RangeCompare): Steps<boolean> {
    if (compare.target !== "value" && isSingleKey(compare.range)) {
      const key = compare.range.from;
      const head = this.#execution.batch.headOf(key);
      if (head !== undefined) this.#countScanned(key, head.valueBytes);
      return holdsFor(compare, head);
    }
    let holds: boolean | undefined;
    yield* this.#scan(compare.range, ({ value: record }) => {
      holds = holdsFor(compare, record);
      return holds;
    });
    return holds ?? holdsFor(compare, undefined);
  }

  /** No other operation puts the key. So it was deleted, or the state before the transaction has its record. */
  #put({ key, value, leaseId, previous }: RangePut): KeyItem | null {
    const { batch, revision, limits } = this.#execution;
    const name = keyName(key);
    const before = batch.headOf(key);
    const isRecreated = before !== undefined && this.#deletedRanges.some((range) => isInRange(key, range));
    if (isRecreated) this.#recreated.add(name);
    this.#lacksKey ||= isRecreated && (value === null || leaseId === null);
    const old = isRecreated ? undefined : before;
    const whole = old !== undefined && (value === null || previous) ? batch.present(key) : undefined;
    const record: KeyRecord = {
      value: value ?? whole?.value ?? new Uint8Array(0),
      createRevision: old?.createRevision ?? revision,
      modRevision: revision,
      version: (old?.version ?? 0) + 1,
      leaseId: leaseId ?? old?.leaseId ?? 0,
      expiresAt: leaseId === null ? old?.expiresAt : undefined,
    };
    const change: DraftedPut = { kind: "put", key, record, ttlMs: 0, isRecreated };
    this.#putNames.add(name);
    this.#puts.add(change);
    this.#changes.add(change);
    // A short request could otherwise write thousands of large values again, in one batch.
    if (value === null) this.#keptBytes += record.value.length;
    if (this.#keptBytes > limits.keptBytesMax) this.#exceeded ??= "keptValues";
    this.#replacedBytes += old?.valueBytes ?? 0;
    if (replacesTooMuch(this.#execution, this.#replacedBytes)) this.#exceeded ??= "replacement";
    return previous && whole !== undefined ? this.#returned(keyItemOf(key, whole, true)) : null;
  }

  *#select(read: RangeRead): Steps<Selected> {
    const selector = new Selector(read);
    const values = needsValues(read);
    const visit = ({ key, value: record }: Keyed<KeyRecord>): boolean => {
      selector.add(keyItemOf(key, record, values));
      return this.#fitsResult(selector.bytes);
    };
    yield* this.#scan(read.range, visit);
    for (const { key, record: value } of yield* this.#putsIn(read.range))
      if (this.#countScanned(key, value.value.length)) visit({ key, value });
    const selected = selector.finish();
    for (const item of selected.items) this.#returned(item);
    return selected;
  }

  *#delete({ range, previous }: RangeDelete): Steps<RangeOperationResult> {
    const { deletedKeysMax, deletedBytesMax } = this.#execution.limits;
    const deleted = this.#deleted;
    const rows = new PackedRows();
    const items: KeyItem[] = [];
    yield* this.#scan(range, ({ key, value: record }) => {
      deleted.keys++;
      deleted.bytes += key.length + record.value.length;
      if (deleted.keys > deletedKeysMax || deleted.bytes > deletedBytesMax) this.#exceeded ??= "deletion";
      rows.add(key, deleted.bytes > this.#execution.batch.draftBytesMax ? null : record.row);
      if (previous) items.push(this.#returned(keyItemOf(key, record, true)));
      return true;
    });
    if (this.#exceeded !== null) rows.release();
    else if (rows.length > 0) {
      this.#changes.add({ kind: "delete", rows: rows.drain() });
      this.#deletedRanges.push(range);
    }
    const puts = yield* this.#putsIn(range);
    for (const put of puts) {
      this.#puts.delete(put);
      this.#changes.delete(put);
      this.#changes.add({ kind: "deleteAfterPut", key: put.key });
      if (previous) items.push(this.#returned(keyItemOf(put.key, put.record, true)));
    }
    if (puts.length > 0) items.sort((one, other) => compareBytes(one.key, other.key));
    return { kind: "delete", deleted: rows.length + puts.length, previous: items };
  }

  *#putsIn(range: KeyRange): Steps<DraftedPut[]> {
    if (this.#puts.size > 0) yield null;
    return [...this.#puts].filter(({ key }) => isInRange(key, range));
  }

  /** Visits the keys that the transaction has not changed, ascending, until `visit` returns false. */
  *#scan(range: KeyRange, visit: (found: Keyed<ValueRecord>) => boolean): Steps<void> {
    if (this.#exceeded !== null || isEmptyRange(range)) return;
    const { batch, itemsPerStep } = this.#execution;
    const deleted = this.#deletedRanges.filter((each) => isInRange(each.from, range) || isInRange(range.from, each));
    const visitUnchanged = (found: Keyed<ValueRecord>): boolean => {
      const isPut = this.#putNames.size > 0 && this.#putNames.has(keyName(found.key));
      const isChanged = isPut || deleted.some((each) => isInRange(found.key, each));
      return this.#countScanned(found.key, found.value.value.length) && (isChanged || visit(found));
    };
    if (isSingleKey(range)) {
      const record = batch.present(range.from);
      if (record !== undefined) visitUnchanged({ key: range.from, value: record });
      return;
    }
    yield* forEachRecord({ itemsPerStep, range, order: "asc", source: batch }, visitUnchanged);
    yield null;
  }

  /** Returns false once any limit is exceeded. */
  #countScanned(key: Uint8Array, valueBytes: number): boolean {
    const { scannedKeysMax, scannedBytesMax } = this.#execution.limits;
    const scanned = this.#scanned;
    scanned.keys++;
    scanned.bytes += key.length + valueBytes;
    if (scanned.keys > scannedKeysMax || scanned.bytes > scannedBytesMax) this.#exceeded ??= "scan";
    return this.#exceeded === null;
  }

  #returned(item: KeyItem): KeyItem {
    this.#resultBytes += itemBytes(item);
    this.#fitsResult(0);
    return item;
  }

  #fitsResult(furtherBytes: number): boolean {
    if (this.#resultBytes + furtherBytes > this.#execution.limits.rangeResultBytesMax)
      this.#exceeded ??= "rangeResults";
    return this.#exceeded === null;
  }
}
