/**
 * @module
 * Settings: small named documents of the cluster that are no keys (tokens, cache groups). They have no revision and no
 * history, and are never listed with keys. Each node holds all of them in memory, so their number and bytes are bounded.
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

/** Puts, changes or deletes one. */
export interface SettingChange extends SettingId {
  /** Null deletes it. */
  readonly value: Uint8Array | null;
  /** Nothing changes when the document is there (`absent`), is not (`present`), or is not the one with this `Setting.index`. */
  readonly expected: "any" | "absent" | "present" | number;
}

/** One as it is taken to another cluster. */
export interface PlainSetting extends SettingId {
  readonly value: Uint8Array;
}

export interface Setting extends PlainSetting {
  /** Place in the log of the command that put it last. So a document that was deleted and made anew is another one. */
  readonly index: number;
}

/** What became of one; `value` is null when it was deleted. */
export interface ChangedSetting extends SettingId {
  readonly value: Uint8Array | null;
  readonly index: number;
}

/** The settings as the commands of a batch so far have left them. */
export class SettingTable {
  readonly #rows: StagedRows;
  readonly #crc32: Crc32;
  readonly #limits: MachineLimits;
  readonly #changes: ChangedSetting[] = [];
  /** As the batch has read them: most of its commands come with the same few tokens. */
  readonly #read = new Map<string, Setting | undefined>();

  constructor(rows: StagedRows, { crc32, limits }: { readonly crc32: Crc32; readonly limits: MachineLimits }) {
    this.#rows = rows;
    this.#crc32 = crc32;
    this.#limits = limits;
  }

  /** Those of the batch, in order. */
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

  /** `index` is that of the command. */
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

/** All of them, by spaces and in order of names. */
export function readSettings(rows: RowReader, crc32: Crc32): readonly Setting[] {
  return settingSpaces.flatMap((space) =>
    readNames(rows, space, crc32).names.flatMap((name) => readSetting(rows, { space, name }, crc32) ?? []),
  );
}

/** The rows of settings that all were put by the entry at `index`. `settings` are in order of names. */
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

/** What a document counts; nothing when there is none. */
function bytesOf(name: Uint8Array, value: Uint8Array | null): number {
  return value === null ? 0 : name.length + value.length;
}
