/**
 * @module
 * The format of a log segment: a head, then writes one after another, then zeros.
 *
 *     head   "balsalog"  version u32  length of the body u32  checksum (16)  body in CBOR
 *     write  the segment's marker (8)  length of the body u32  crc-32 of the body u32
 *            crc-32 of these 16 bytes and the write's position u32  body
 *     body   length of the metadata u32  metadata in CBOR, or none  records, each after its length u32
 *
 * Big-endian. The marker is random, so no client value can look like a write. Any write that starts with the marker and
 * verifies at its position was started after all earlier writes were synced.
 */

import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { decode, encode, encodePooled, encodeWithPrefix } from "../../../base/cbor/codec.ts";
import { putUint32 } from "../../../kv/rows/keys.ts";
import type { HardState, SnapshotMetadata } from "../../../raft/types.ts";
import { checksum, checksumBytes } from "../checksum.ts";
import { type ChainLink } from "../record.ts";

const magic: Buffer = Buffer.from("balsalog", "latin1");
export const segmentVersion = 1;
const versionOffset = 8;
const lengthOffset = 12;
const checksumOffset = 16;
/** The fixed part of a head, which holds its length. */
export const headPrefixBytes: number = checksumOffset + checksumBytes;
/**
 * Bounds the head's length, which is used before the checksum is verified. Only the members make a head large, and a
 * snapshot allows them 4 MiB.
 */
const headBodyBytesMax = 8 * 1024 * 1024;

const markerBytes = 8;
export const writeHeadBytes = 20;
const bodyCrcOffset = 12;
const headCrcOffset = 16;
/** The size of the length prefix of the metadata and of each record. */
export const lengthBytes = 4;

/** Where the log starts, and the newest snapshot that this node has. */
export interface LogStart {
  /** The entry before the first one. */
  readonly link: ChainLink;
  /** Null when there has never been one. */
  readonly snapshot: SnapshotMetadata | null;
}

/** The header at the start of a segment. */
export interface SegmentHead {
  /** Starts each write of the segment. */
  readonly marker: Buffer;
  readonly hardState: HardState;
  readonly start: LogStart;
  /** The entry that the segment's first record follows. Later entries in earlier segments are obsolete. */
  readonly after: ChainLink;
  /** Where the previous segment's writes end; any bytes after that are from a torn write. 0 for the first segment. */
  readonly previousEnd: number;
}

/** What a write changes besides the entries. Null means unchanged. */
export interface WriteMetadata {
  readonly hardState: HardState | null;
  readonly start: LogStart | null;
  /** The entry that the write's records follow, if that is not the log's last entry. Later entries are replaced. */
  readonly after: ChainLink | null;
}

type PackedLink = readonly [index: number, term: number, time: number, chainHash: Uint8Array];
type PackedStart = readonly [link: PackedLink, snapshot: SnapshotMetadata | null];
type PackedHardState = readonly [currentTerm: number, votedFor: string | null];
type PackedMetadata = readonly [PackedHardState | null, PackedStart | null, PackedLink | null];
type PackedHead = readonly [Uint8Array, PackedHardState, PackedStart, PackedLink, number];

export function newMarker(): Buffer {
  const marker = randomBytes(markerBytes);
  // Differs from the zeros after the last write.
  marker[0] = 0xba;
  return marker;
}

export function encodeSegmentHead({ marker, hardState, start, after, previousEnd }: SegmentHead): Buffer {
  const body: PackedHead = [marker, packHardState(hardState), packStart(start), packLink(after), previousEnd];
  const encoded = encodeWithPrefix(headPrefixBytes, body);
  const head = Buffer.from(encoded.buffer);
  head.set(magic);
  head.writeUInt32BE(segmentVersion, versionOffset);
  head.writeUInt32BE(head.length - headPrefixBytes, lengthOffset);
  head.set(checksum(head), checksumOffset);
  return head;
}

/** The length of the head that starts with these bytes, or the reason why they are invalid. */
export function measureSegmentHead(prefix: Buffer): number | string {
  if (prefix.length < headPrefixBytes) return `it ends after ${prefix.length} bytes`;
  if (!prefix.subarray(0, magic.length).equals(magic)) return "it does not begin as a segment does";
  const version = prefix.readUInt32BE(versionOffset);
  if (version !== segmentVersion) return `its format version is ${version}, this node reads ${segmentVersion}`;
  const bodyBytes = prefix.readUInt32BE(lengthOffset);
  if (bodyBytes > headBodyBytesMax) return `its head has an impossible length, ${bodyBytes} bytes`;
  return headPrefixBytes + bodyBytes;
}

/** Null when it does not verify. Nothing in it is a view of `bytes`. */
export function decodeSegmentHead(bytes: Buffer): SegmentHead | null {
  const copy = Buffer.from(bytes);
  copy.fill(0, checksumOffset, headPrefixBytes);
  if (!checksum(copy).equals(bytes.subarray(checksumOffset, headPrefixBytes))) return null;
  const [marker, hardState, start, after, previousEnd] = decode(copy.subarray(headPrefixBytes)) as PackedHead;
  return {
    marker: Buffer.from(marker),
    hardState: unpackHardState(hardState),
    start: unpackStart(start),
    after: unpackLink(after),
    previousEnd,
  };
}

/**
 * Encodes a write for `position` in the segment with that marker. Also returns the offset of each record's length
 * prefix.
 */
export function sealWrite(
  marker: Buffer,
  position: number,
  metadata: WriteMetadata | null,
  records: readonly Buffer[],
): { readonly bytes: Buffer; readonly offsets: readonly number[] } {
  const packed = encodeMetadata(metadata);
  const write = Buffer.allocUnsafe(writeBytesOf(packed.length, records));
  const offsets: number[] = [];
  let at = putWithLength(write, writeHeadBytes, packed);
  for (const record of records) {
    offsets.push(at);
    at = putWithLength(write, at, record);
  }
  write.set(marker);
  putUint32(write, markerBytes, write.length - writeHeadBytes);
  putUint32(write, bodyCrcOffset, crc32(write.subarray(writeHeadBytes)));
  putUint32(write, headCrcOffset, headCrc(write, position));
  return { bytes: write, offsets };
}

/** The metadata of nearly every write. */
const unchangedMetadata = encode(packMetadata({ hardState: null, start: null, after: null }));

function encodeMetadata(metadata: WriteMetadata | null): Uint8Array {
  if (metadata === null) return new Uint8Array(0);
  const { hardState, start, after } = metadata;
  return (hardState ?? start ?? after) === null ? unchangedMetadata : encodePooled(packMetadata(metadata));
}

/** Returns the offset after `part`. */
function putWithLength(write: Buffer, offset: number, part: Uint8Array): number {
  putUint32(write, offset, part.length);
  write.set(part, offset + lengthBytes);
  return offset + lengthBytes + part.length;
}

function writeBytesOf(metadataBytes: number, records: readonly Buffer[]): number {
  let bytes = writeHeadBytes + lengthBytes + metadataBytes;
  for (const record of records) bytes += lengthBytes + record.length;
  return bytes;
}

/** The length of the write at `position`; null if `head` is not a valid head for that position. */
export function measureWrite(marker: Buffer, position: number, head: Buffer): number | null {
  if (head.length < writeHeadBytes || !head.subarray(0, markerBytes).equals(marker)) return null;
  if (head.readUInt32BE(headCrcOffset) !== headCrc(head, position)) return null;
  return writeHeadBytes + head.readUInt32BE(markerBytes);
}

export interface OpenedWrite {
  readonly metadata: WriteMetadata | null;
  /** Views of the write, each with the offset of its length prefix. */
  readonly records: readonly { readonly offset: number; readonly record: Buffer }[];
}

/** Decodes a write whose head is valid; null if its body does not verify. */
export function openWrite(write: Buffer): OpenedWrite | null {
  if (write.readUInt32BE(bodyCrcOffset) !== crc32(write.subarray(writeHeadBytes))) return null;
  const metadataBytes = write.readUInt32BE(writeHeadBytes);
  let at = writeHeadBytes + lengthBytes + metadataBytes;
  const packed = write.subarray(writeHeadBytes + lengthBytes, at);
  const records: { offset: number; record: Buffer }[] = [];
  while (at < write.length) {
    const end = at + lengthBytes + write.readUInt32BE(at);
    records.push({ offset: at, record: write.subarray(at + lengthBytes, end) });
    at = end;
  }
  return { metadata: metadataBytes === 0 ? null : unpackMetadata(decode(packed) as PackedMetadata), records };
}

function headCrc(write: Buffer, position: number): number {
  return crc32(write.subarray(0, headCrcOffset), position);
}

function packMetadata({ hardState, start, after }: WriteMetadata): PackedMetadata {
  return [
    hardState === null ? null : packHardState(hardState),
    start === null ? null : packStart(start),
    after === null ? null : packLink(after),
  ];
}

function unpackMetadata([hardState, start, after]: PackedMetadata): WriteMetadata {
  return {
    hardState: hardState === null ? null : unpackHardState(hardState),
    start: start === null ? null : unpackStart(start),
    after: after === null ? null : unpackLink(after),
  };
}

function packHardState({ currentTerm, votedFor }: HardState): PackedHardState {
  return [currentTerm, votedFor];
}

function unpackHardState([currentTerm, votedFor]: PackedHardState): HardState {
  return { currentTerm, votedFor };
}

function packStart({ link, snapshot }: LogStart): PackedStart {
  return [packLink(link), snapshot];
}

function unpackStart([link, snapshot]: PackedStart): LogStart {
  return { link: unpackLink(link), snapshot };
}

function packLink({ index, term, time, chainHash }: ChainLink): PackedLink {
  return [index, term, time, chainHash];
}

function unpackLink([index, term, time, chainHash]: PackedLink): ChainLink {
  return { index, term, time, chainHash: Buffer.from(chainHash) };
}
