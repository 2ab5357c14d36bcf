/**
 * @module
 * Cluster metadata: small named documents (tokens, cache groups) outside the key space. They have no revision and no
 * history, and are never listed with keys. Each node holds all of them in memory, so their number and size are limited.
 */

import type { MachineLimits } from "./limits.ts";
import type { Result } from "./result.ts";
import {
  compareBytes,
  keyName,
  type MetadataId,
  type MetadataSpace,
  metadataKey,
  metadataNamesKey,
  metadataSpaces,
} from "./rows/keys.ts";
import {
  decodeMetadataItem,
  decodeNames,
  encodeMetadataItem,
  encodeNames,
  type MetadataNames,
} from "./rows/metadata-row.ts";
import type { Crc32 } from "./rows/record.ts";
import type { Row, RowReader } from "./rows/row.ts";
import type { StagedRows } from "./rows/staged-rows.ts";

/** Creates, updates or deletes an item. */
export interface MetadataChange extends MetadataId {
  /** Null deletes it. */
  readonly value: Uint8Array | null;
  /**
   * The precondition: none (`any`), the item does not exist (`absent`), exists (`present`), or has this
   * `MetadataItem.index`.
   */
  readonly expected: "any" | "absent" | "present" | number;
}

/** An item without its index, as it is copied to another cluster. */
export interface PlainMetadataItem extends MetadataId {
  readonly value: Uint8Array;
}

export interface MetadataItem extends PlainMetadataItem {
  /** The log index of the command that last put it. Distinguishes an item that was deleted and created again. */
  readonly index: number;
}

/** An item after a change. `value` is null if it was deleted. */
export interface ChangedMetadataItem extends MetadataId {
  readonly value: Uint8Array | null;
  readonly index: number;
}

/** The cluster metadata, including the changes that the current batch has staged. */
export class MetadataTable {
  readonly #rows: StagedRows;
  readonly #crc32: Crc32;
  readonly #limits: MachineLimits;
  readonly #changes: ChangedMetadataItem[] = [];
  /** Items that the batch has read. Most of its commands use the same few tokens. */
  readonly #cache = new Map<string, MetadataItem | undefined>();

  constructor(rows: StagedRows, { crc32, limits }: { readonly crc32: Crc32; readonly limits: MachineLimits }) {
    this.#rows = rows;
    this.#crc32 = crc32;
    this.#limits = limits;
  }

  /** The batch's changes, in order. */
  get changes(): readonly ChangedMetadataItem[] {
    return this.#changes;
  }

  get(id: MetadataId): MetadataItem | undefined {
    const cacheKey = `${id.space} ${keyName(id.name)}`;
    if (this.#cache.has(cacheKey)) return this.#cache.get(cacheKey);
    const item = readMetadataItem(this.#rows, id, this.#crc32);
    this.#cache.set(cacheKey, item);
    return item;
  }

  /** `index` is the command's log index. */
  change({ space, name, value, expected }: MetadataChange, index: number): Result {
    const id = { space, name };
    const current = this.get(id);
    const existed = current !== undefined;
    if (expected === "absent" && existed) return { kind: "metadataRejected", reason: "present" };
    if (expected === "present" && !existed) return { kind: "metadataRejected", reason: "absent" };
    if (typeof expected === "number" && current?.index !== expected)
      return { kind: "metadataRejected", reason: "absent" };
    if (value === null && !existed) return { kind: "metadataItemChanged", existed };
    const before = readNames(this.#rows, space, this.#crc32);
    const names = existed ? before.names : withName(before.names, name);
    const bytes = before.bytes + bytesOf(name, value) - bytesOf(name, current?.value ?? null);
    const { metadataItemsMax, metadataBytesMax } = this.#limits;
    const isFull = names.length > metadataItemsMax || bytes > metadataBytesMax;
    if (isFull && bytes > before.bytes) return { kind: "metadataRejected", reason: "full" };
    const remaining = value === null ? names.filter((each) => compareBytes(each, name) !== 0) : names;
    const namesKey = metadataNamesKey(space);
    this.#rows.set(namesKey, encodeNames(namesKey, { names: remaining, bytes }, this.#crc32));
    const rowKey = metadataKey(id);
    this.#rows.set(rowKey, value && encodeMetadataItem(rowKey, { value, index }, this.#crc32));
    this.#cache.clear();
    this.#changes.push({ space, name, value, index });
    return { kind: "metadataItemChanged", existed };
  }
}

/** All items, sorted by space and name. */
export function readMetadata(rows: RowReader, crc32: Crc32): readonly MetadataItem[] {
  return metadataSpaces.flatMap((space) =>
    readNames(rows, space, crc32).names.flatMap((name) => readMetadataItem(rows, { space, name }, crc32) ?? []),
  );
}

/** `items` must be sorted by name. */
export function rowsOfMetadata(items: readonly MetadataItem[], crc32: Crc32): readonly Row[] {
  return metadataSpaces.flatMap((space) => {
    const own = items.filter((item) => item.space === space);
    if (own.length === 0) return [];
    const names = own.map(({ name }) => name);
    const bytes = own.reduce((sum, { name, value }) => sum + bytesOf(name, value), 0);
    const namesKey = metadataNamesKey(space);
    return [
      { key: namesKey, value: encodeNames(namesKey, { names, bytes }, crc32) },
      ...own.map(({ name, value, index }) => {
        const key = metadataKey({ space, name });
        return { key, value: encodeMetadataItem(key, { value, index }, crc32) };
      }),
    ];
  });
}

export function readMetadataItem(rows: RowReader, { space, name }: MetadataId, crc32: Crc32): MetadataItem | undefined {
  const rowKey = metadataKey({ space, name });
  const row = rows.get(rowKey);
  return row === undefined ? undefined : { space, name, ...decodeMetadataItem(rowKey, row, crc32) };
}

function readNames(rows: RowReader, space: MetadataSpace, crc32: Crc32): MetadataNames {
  const rowKey = metadataNamesKey(space);
  const row = rows.get(rowKey);
  return row === undefined ? { names: [], bytes: 0 } : decodeNames(rowKey, row, crc32);
}

function withName(names: readonly Uint8Array[], name: Uint8Array): readonly Uint8Array[] {
  const position = names.findIndex((each) => compareBytes(each, name) > 0);
  return position < 0 ? [...names, name] : [...names.slice(0, position), name, ...names.slice(position)];
}

/** The size that an item counts towards the limit; 0 if it does not exist. */
function bytesOf(name: Uint8Array, value: Uint8Array | null): number {
  return value === null ? 0 : name.length + value.length;
}
