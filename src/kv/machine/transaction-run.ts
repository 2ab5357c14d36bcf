/**
 * @module
 * Evaluates a transaction without modifying the state, and returns its results and changes as a draft. The state
 * machine then applies the changes atomically; a read uses only the results.
 */

import { countedKeysMax, type MachineLimits } from "../limits.ts";
import { holdsFor } from "../ranges/compare.ts";
import type { Rejection, TransactionResult } from "../result.ts";
import { isExpiredBy } from "../rows/expiry-row.ts";
import { compareBytes, type KeyRange, keyName, keyOfCurrent, rowPrefixes } from "../rows/keys.ts";
import type { LeaseId } from "../rows/lease-id.ts";
import { PackedRows } from "../rows/packed-rows.ts";
import { isBelow, RangeSet } from "../rows/range-set.ts";
import { isBefore, RowsMissingError } from "../rows/read-ahead.ts";
import type { KeyItem, KeyRecord, RecordHead, ValueRecord } from "../rows/record.ts";
import type { Order, RowChange } from "../rows/row.ts";
import { countBefore } from "../rows/sorted.ts";
import type { Steps } from "../rows/steps.ts";
import {
  type Compare,
  type CountCompare,
  rangeLimitDefault,
  type Transaction,
  type TransactionOperation,
} from "../transaction.ts";

export interface Keyed<Value> {
  readonly key: Uint8Array;
  readonly value: Value;
}

/** The state before the transaction. A caller that has a key's `keyName` passes it as `name`. */
export interface RecordSource {
  /** The size of the deleted rows that a draft holds. Default: 0. */
  readonly draftBytesMax?: number;
  present(key: Uint8Array, name?: string): ValueRecord | undefined;
  /** Like `present`, but reads no large value. */
  headOf(key: Uint8Array, name?: string): RecordHead | undefined;
  /** With `allowsGaps`, a large value may be left empty. May throw `RowsMissingError`. */
  records(range: KeyRange, order: Order, allowsGaps?: boolean): Iterable<Keyed<ValueRecord>>;
}

export type DraftedChange =
  | {
      readonly kind: "put";
      readonly key: Uint8Array;
      /** Its `keyName`. */
      readonly name?: string;
      readonly record: KeyRecord;
      /** Above 0: the lease is to be granted. */
      readonly ttlMs: number;
      /** The transaction deleted the key before it put it. */
      readonly isRecreated?: boolean;
    }
  /** The transaction put the key before it deleted it, so the state may lack it. */
  | { readonly kind: "deleteAfterPut"; readonly key: Uint8Array }
  /** The keys with their current rows, or null for a row that must be read again. They can be iterated only once. */
  | { readonly kind: "delete"; readonly rows: Iterable<RowChange> };

/** The state after a draft's changes. `name` is the key's `keyName`. */
export interface DraftedState {
  present(key: Uint8Array, name: string): KeyRecord | undefined;
  /** Also true for an absent key in a deleted range. */
  hasChanged(key: Uint8Array, name: string): boolean;
}

export interface TransactionDraft {
  readonly kind: "draft";
  readonly succeeded: boolean;
  readonly results: readonly TransactionResult[];
  /** In order. No key appears twice, and no change is empty. */
  readonly changes: readonly DraftedChange[];
  /** How many keys they change. */
  readonly changedKeys: number;
  /** The size of the values that its puts replace. */
  readonly replacedBytes: number;
  readonly state: DraftedState;
}

export interface DraftOptions {
  readonly limits: MachineLimits;
  /** The revision that its changes get. */
  readonly revision: number;
  /** The ids for the leases that its puts grant, by position from 0. */
  readonly newLeaseId: (position: number) => LeaseId;
  /** The number of keys read between two yields. */
  readonly itemsPerStep: number;
}

/** The size that a result item counts in addition to its key and value. */
const itemOverheadBytes = 64;
/** Compares and operations between two yields. Each may read a large value. */
const partsPerStep = 256;

/** The transaction must not change a key twice (`changesKeyTwice`). */
export function* draftTransaction(
  transaction: Transaction,
  source: RecordSource,
  options: DraftOptions,
): Steps<TransactionDraft | Rejection> {
  const builder = new DraftBuilder(source, options);
  const done = yield* builder.run(transaction);
  if (builder.tooLarge !== null) return { kind: "tooLarge", what: builder.tooLarge };
  const { changes, changedKeys, replacedBytes } = builder;
  return { kind: "draft", ...done, changes, changedKeys, replacedBytes, state: builder };
}

/** Converts a record to the item that listings and transactions return. */
export function keyItemOf(key: Uint8Array, record: KeyRecord, values: boolean): KeyItem {
  const { value, createRevision, modRevision, version, leaseId, expiresAt } = record;
  const item = { key, value: values ? value : null, createRevision, modRevision, version, leaseId };
  return expiresAt === undefined ? item : { ...item, expiresAt };
}

class DraftBuilder implements DraftedState {
  readonly changes: DraftedChange[] = [];
  changedKeys = 0;
  replacedBytes = 0;
  /** Set once a limit is exceeded. Everything after that is discarded. */
  tooLarge: "deletion" | "answer" | null = null;
  readonly #source: RecordSource;
  readonly #options: DraftOptions;
  readonly #drafted = new Map<string, Keyed<KeyRecord | null>>();
  /** The drafted keys in order, and those that are added to them when a range is read. */
  readonly #sorted: Keyed<KeyRecord | null>[] = [];
  readonly #unsorted: Keyed<KeyRecord | null>[] = [];
  /** Ranges deleted so far. A transaction never puts a key that it deletes, so the order does not matter. */
  readonly #deletedRanges = new RangeSet();
  #parts = 0;
  #grantedLeases = 0;
  #resultBytes = 0;
  #resultKeys = 0;
  #deletedKeys = 0;
  #deletedBytes = 0;
  /** The keys that compares of ranges have left out. */
  #expiredKeys = 0;

  constructor(source: RecordSource, options: DraftOptions) {
    this.#source = source;
    this.#options = options;
  }

  *run({ compares, success, failure }: Transaction): Steps<{ succeeded: boolean; results: TransactionResult[] }> {
    let succeeded = true;
    for (const compare of compares) {
      if (++this.#parts % partsPerStep === 0) yield null;
      succeeded = "range" in compare ? yield* this.#hasCount(compare) : this.#holds(compare);
      if (!succeeded) break;
    }
    const results: TransactionResult[] = [];
    for (const operation of succeeded ? success : failure) {
      if (++this.#parts % partsPerStep === 0) yield null;
      results.push(yield* this.#execute(operation));
      if (this.tooLarge !== null) break;
    }
    return { succeeded, results };
  }

  #holds(compare: Compare): boolean {
    return holdsFor(compare, compare.target === "value" ? this.present(compare.key) : this.#headOf(compare.key));
  }

  *#execute(operation: TransactionOperation): Steps<TransactionResult> {
    switch (operation.kind) {
      case "put":
        // `withQueueChanges` chooses the key of an item that joins a line.
        if (operation.joinsLine) return { kind: "put", modRevision: this.#options.revision, leaseId: 0 };
        return this.#put(operation);
      case "get": {
        const record = this.present(operation.key);
        return { kind: "get", item: record === undefined ? null : this.#item(operation.key, record, true) };
      }
      case "range":
        return yield* this.#range(operation);
      case "delete":
        return { kind: "delete", deleted: this.#delete(operation.key) };
      case "deleteRange":
        return { kind: "delete", deleted: yield* this.#deleteRange(operation.range) };
      case "txn":
        return { kind: "txn", ...(yield* this.run(operation.transaction)) };
    }
  }

  #put({ key, value, leaseId, ttlMs, expiresAt }: Extract<TransactionOperation, { kind: "put" }>): TransactionResult {
    const { revision } = this.#options;
    // No other operation changes the key.
    const name = keyName(key);
    const old = this.#source.headOf(key, name);
    this.replacedBytes += old?.valueBytes ?? 0;
    const granted = ttlMs > 0 ? this.#options.newLeaseId(this.#grantedLeases++) : 0;
    const record: KeyRecord = {
      value,
      createRevision: old?.createRevision ?? revision,
      modRevision: revision,
      version: (old?.version ?? 0) + 1,
      leaseId: granted === 0 ? leaseId : granted,
      expiresAt,
    };
    this.#draft(name, { key, value: record });
    this.changes.push({ kind: "put", key, name, record, ttlMs });
    this.changedKeys++;
    return { kind: "put", modRevision: revision, leaseId: granted };
  }

  #draft(name: string, change: Keyed<KeyRecord | null>): void {
    this.#drafted.set(name, change);
    this.#unsorted.push(change);
  }

  #draftedIn({ from, to }: KeyRange): Keyed<KeyRecord | null>[] {
    const countBelow = (end: Uint8Array | null): number => countBefore(this.#sorted, ({ key }) => isBelow(key, end));
    for (const change of this.#unsorted.splice(0)) this.#sorted.splice(countBelow(change.key), 0, change);
    return this.#sorted.slice(countBelow(from), countBelow(to));
  }

  *#range({ range, order, limit, values }: Extract<TransactionOperation, { kind: "range" }>): Steps<TransactionResult> {
    const items: KeyItem[] = [];
    // One key beyond the limit shows that the range is cut.
    const foundMax = limit < rangeLimitDefault ? limit : limit + 1;
    let foundKeys = 0;
    yield* this.#forEachKey({ range, order }, (key, record) => {
      if (++foundKeys <= limit) items.push(this.#item(key, record, values));
      return foundKeys < foundMax && this.tooLarge === null;
    });
    return foundKeys > limit ? { kind: "range", items, isCut: true } : { kind: "range", items };
  }

  /** Stops at the first key that disproves the compare. */
  *#hasCount({ range, count, modRevisionMax, expiredBy }: CountCompare): Steps<boolean> {
    let foundKeys = 0;
    let isPossible = true;
    yield* this.#forEachKey({ range, order: "asc", allowsGaps: true }, (_, { modRevision, expiresAt }) => {
      isPossible = isExpiredBy(expiresAt, expiredBy)
        ? ++this.#expiredKeys <= countedKeysMax
        : ++foundKeys <= count && modRevision <= modRevisionMax;
      return isPossible;
    });
    return isPossible && foundKeys === count;
  }

  /** Visits the keys that exist after the operations so far, until `visit` returns false. */
  *#forEachKey(
    scan: Pick<RecordScan, "range" | "order" | "allowsGaps">,
    visit: (key: Uint8Array, record: KeyRecord) => boolean,
  ): Steps<void> {
    const { itemsPerStep } = this.#options;
    const before = isBefore(scan.order);
    const drafted = this.#draftedIn(scan.range);
    if (scan.order === "desc") drafted.reverse();
    let needsMore = true;
    const pass = ({ key, value }: Keyed<KeyRecord | null>): boolean =>
      (needsMore &&= value === null || visit(key, value));
    let next = 0;
    yield* forEachRecord({ ...scan, itemsPerStep, source: this.#source }, (found) => {
      for (let change = drafted[next]; change !== undefined; change = drafted[next]) {
        const isSame = compareBytes(change.key, found.key) === 0;
        if (!isSame && !before(change.key, found.key)) break;
        next++;
        if (isSame) return pass(change);
        if (!pass(change)) return false;
      }
      return this.#isDeleted(found.key) || pass(found);
    });
    for (const change of drafted.slice(next)) if (!pass(change)) break;
  }

  #item(key: Uint8Array, record: KeyRecord, values: boolean): KeyItem {
    this.#resultBytes += itemOverheadBytes + key.length + (values ? record.value.length : 0);
    this.#resultKeys++;
    const { resultBytesMax, resultKeysMax } = this.#options.limits;
    if (this.#resultBytes > resultBytesMax || this.#resultKeys > resultKeysMax) this.tooLarge = "answer";
    return keyItemOf(key, record, values);
  }

  /** A transaction never puts a key that it deletes, so the state before it has all keys to delete. */
  *#deleteRange(range: KeyRange): Steps<number> {
    const { itemsPerStep } = this.#options;
    const rows = new PackedRows();
    yield* forEachRecord({ itemsPerStep, range, order: "asc", source: this.#source }, ({ key, value: record }) => {
      rows.add(key, this.#countDeleted(key, record));
      return this.tooLarge === null;
    });
    if (this.tooLarge !== null) rows.release();
    else if (rows.length > 0) this.changes.push({ kind: "delete", rows: rows.drain() });
    this.#deletedRanges.add(range);
    return rows.length;
  }

  #delete(key: Uint8Array): number {
    const name = keyName(key);
    const record = this.#source.present(key, name);
    if (record === undefined) return 0;
    this.#draft(name, { key, value: null });
    this.changes.push({ kind: "delete", rows: [{ key, value: this.#countDeleted(key, record) }] });
    return 1;
  }

  /** Returns the row if the draft may hold it. */
  #countDeleted(key: Uint8Array, record: ValueRecord): Uint8Array | null {
    const { deletedKeysMax, deletedBytesMax } = this.#options.limits;
    this.#deletedKeys++;
    this.changedKeys++;
    this.#deletedBytes += key.length + record.value.length;
    if (this.#deletedKeys > deletedKeysMax || this.#deletedBytes > deletedBytesMax) this.tooLarge = "deletion";
    return this.#deletedBytes > (this.#source.draftBytesMax ?? 0) ? null : record.row;
  }

  present(key: Uint8Array, name = keyName(key)): KeyRecord | undefined {
    const drafted = this.#drafted.get(name);
    if (drafted !== undefined) return drafted.value ?? undefined;
    return this.#isDeleted(key) ? undefined : this.#source.present(key, name);
  }

  #headOf(key: Uint8Array): Omit<KeyRecord, "value"> | undefined {
    const name = keyName(key);
    return this.hasChanged(key, name) ? this.present(key, name) : this.#source.headOf(key, name);
  }

  hasChanged(key: Uint8Array, name: string): boolean {
    return this.#drafted.has(name) || this.#isDeleted(key);
  }

  #isDeleted(key: Uint8Array): boolean {
    return this.#deletedRanges.has(key);
  }
}

/** A scan also pauses after values of this size. */
const bytesPerStep = 4 * 1024 * 1024;

interface RecordScan {
  readonly itemsPerStep: number;
  readonly range: KeyRange;
  readonly order: Order;
  readonly allowsGaps?: boolean;
  readonly source: Pick<RecordSource, "records">;
}

/** Visits records until `visit` returns false. If rows are missing, it resumes after the ones already visited. */
export function* forEachRecord(
  { itemsPerStep, range, order, allowsGaps, source }: RecordScan,
  visit: (found: Keyed<ValueRecord>) => boolean,
): Steps<void> {
  let remaining = range;
  for (let visited = 0, bytes = 0; ;) {
    try {
      for (const found of source.records(remaining, order, allowsGaps)) {
        if (!visit(found)) return;
        bytes += found.value.row.length;
        if (++visited % itemsPerStep !== 0 && bytes < bytesPerStep) continue;
        bytes = 0;
        yield null;
      }
      return;
    } catch (error) {
      if (!(error instanceof RowsMissingError)) throw error;
      const { scan, rest } = error;
      if (order === "asc") remaining = { ...remaining, from: keyOfCurrent(rest.from) };
      else if (rest.to[0] === rowPrefixes.current) remaining = { ...remaining, to: keyOfCurrent(rest.to) };
      if (rest === scan) yield error;
    }
  }
}
