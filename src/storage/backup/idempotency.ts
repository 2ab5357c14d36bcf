/**
 * @module
 * The idempotency records of a backup. They are stored in parts, each a list in CBOR, so that no step encodes them all.
 *
 * | part | items |
 * |---|---|
 * | the first | for each token: `[tag, the log index at which it was created]`, also in a backup without tokens |
 * | the others | records, newest first: `[key, request hash, revision, encoded result, age in ms]` |
 *
 * A record's key is derived from its token's index (`scopedTo`), so a restored token must keep that index. The tag
 * covers the token's document: a fold may hold a later token of the same name, which must not get these records.
 */

import { decodeUntrusted, encode } from "../../base/cbor/codec.ts";
import { CodecError } from "../../base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../base/cbor/well-formed.ts";
import { idempotencyKeyBytesMax, machineLimits, requestHashBytes } from "../../kv/limits.ts";
import { type IdempotencyRecord, measureRecord } from "../../kv/machine/idempotency.ts";
import type { MetadataItem, PlainMetadataItem } from "../../kv/metadata.ts";
import { isBytes } from "../../kv/rows/bytes.ts";
import { keyName } from "../../kv/rows/keys.ts";
import { isNonNegativeInteger } from "../snapshot/format.ts";
import { hashParts } from "./format.ts";

/** By their size in the state. They take less in the file. */
export const savedRecordBytesMax: number = 4 * 1024 * 1024;
const tagBytes = 16;

export interface SavedRecord extends Omit<IdempotencyRecord, "time"> {
  readonly ageMs: number;
}

export interface SavedIdempotency {
  readonly records: readonly SavedRecord[];
  /** By `tokenNameOf`. */
  readonly tokenIndexes: ReadonlyMap<string, number>;
}

/** Encodes the newest records that have not expired at `clusterTime`, and reads no further. Empty if there are none. */
export async function encodeIdempotency(
  newestFirst: AsyncIterable<readonly IdempotencyRecord[]>,
  tokens: readonly MetadataItem[],
  clusterTime: number,
): Promise<Uint8Array[]> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const records of newestFirst) {
    const items: unknown[] = [];
    for (const record of records) {
      const ageMs = Math.max(0, Math.floor(clusterTime - record.time));
      bytes += measureRecord(record);
      if (ageMs >= machineLimits.sessionAgeMin || bytes > savedRecordBytesMax) break;
      items.push([record.key, record.requestHash, record.revision, record.result, ageMs]);
    }
    if (items.length > 0) parts.push(encode(items));
    if (items.length < records.length) break;
  }
  return parts.length === 0 ? [] : [encode(tokens.map((token) => [tagOf(token), token.index])), ...parts];
}

/** Returns the records newest first. Undefined unless the parts are valid, are within the limit, and name each key once. */
export function decodeIdempotency([tokens, ...parts]: readonly Uint8Array[]): SavedIdempotency | undefined {
  const indexes = tokens === undefined ? [] : itemsOf(tokens, tokenIndexOf);
  if (indexes === undefined) return undefined;
  const records: SavedRecord[] = [];
  let bytes = 0;
  for (const part of parts) {
    const read = itemsOf(part, recordOf);
    if (read === undefined) return undefined;
    bytes = read.reduce((sum, record) => sum + measureRecord(record), bytes);
    if (bytes > savedRecordBytesMax) return undefined;
    records.push(...read);
  }
  const keys = new Set(records.map(({ key }) => keyName(key)));
  return keys.size === records.length ? { records, tokenIndexes: new Map(indexes) } : undefined;
}

export function tokenNameOf(token: PlainMetadataItem): string {
  return keyName(tagOf(token));
}

function tagOf({ name, value }: PlainMetadataItem): Uint8Array {
  return hashParts([name, value]).subarray(0, tagBytes);
}

function itemsOf<Item>(part: Uint8Array, parse: (fields: readonly unknown[]) => Item | undefined): Item[] | undefined {
  try {
    const list = decodeUntrusted(part, defaultCodecLimits);
    if (!Array.isArray(list)) return undefined;
    const items = list.map((fields) => (Array.isArray(fields) ? parse(fields) : undefined));
    return items.every((item) => item !== undefined) ? items : undefined;
  } catch (cause) {
    if (cause instanceof CodecError) return undefined;
    throw cause;
  }
}

function tokenIndexOf([tag, index]: readonly unknown[]): [string, number] | undefined {
  return isBytes(tag) && isNonNegativeInteger(index) ? [keyName(tag), index] : undefined;
}

function recordOf([key, requestHash, revision, result, ageMs]: readonly unknown[]): SavedRecord | undefined {
  if (!isBytes(key) || key.length === 0 || key.length > idempotencyKeyBytesMax) return undefined;
  if (!isBytes(requestHash) || requestHash.length !== requestHashBytes || !isBytes(result)) return undefined;
  if (!isNonNegativeInteger(revision) || !isNonNegativeInteger(ageMs)) return undefined;
  return ageMs < machineLimits.sessionAgeMin ? { key, requestHash, revision, result, ageMs } : undefined;
}
