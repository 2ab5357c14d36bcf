/**
 * @module
 * A `Selector` for any number of keys. It sorts a few thousand items at a time and packs them into a run, and the runs
 * are merged while the result is iterated. So no step is long, and an item costs little more memory than its bytes.
 */

import {
  compareItems,
  itemBytes,
  needsValues,
  type Selected,
  type Selection,
  Selector,
} from "../../../kv/ranges/selection.ts";
import { leaseIdAt, putLeaseId, putUint32, putUint64, uint32At, uint64At } from "../../../kv/rows/keys.ts";
import type { KeyItem } from "../../../kv/rows/record.ts";

/** Items are packed once they reach either bound. */
const batchItemsMax = 2048;
const batchBytesMax = 2 * 1024 * 1024;
/** The lengths of key and value, then createRevision, modRevision, version, leaseId and expiresAt. */
const headerBytes = 48;

/** `items` is an array if they are few. Otherwise it can be iterated once, and frees its memory meanwhile. */
export interface Listed extends Omit<Selected, "items"> {
  readonly items: Iterable<KeyItem>;
}

/** Sorted items, in one buffer for each batch. */
type Run = Uint8Array[];

export class PackedSelector {
  readonly #selection: Selection;
  #selector: Selector;
  #runs: Run[] = [];
  #packed = { items: 0, bytes: 0 };
  #count = 0;
  #more = false;

  constructor(selection: Selection) {
    this.#selection = selection;
    this.#selector = this.#nextSelector();
  }

  /** The number of items that it holds. */
  get size(): number {
    return this.#packed.items + this.#selector.size;
  }

  /** The size of the items that it holds, as `itemBytes` counts it. */
  get bytes(): number {
    return this.#packed.bytes + this.#selector.bytes;
  }

  /** Whether `trim` would drop at least half of the items. */
  get needsTrim(): boolean {
    return this.#selection.limit > 0 && this.#packed.items >= 2 * this.#selection.limit;
  }

  /** When sorting by key, items must be added in the selection's order. */
  add(item: KeyItem): void {
    this.#count++;
    this.#selector.add(item);
    if (this.#selector.size >= batchItemsMax || this.#selector.bytes >= batchBytesMax) this.#packRun();
  }

  /** Drops the packed items beyond the limit, and awaits `pause` between its steps. */
  async trim(pause: () => Promise<void>): Promise<void> {
    const run: Run = [];
    const items = this.#merged();
    this.#runs = [run];
    this.#packed = { items: 0, bytes: 0 };
    let batch: KeyItem[] = [];
    let bytes = 0;
    for (const item of items) {
      bytes += itemBytes(item);
      if (batch.push(item) < batchItemsMax && bytes < batchBytesMax) continue;
      run.push(this.#pack(batch));
      [batch, bytes] = [[], 0];
      await pause();
    }
    run.push(this.#pack(batch));
  }

  finish(): Listed {
    if (this.#runs.length > 0) this.#packRun();
    const few = this.#runs.length > 0 ? undefined : this.#selector.finish();
    const items = few?.items ?? this.#merged();
    const more = this.#more || few?.more === true;
    const hasUnwantedValues = needsValues(this.#selection) && this.#selection.returns !== "values";
    if (!hasUnwantedValues) return { items, count: this.#count, more };
    return { items: few === undefined ? withoutValues(items) : [...withoutValues(items)], count: this.#count, more };
  }

  /** Keeps the values while they decide the order. */
  #nextSelector(): Selector {
    return new Selector(needsValues(this.#selection) ? { ...this.#selection, returns: "values" } : this.#selection);
  }

  #packRun(): void {
    const { items, more } = this.#selector.finish();
    this.#selector = this.#nextSelector();
    this.#more ||= more;
    const packed = this.#pack(items);
    const continued = this.#selection.sortBy === "key" ? this.#runs[0] : undefined;
    if (continued === undefined) this.#runs.push([packed]);
    else continued.push(packed);
  }

  #pack(items: readonly KeyItem[]): Uint8Array {
    this.#packed.items += items.length;
    for (const item of items) this.#packed.bytes += itemBytes(item);
    return pack(items);
  }

  #merged(): Iterable<KeyItem> {
    const selection = this.#selection;
    const items = merge(this.#runs, selection);
    if (selection.limit === 0 || this.#packed.items <= selection.limit) return items;
    this.#more = true;
    return first(items, selection.limit);
  }
}

function pack(items: readonly KeyItem[]): Uint8Array {
  const size = items.reduce((sum, { key, value }) => sum + headerBytes + key.length + (value?.length ?? 0), 0);
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const { key, value, createRevision, modRevision, version, leaseId, expiresAt } of items) {
    putUint32(bytes, at, key.length);
    putUint32(bytes, at + 4, value?.length ?? 0);
    putUint64(bytes, at + 8, createRevision);
    putUint64(bytes, at + 16, modRevision);
    putUint64(bytes, at + 24, version);
    putLeaseId(bytes, at + 32, leaseId);
    putUint64(bytes, at + 40, expiresAt ?? 0);
    bytes.set(key, at + headerBytes);
    at += headerBytes + key.length;
    if (value !== null) bytes.set(value, at);
    at += value?.length ?? 0;
  }
  return bytes;
}

/** Empties the run. */
function* unpack(run: Run, hasValues: boolean): Generator<KeyItem, void> {
  for (let bytes = run.shift(); bytes !== undefined; bytes = run.shift())
    for (let at = 0; at < bytes.length;) {
      const valueAt = at + headerBytes + uint32At(bytes, at);
      const end = valueAt + uint32At(bytes, at + 4);
      const item = {
        key: bytes.subarray(at + headerBytes, valueAt),
        value: hasValues ? bytes.subarray(valueAt, end) : null,
        createRevision: uint64At(bytes, at + 8),
        modRevision: uint64At(bytes, at + 16),
        version: uint64At(bytes, at + 24),
        leaseId: leaseIdAt(bytes, at + 32),
      };
      const expiresAt = uint64At(bytes, at + 40);
      yield expiresAt === 0 ? item : { ...item, expiresAt };
      at = end;
    }
}

function merge(runs: readonly Run[], selection: Selection): Generator<KeyItem, void> {
  if (runs.length <= 1) return unpack(runs[0] ?? [], needsValues(selection));
  const half = runs.length >> 1;
  return mergeTwo(merge(runs.slice(0, half), selection), merge(runs.slice(half), selection), selection);
}

function* mergeTwo(
  left: Generator<KeyItem, void>,
  right: Generator<KeyItem, void>,
  selection: Selection,
): Generator<KeyItem, void> {
  let next = right.next();
  for (const item of left) {
    for (; next.done !== true && compareItems(next.value, item, selection) < 0; next = right.next()) yield next.value;
    yield item;
  }
  for (; next.done !== true; next = right.next()) yield next.value;
}

function* first(items: Iterable<KeyItem>, count: number): Generator<KeyItem, void> {
  let remaining = count;
  for (const item of items) {
    yield item;
    if (--remaining === 0) return;
  }
}

function* withoutValues(items: Iterable<KeyItem>): Generator<KeyItem, void> {
  for (const item of items) yield { ...item, value: null };
}
