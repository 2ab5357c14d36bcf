/**
 * @module
 * Mirrors: small rows that show whether LevelDB hides a row, or returns an older one (docs/architecture/storage.md,
 * "Mirrors").
 *
 * A mirror's key is 254 and its row's key. Its value has nine ASCII characters, because LevelDB returns a string in a
 * quarter of the time of a buffer: the row's prefix, 28 bits of the crc-32 of its key, and 28 bits of the checksum of its
 * value.
 *
 * The row with the key 253 exists once mirrors are written. It holds the key from which rows may still lack one.
 */

import { crc32 } from "node:zlib";
import { allocate } from "../../../kv/rows/bytes.ts";
import { rowPrefixes, uint32At } from "../../../kv/rows/keys.ts";
import type { RowChange } from "../../../kv/rows/row.ts";
import { mayHoldValues } from "../values/stub.ts";

/** Above the keys of all rows, and below those of their mirrors. It is also its own value once every row has one. */
export const progressKey: Uint8Array = Uint8Array.of(253);

const mirrorPrefix = 254;
const keySumAt = 1;
const valueSumAt = 5;
const sumCharacters = 4;

/** Other rows say which of these must exist, so their readers notice a missing one. */
const unmirroredPrefixes: ReadonlySet<number | undefined> = new Set([
  rowPrefixes.historyIndex,
  rowPrefixes.batch,
  rowPrefixes.writeOutcome,
  rowPrefixes.writeSessionQueue,
  progressKey[0],
  mirrorPrefix,
]);

export function isMirrored(key: Uint8Array): boolean {
  return !unmirroredPrefixes.has(key[0]);
}

export function mirrorKey(key: Uint8Array): Uint8Array {
  const mirrored = allocate(1 + key.length);
  mirrored[0] = mirrorPrefix;
  mirrored.set(key, 1);
  return mirrored;
}

/** The change of the mirror that goes with the change of a row. */
export function mirrorChange({ key, value }: RowChange): RowChange {
  if (value === null) return { key: mirrorKey(key), value };
  const mirror = allocate(valueSumAt + sumCharacters);
  mirror[0] = key[0] ?? 0;
  putSum(mirror, keySumAt, crc32(key));
  putSum(mirror, valueSumAt, checksumOf(key, value));
  return { key: mirrorKey(key), value: mirror };
}

/** The prefix of the mirror's row. */
export function mirroredPrefix(mirror: string): number {
  return mirror.charCodeAt(0);
}

export function mirrorsKey(mirror: string, key: Uint8Array): boolean {
  return hasSum(mirror, keySumAt, crc32(key));
}

export function mirrorsValue(mirror: string, key: Uint8Array, value: Uint8Array): boolean {
  return hasSum(mirror, valueSumAt, checksumOf(key, value));
}

/** Records, history chunks and their stubs start with a checksum, which their readers verify. */
function checksumOf(key: Uint8Array, value: Uint8Array): number {
  return mayHoldValues(key) ? uint32At(value, 0) : crc32(value);
}

function putSum(mirror: Uint8Array, offset: number, sum: number): void {
  for (let at = 0; at < sumCharacters; at++) mirror[offset + at] = (sum >>> (7 * at)) & 127;
}

function hasSum(mirror: string, offset: number, sum: number): boolean {
  for (let at = 0; at < sumCharacters; at++)
    if (mirror.charCodeAt(offset + at) !== ((sum >>> (7 * at)) & 127)) return false;
  return true;
}
