/**
 * @module
 * A segment of the log as bytes: a head, then one write after the other, then zeros.
 *
 *     head   "balsalog"  version u32  length of the body u32  checksum (16)  body in CBOR
 *     write  mark of the segment (8)  length of the body u32  crc-32 of the body u32
 *            crc-32 of these 16 bytes and the write's position u32  body
 *     body   length of the facts u32  facts in CBOR, or none  records, each behind its length u32
 *
 * Big-endian. The mark is random. So no value that a client stores can look like a write, and whatever begins with the
 * mark and verifies at its position was begun after all writes before it were synced.
 */

import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { decode, encodeBehind, encodePooled } from "../../../base/cbor/codec.ts";
import type { HardState, SnapshotMetadata } from "../../../raft/types.ts";
import { type ChainLink, checksum, checksumBytes } from "../record.ts";

const magic: Buffer = Buffer.from("balsalog", "latin1");
export const segmentVersion = 1;
const versionOffset = 8;
const lengthOffset = 12;
const checksumOffset = 16;
/** What is read of a head to know how long it is. */
export const headPrefixBytes: number = checksumOffset + checksumBytes;
/** No checksum covers a head's length before it is used. Only the members make a head large; a snapshot allows them 4 MiB. */
const headBodyBytesMax = 8 * 1024 * 1024;

const markBytes = 8;
export const writeHeadBytes = 20;
const bodyCrcOffset = 12;
const headCrcOffset = 16;
/** The length in front of facts and of each record. */
export const lengthBytes = 4;

/** Where the log starts, and the newest snapshot that this node has. */
export interface LogStart {
  /** The entry before the first one. */
  readonly link: ChainLink;
  /** Null when there has never been one. */
  readonly snapshot: SnapshotMetadata | null;
}

/** What a segment says before its first write. */
export interface SegmentHead {
  /** Begins each write of the segment. */
  readonly mark: Buffer;
  readonly hardState: HardState;
  readonly start: LogStart;
  /** The entry that the segment's first record follows. What the segments before say of later entries is void. */
  readonly after: ChainLink;
  /** Where the writes of the segment before end: what follows them there was torn. 0 for the first segment. */
  readonly previousEnd: number;
}

/** What a write changes beside the entries; null is what stays. */
export interface Facts {
  readonly hardState: HardState | null;
  readonly start: LogStart | null;
  /** The entry that the records of the write follow, when it is not the last one: later ones are replaced. */
  readonly after: ChainLink | null;
}

type PackedLink = readonly [index: number, term: number, time: number, chainHash: Uint8Array];
type PackedStart = readonly [link: PackedLink, snapshot: SnapshotMetadata | null];
type PackedHardState = readonly [currentTerm: number, votedFor: string | null];
type PackedFacts = readonly [PackedHardState | null, PackedStart | null, PackedLink | null];
type PackedHead = readonly [Uint8Array, PackedHardState, PackedStart, PackedLink, number];

export function newMark(): Buffer {
  const mark = randomBytes(markBytes);
  // Never like the zeros behind the last write.
  mark[0] = 0xba;
  return mark;
}

export function encodeSegmentHead({ mark, hardState, start, after, previousEnd }: SegmentHead): Buffer {
  const body: PackedHead = [mark, packHardState(hardState), packStart(start), packLink(after), previousEnd];
  const encoded = encodeBehind(headPrefixBytes, body);
  const head = Buffer.from(encoded.buffer);
  head.set(magic);
  head.writeUInt32BE(segmentVersion, versionOffset);
  head.writeUInt32BE(head.length - headPrefixBytes, lengthOffset);
  head.set(checksum(head), checksumOffset);
  return head;
}

/** How long the head is that begins with these bytes, or why it is none. */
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
  const whole = Buffer.from(bytes);
  whole.fill(0, checksumOffset, headPrefixBytes);
  if (!checksum(whole).equals(bytes.subarray(checksumOffset, headPrefixBytes))) return null;
  const [mark, hardState, start, after, previousEnd] = decode(whole.subarray(headPrefixBytes)) as PackedHead;
  return {
    mark: Buffer.from(mark),
    hardState: unpackHardState(hardState),
    start: unpackStart(start),
    after: unpackLink(after),
    previousEnd,
  };
}

/** One write, to stand at `position` of the segment with that mark; and where in it each record's length stands. */
export function sealWrite(
  mark: Buffer,
  position: number,
  facts: Facts | null,
  records: readonly Buffer[],
): { readonly bytes: Buffer; readonly offsets: readonly number[] } {
  const packed = facts === null ? null : encodePooled(packFacts(facts));
  const write = Buffer.allocUnsafe(writeBytesOf(packed?.length ?? 0, records));
  const offsets: number[] = [];
  let at = write.writeUInt32BE(packed?.length ?? 0, writeHeadBytes);
  if (packed !== null) {
    write.set(packed, at);
    at += packed.length;
  }
  for (const record of records) {
    offsets.push(at);
    at = write.writeUInt32BE(record.length, at);
    write.set(record, at);
    at += record.length;
  }
  write.set(mark);
  write.writeUInt32BE(write.length - writeHeadBytes, markBytes);
  write.writeUInt32BE(crc32(write.subarray(writeHeadBytes)), bodyCrcOffset);
  write.writeUInt32BE(headCrc(write, position), headCrcOffset);
  return { bytes: write, offsets };
}

function writeBytesOf(factsBytes: number, records: readonly Buffer[]): number {
  let bytes = writeHeadBytes + lengthBytes + factsBytes;
  for (const record of records) bytes += lengthBytes + record.length;
  return bytes;
}

/** The length of the write whose head stands at `position`; null when there is no such head. */
export function measureWrite(mark: Buffer, position: number, head: Buffer): number | null {
  if (head.length < writeHeadBytes || !head.subarray(0, markBytes).equals(mark)) return null;
  if (head.readUInt32BE(headCrcOffset) !== headCrc(head, position)) return null;
  return writeHeadBytes + head.readUInt32BE(markBytes);
}

export interface OpenedWrite {
  readonly facts: Facts | null;
  /** Views of the write, each with where its length stands in it. */
  readonly records: readonly { readonly offset: number; readonly record: Buffer }[];
}

/** What a write with a valid head says; null when its body does not verify. */
export function openWrite(write: Buffer): OpenedWrite | null {
  if (write.readUInt32BE(bodyCrcOffset) !== crc32(write.subarray(writeHeadBytes))) return null;
  const factsBytes = write.readUInt32BE(writeHeadBytes);
  let at = writeHeadBytes + lengthBytes + factsBytes;
  const packed = write.subarray(writeHeadBytes + lengthBytes, at);
  const records: { offset: number; record: Buffer }[] = [];
  while (at < write.length) {
    const end = at + lengthBytes + write.readUInt32BE(at);
    records.push({ offset: at, record: write.subarray(at + lengthBytes, end) });
    at = end;
  }
  return { facts: factsBytes === 0 ? null : unpackFacts(decode(packed) as PackedFacts), records };
}

function headCrc(write: Buffer, position: number): number {
  return crc32(write.subarray(0, headCrcOffset), position);
}

function packFacts({ hardState, start, after }: Facts): PackedFacts {
  return [
    hardState === null ? null : packHardState(hardState),
    start === null ? null : packStart(start),
    after === null ? null : packLink(after),
  ];
}

function unpackFacts([hardState, start, after]: PackedFacts): Facts {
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
