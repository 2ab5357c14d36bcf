/**
 * @module
 * Cursors: opaque strings that encode what a listing lists, and where it continues.
 *
 * The bytes inside the base64url: version (1), flags (1), revision (8), digest of the listing's parameters (8), length
 * of `from` (2), `from`, `to`, digest of all that (8). No node stores cursors, so any node accepts one. The last digest
 * detects accidental changes, not forged cursors.
 *
 * A listing with a delimiter has version 2. Between `to` and the last digest, it has the delimiter, its length (1) and
 * the length of the prefix (2).
 *
 * A listing that leaves out expired keys has a flag for that, and the time (8) just before the last digest.
 *
 * The cursor of a history has the three revisions of its position (8 each), and a digest of those and its key (8).
 */

import { createHash } from "node:crypto";
import { type KeyRange, putUint64, uint64At } from "../../../kv/rows/keys.ts";
import type { Order } from "../../../kv/rows/row.ts";
import { invalidRequest } from "../../parse/fields.ts";
import type { HistoryPosition } from "../../service/key-history.ts";
import type { Folders } from "../../service/ranges/folders.ts";

/** What is listed. */
export interface ListingQuery {
  readonly range: KeyRange;
  readonly order: Order;
  readonly values: boolean;
  readonly folders?: Folders | undefined;
}

/** The remainder of a listing. */
export interface ListingRemainder extends ListingQuery {
  readonly revision: number;
  /** The keys that expire by this time are left out. 0, the default, leaves out none. */
  readonly expiredBy?: number | undefined;
  /** The `hashListingQuery` the original listing. */
  readonly digest: Uint8Array;
}

export const delimiterBytesMax = 255;

const version = { flat: 1, withFolders: 2 } as const;
const flag = { descending: 1, withoutValues: 2, unbounded: 4, withoutExpired: 8 } as const;
const digestBytes = 8;
const positionBytes = 24;
const timeBytes = 8;
const fromAt = 12 + digestBytes;

export function encodeCursor(remainder: ListingRemainder): string {
  const { range, order, values, folders, revision, expiredBy = 0, digest } = remainder;
  const time = Buffer.alloc(expiredBy === 0 ? 0 : timeBytes);
  if (expiredBy !== 0) putUint64(time, 0, expiredBy);
  const { from, to } = range;
  const end = Buffer.concat([to ?? new Uint8Array(0), encodeFolders(folders), time]);
  const bytes = Buffer.alloc(fromAt + from.length + end.length + digestBytes);
  bytes[0] = folders === undefined ? version.flat : version.withFolders;
  bytes[1] =
    (order === "desc" ? flag.descending : 0) |
    (values ? 0 : flag.withoutValues) |
    (to === null ? flag.unbounded : 0) |
    (expiredBy === 0 ? 0 : flag.withoutExpired);
  putUint64(bytes, 2, revision);
  bytes.set(digest, 10);
  bytes.writeUInt16BE(from.length, 10 + digestBytes);
  bytes.set(from, fromAt);
  bytes.set(end, fromAt + from.length);
  const content = bytes.subarray(0, -digestBytes);
  bytes.set(hashOf("cursor", content), content.length);
  return bytes.toString("base64url");
}

/** Throws BAD_REQUEST for any text that `encodeCursor` did not produce. */
export function decodeCursor(text: string): ListingRemainder {
  const bytes = Buffer.from(text, "base64url");
  const content = bytes.subarray(0, -digestBytes);
  const isValid =
    bytes.length >= fromAt + digestBytes &&
    // Re-encode and compare: base64 has spare trailing bits, and decoding skips invalid characters.
    bytes.toString("base64url") === text &&
    hashOf("cursor", content).equals(bytes.subarray(content.length)) &&
    (bytes[0] === version.flat || bytes[0] === version.withFolders);
  if (!isValid) throw invalidRequest("the cursor was not issued by this store, or it was altered");
  const flags = bytes[1] ?? 0;
  const toAt = fromAt + bytes.readUInt16BE(10 + digestBytes);
  const timeAt = content.length - ((flags & flag.withoutExpired) === 0 ? 0 : timeBytes);
  const folders = bytes[0] === version.flat ? undefined : decodeFolders(content.subarray(0, timeAt));
  const to = content.subarray(toAt, timeAt - encodeFolders(folders).length);
  return {
    range: { from: content.subarray(fromAt, toAt), to: (flags & flag.unbounded) === 0 ? to : null },
    order: (flags & flag.descending) === 0 ? "asc" : "desc",
    values: (flags & flag.withoutValues) === 0,
    folders,
    revision: uint64At(bytes, 2),
    expiredBy: timeAt === content.length ? 0 : uint64At(content, timeAt),
    digest: content.subarray(10, 10 + digestBytes),
  };
}

function encodeFolders(folders: Folders | undefined): Uint8Array {
  if (folders === undefined) return new Uint8Array(0);
  const { delimiter, prefixLength } = folders;
  return Uint8Array.of(...delimiter, delimiter.length, prefixLength >> 8, prefixLength);
}

function decodeFolders(content: Buffer): Folders {
  const at = content.length - 3;
  return { delimiter: content.subarray(at - content.readUInt8(at), at), prefixLength: content.readUInt16BE(at + 1) };
}

/** A digest of the listing's parameters: equal listings have equal digests. */
export function hashListingQuery({ range, order, values, folders }: ListingQuery): Buffer {
  const { from, to } = range;
  const shape = JSON.stringify([from.length, to?.length ?? null, order, values]);
  return hashOf("listing", Buffer.from(shape), from, to ?? new Uint8Array(0), encodeFolders(folders));
}

export function encodeHistoryCursor(key: Uint8Array, { revision, since, next }: HistoryPosition): string {
  const content = Buffer.alloc(positionBytes);
  for (const [index, each] of [revision, since, next].entries()) putUint64(content, 8 * index, each);
  return Buffer.concat([content, hashOf("history", content, key)]).toString("base64url");
}

/** Throws BAD_REQUEST for any text that `encodeHistoryCursor` did not produce for this key. */
export function decodeHistoryCursor(key: Uint8Array, text: string): HistoryPosition {
  const bytes = Buffer.from(text, "base64url");
  if (bytes.length === positionBytes + digestBytes) {
    const position = { revision: uint64At(bytes, 0), since: uint64At(bytes, 8), next: uint64At(bytes, 16) };
    const { revision, since, next } = position;
    const isOrdered = since < next && next <= revision && Number.isSafeInteger(revision);
    if (isOrdered && encodeHistoryCursor(key, position) === text) return position;
  }
  throw invalidRequest("the cursor was not issued for the history of this key, or it was altered");
}

function hashOf(what: string, ...parts: readonly Uint8Array[]): Buffer {
  const hash = createHash("sha256").update(`balsa ${what}\n`);
  for (const part of parts) hash.update(part);
  return hash.digest().subarray(0, digestBytes);
}
