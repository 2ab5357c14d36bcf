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
  type SettingId,
  type SettingSpace,
  settingKey,
  settingNamesKey,
  settingSpaces,
} from "./rows/keys.ts";
import type { Crc32 } from "./rows/record.ts";
import type { Row, RowReader } from "./rows/row.ts";
import { decodeNames, decodeSetting, encodeNames, encodeSetting, type SettingNames } from "./rows/setting-row.ts";
import type { StagedRows } from "./rows/staged-rows.ts";

/** Creates, updates or deletes an item. */
export interface SettingChange extends SettingId {
  /** Null deletes it. */
  readonly value: Uint8Array | null;
  /**
   * The precondition: none (`any`), the item does not exist (`absent`), exists (`present`), or has this
   * `MetadataItem.index`.
   */
  readonly expected: "any" | "absent" | "present" | number;
}

/** An item without its index, as it is copied to another cluster. */
export interface PlainSetting extends SettingId {
  readonly value: Uint8Array;
}

export interface Setting extends PlainSetting {
  /** The log index of the command that last put it. Distinguishes an item that was deleted and created again. */
  readonly index: number;
}

/** An item after a change. `value` is null if it was deleted. */
export interface ChangedSetting extends SettingId {
  readonly value: Uint8Array | null;
  readonly index: number;
}

/** The cluster metadata, including the changes that the current batch has staged. */
export class SettingTable {
  readonly #rows: StagedRows;
  readonly #crc32: Crc32;
  readonly #limits: MachineLimits;
  readonly #changes: ChangedSetting[] = [];
  /** Items that the batch has read. Most of its commands use the same few tokens. */
  readonly #read = new Map<string, Setting | undefined>();

  constructor(rows: StagedRows, { crc32, limits }: { readonly crc32: Crc32; readonly limits: MachineLimits }) {
    this.#rows = rows;
    this.#crc32 = crc32;
    this.#limits = limits;
  }

  /** The batch's changes, in order. */
  get changes(): readonly ChangedSetting[] {
    return this.#changes;
  }

  get(id: SettingId): Setting | undefined {
    const place = `${id.space} ${keyName(id.name)}`;
    if (this.#read.has(place)) return this.#read.get(place);
    const setting = readSetting(this.#rows, id, this.#crc32);
    this.#read.set(place, setting);
    return setting;
  }

  /** `index` is the command's log index. */
  change({ space, name, value, expected }: SettingChange, index: number): Result {
    const id = { space, name };
    const present = this.get(id);
    const existed = present !== undefined;
    if (expected === "absent" && existed) return { kind: "settingRefused", reason: "present" };
    if (expected === "present" && !existed) return { kind: "settingRefused", reason: "absent" };
    if (typeof expected === "number" && present?.index !== expected)
      return { kind: "settingRefused", reason: "absent" };
    if (value === null && !existed) return { kind: "settingChanged", existed };
    const before = readNames(this.#rows, space, this.#crc32);
    const names = existed ? before.names : withName(before.names, name);
    const bytes = before.bytes + bytesOf(name, value) - bytesOf(name, present?.value ?? null);
    const { settingsMax, settingsBytesMax } = this.#limits;
    const isFull = names.length > settingsMax || bytes > settingsBytesMax;
    if (isFull && bytes > before.bytes) return { kind: "settingRefused", reason: "full" };
    const left = value === null ? names.filter((each) => compareBytes(each, name) !== 0) : names;
    const namesKey = settingNamesKey(space);
    this.#rows.set(namesKey, encodeNames(namesKey, { names: left, bytes }, this.#crc32));
    const rowKey = settingKey(id);
    this.#rows.set(rowKey, value && encodeSetting(rowKey, { value, index }, this.#crc32));
    this.#read.clear();
    this.#changes.push({ space, name, value, index });
    return { kind: "settingChanged", existed };
  }
}

/** All items, sorted by space and name. */
export function readSettings(rows: RowReader, crc32: Crc32): readonly Setting[] {
  return settingSpaces.flatMap((space) =>
    readNames(rows, space, crc32).names.flatMap((name) => readSetting(rows, { space, name }, crc32) ?? []),
  );
}

/** The rows for items that were all put by the entry at `index`. `items` must be sorted by name. */
export function rowsOfSettings(settings: readonly PlainSetting[], index: number, crc32: Crc32): readonly Row[] {
  return settingSpaces.flatMap((space) => {
    const own = settings.filter((setting) => setting.space === space);
    if (own.length === 0) return [];
    const names = own.map(({ name }) => name);
    const bytes = own.reduce((sum, { name, value }) => sum + bytesOf(name, value), 0);
    const namesKey = settingNamesKey(space);
    return [
      { key: namesKey, value: encodeNames(namesKey, { names, bytes }, crc32) },
      ...own.map(({ name, value }) => {
        const key = settingKey({ space, name });
        return { key, value: encodeSetting(key, { value, index }, crc32) };
      }),
    ];
  });
}

export function readSetting(rows: RowReader, { space, name }: SettingId, crc32: Crc32): Setting | undefined {
  const rowKey = settingKey({ space, name });
  const row = rows.get(rowKey);
  return row === undefined ? undefined : { space, name, ...decodeSetting(rowKey, row, crc32) };
}

function readNames(rows: RowReader, space: SettingSpace, crc32: Crc32): SettingNames {
  const rowKey = settingNamesKey(space);
  const row = rows.get(rowKey);
  return row === undefined ? { names: [], bytes: 0 } : decodeNames(rowKey, row, crc32);
}

function withName(names: readonly Uint8Array[], name: Uint8Array): readonly Uint8Array[] {
  const place = names.findIndex((each) => compareBytes(each, name) > 0);
  return place < 0 ? [...names, name] : [...names.slice(0, place), name, ...names.slice(place)];
}

/** The size that an item counts towards the limit; 0 if it does not exist. */
function bytesOf(name: Uint8Array, value: Uint8Array | null): number {
  return value === null ? 0 : name.length + value.length;
}
