/**
 * @module
 * The format of a snapshot file (§7).
 *
 * | part | |
 * |---|---|
 * | head | `BALSASNP`; format version (4 bytes); length of the header (4); header |
 * | header | CBOR: `[lastIncludedIndex, lastIncludedTerm, lastIncludedTime, configuration, meta row]` |
 * | blocks | deflated length (4), inflated length (4), row count (4), sha-256 of the deflated bytes (first 16), the
 * deflated bytes |
 * | trailer | 0 (4); blocks (4); rows (8); sha-256 of the head, all block heads and the trailer so far (32) |
 *
 * An inflated block is a list of rows: key length (4), value length (4), key, value. Any thread can verify a block
 * alone. The trailer's digest of the block heads then verifies the whole file without a second pass.
 */

import { crc32 } from "node:zlib";
import { decode, encode } from "../../base/cbor/codec.ts";
import { isBytes } from "../../kv/rows/bytes.ts";
import { rowPrefixes } from "../../kv/rows/keys.ts";
import { decodeMeta, encodeMeta, type StateMeta } from "../../kv/rows/meta.ts";
import { RecordFormatError } from "../../kv/rows/record.ts";
import type { SnapshotMetadata } from "../../raft/types.ts";
import type { Row } from "../state/state-storage.ts";

/** A snapshot's Raft metadata, and the position of its state. */
export interface SnapshotHeader {
  readonly metadata: SnapshotMetadata;
  /** The meta row of the state that the snapshot was taken from. */
  readonly meta: StateMeta;
}

export interface BlockHead {
  readonly deflatedBytes: number;
  readonly inflatedBytes: number;
  readonly rows: number;
  readonly digest: Uint8Array;
}

export interface Totals {
  readonly blocks: number;
  readonly rows: number;
}

/** Thrown for bytes that are not a complete, undamaged snapshot in a supported format. */
export class SnapshotFormatError extends Error {
  constructor(what: string) {
    super(`not a valid snapshot: ${what}`);
    this.name = "SnapshotFormatError";
  }
}

export const fixedHeadBytes = 16;
export const snapshotBlockHeadBytes = 28;
/** The size of the trailer after the 4 zero bytes that end the blocks. */
export const trailerRestBytes = 44;
export const blockDigestBytes = 16;
/** A block ends with the first row that brings its inflated size to this. */
export const blockBytesTarget: number = 1024 * 1024;
/** Bounds what a damaged length makes a reader allocate. The largest row is a chunk of history with two values of 8 MiB. */
const blockBytesMax = 64 * 1024 * 1024;
const formatVersion = 1;
const headerBytesMax = 4 * 1024 * 1024;
const magic = new TextEncoder().encode("BALSASNP");

/**
 * Whether a row belongs in a snapshot. Batch rows and the meta row do not: they describe one node's copy of the state.
 */
export function isSnapshotRow(rowKey: Uint8Array): boolean {
  return rowKey[0] !== rowPrefixes.batch && rowKey[0] !== rowPrefixes.meta;
}

/** Encodes the head, including the header. */
export function encodeHead({ metadata, meta }: SnapshotHeader): Uint8Array {
  const { lastIncludedIndex, lastIncludedTerm, lastIncludedTime, configuration } = metadata;
  const header = encode([
    lastIncludedIndex,
    lastIncludedTerm,
    lastIncludedTime,
    configuration,
    encodeMeta(meta, crc32),
  ]);
  const head = new Uint8Array(fixedHeadBytes + header.length);
  head.set(magic);
  const view = new DataView(head.buffer);
  view.setUint32(8, formatVersion);
  view.setUint32(12, header.length);
  head.set(header, fixedHeadBytes);
  return head;
}

/** The length of the header that follows the first `fixedHeadBytes`. Throws `SnapshotFormatError`. */
export function readHeaderLength(fixedHead: Uint8Array): number {
  if (fixedHead.length !== fixedHeadBytes || magic.some((byte, at) => fixedHead[at] !== byte))
    throw new SnapshotFormatError("it does not begin as one");
  const view = new DataView(fixedHead.buffer, fixedHead.byteOffset);
  const version = view.getUint32(8);
  if (version !== formatVersion) throw new SnapshotFormatError(`its format is ${version}, this version knows 1`);
  const bytes = view.getUint32(12);
  if (bytes > headerBytesMax) throw new SnapshotFormatError(`its header has ${bytes} bytes`);
  return bytes;
}

/** Throws `SnapshotFormatError`. */
export function decodeHeader(header: Uint8Array): SnapshotHeader {
  const parts = decodedArray(header);
  const [index, term, time, configuration, row] = parts;
  if (
    parts.length !== 5 ||
    !isNonNegativeInteger(index) ||
    !isNonNegativeInteger(term) ||
    !isNonNegativeInteger(time) ||
    !isConfiguration(configuration)
  )
    throw new SnapshotFormatError("its header is invalid");
  const meta = metaOf(row);
  if (meta.appliedIndex !== index || meta.appliedTerm !== term)
    throw new SnapshotFormatError("its header does not match its state's position");
  return {
    metadata: { lastIncludedIndex: index, lastIncludedTerm: term, lastIncludedTime: time, configuration },
    meta,
  };
}

export function encodeBlockHead(head: BlockHead): Uint8Array {
  const bytes = new Uint8Array(snapshotBlockHeadBytes);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, head.deflatedBytes);
  view.setUint32(4, head.inflatedBytes);
  view.setUint32(8, head.rows);
  bytes.set(head.digest, 12);
  return bytes;
}

/** Throws `SnapshotFormatError` for an impossible length. */
export function decodeBlockHead(bytes: Uint8Array): BlockHead {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const deflatedBytes = view.getUint32(0);
  const inflatedBytes = view.getUint32(4);
  const longest = Math.max(deflatedBytes, inflatedBytes);
  if (longest > blockBytesMax) throw new SnapshotFormatError(`a block has an impossible length, ${longest} bytes`);
  return {
    deflatedBytes,
    inflatedBytes,
    rows: view.getUint32(8),
    digest: bytes.subarray(12, snapshotBlockHeadBytes),
  };
}

/** The trailer up to its digest. */
export function encodeTotals({ blocks, rows }: Totals): Uint8Array {
  const bytes = new Uint8Array(16);
  const view = new DataView(bytes.buffer);
  view.setUint32(4, blocks);
  view.setBigUint64(8, BigInt(rows));
  return bytes;
}

/** Packs rows in the format of a block. Its memory can be reused for the next block. */
export class BlockRows {
  #memory: Uint8Array<ArrayBuffer>;
  #view: DataView;
  #end = 0;
  #count = 0;

  /** `bytes` is the initial capacity, which grows as needed. */
  constructor(bytes: number) {
    this.#memory = new Uint8Array(bytes);
    this.#view = new DataView(this.#memory.buffer);
  }

  get count(): number {
    return this.#count;
  }

  get byteLength(): number {
    return this.#end;
  }

  /** A view that is valid until `clear`. */
  get bytes(): Uint8Array<ArrayBuffer> {
    return this.#memory.subarray(0, this.#end);
  }

  add({ key, value }: Row): void {
    const at = this.#end;
    const end = at + 8 + key.length + value.length;
    if (end > this.#memory.length) this.#grow(Math.max(end, 2 * this.#memory.length));
    this.#view.setUint32(at, key.length);
    this.#view.setUint32(at + 4, value.length);
    this.#memory.set(key, at + 8);
    this.#memory.set(value, at + 8 + key.length);
    this.#end = end;
    this.#count += 1;
  }

  clear(): void {
    this.#end = 0;
    this.#count = 0;
  }

  #grow(bytes: number): void {
    const packed = this.bytes;
    this.#memory = new Uint8Array(bytes);
    this.#memory.set(packed);
    this.#view = new DataView(this.#memory.buffer);
  }
}

/** The inverse of `BlockRows`; rows are views of `packed`. Throws `SnapshotFormatError`. */
export function unpackRows(packed: Uint8Array): Row[] {
  const rows: Row[] = [];
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length);
  let offset = 0;
  while (offset < packed.length) {
    if (offset + 8 > packed.length) throw new SnapshotFormatError("a row is cut off");
    const valueStart = offset + 8 + view.getUint32(offset);
    const end = valueStart + view.getUint32(offset + 4);
    if (end > packed.length) throw new SnapshotFormatError("a row is cut off");
    rows.push({ key: packed.subarray(offset + 8, valueStart), value: packed.subarray(valueStart, end) });
    offset = end;
  }
  return rows;
}

function decodedArray(bytes: Uint8Array): readonly unknown[] {
  let decoded: unknown;
  try {
    decoded = decode(bytes);
  } catch {
    throw new SnapshotFormatError("its header cannot be decoded");
  }
  if (!Array.isArray(decoded)) throw new SnapshotFormatError("its header is invalid");
  return decoded;
}

function metaOf(row: unknown): StateMeta {
  if (!isBytes(row)) throw new SnapshotFormatError("its header lacks its state's position");
  try {
    return decodeMeta(row, crc32);
  } catch (error) {
    if (error instanceof RecordFormatError) throw new SnapshotFormatError(error.message);
    throw error;
  }
}

export function isNonNegativeInteger(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

/** Checks only the shape: the cluster has committed the contents, and the digest protects them. */
function isConfiguration(value: unknown): value is SnapshotMetadata["configuration"] {
  if (typeof value !== "object" || value === null) return false;
  const fields: Partial<Record<string, unknown>> = { ...value };
  const lists = [fields["voters"], fields["votersOutgoing"], fields["learners"], fields["learnersNext"]];
  return (
    lists.every((list) => Array.isArray(list) && list.every((id) => typeof id === "string")) &&
    typeof fields["autoLeave"] === "boolean" &&
    typeof fields["members"] === "object" &&
    fields["members"] !== null
  );
}
