/**
 * @module
 * The jobs that jobs.ts runs: compress, checksum and inspect snapshots. They are stateless, and take and return plain
 * data.
 */

import { createHash } from "node:crypto";
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { promisify } from "node:util";
import { deflateRaw, inflateRawSync } from "node:zlib";
import {
  type BlockHead,
  blockDigestBytes,
  decodeBlockHead,
  decodeHeader,
  encodeTotals,
  fixedHeadBytes,
  readHeaderLength,
  SnapshotFormatError,
  type SnapshotHeader,
  snapshotBlockHeadBytes,
  trailerRestBytes,
} from "./format.ts";

const deflateAsync = promisify(deflateRaw);
/** The size of zlib's output buffers. */
const deflatedChunkBytes = 128 * 1024;
/** Room for the headers within a block that is stored without compression. */
const storedExtraBytes = 4096;
/** Blocks are verified through one buffer of this size, so that they leave no garbage. */
const inspectedPartBytes = 256 * 1024;
const samples = 4;
const sampleBytes = 16 * 1024;
/** A block whose samples all shrink by less is not compressed. */
const savedShareMin = 1 / 32;

export interface DeflatedBlock {
  readonly deflated: Uint8Array;
  readonly digest: Uint8Array;
}

/** Exactly one is set: the header of a valid file, or the reason why the file is invalid. */
export interface Inspection {
  readonly header: SnapshotHeader | null;
  readonly reason: string | null;
}

/**
 * Deflates packed rows in Node's thread pool. A worker thread would retain dozens of blocks until its next garbage
 * collection.
 *
 * Level 1: on base64 text and JSON, level 6 saved half a percent more for 10 to 30 % more time.
 */
export async function deflateBlock(rows: Uint8Array): Promise<DeflatedBlock> {
  const level = (await isCompressible(rows)) ? 1 : 0;
  // A stored block is about as large as its rows, and each output buffer costs a round trip to the pool.
  const chunkSize = level === 0 ? rows.length + storedExtraBytes : deflatedChunkBytes;
  const deflated = await deflateAsync(rows, { level, chunkSize });
  return { deflated, digest: digestOf(deflated) };
}

/**
 * Judges by evenly spaced samples. zlib is slowest on what it cannot shrink, such as images and encrypted values. Level 0
 * only copies those.
 */
async function isCompressible(rows: Uint8Array): Promise<boolean> {
  if (rows.length < 4 * samples * sampleBytes) return true;
  // Each is deflated alone: together, they could match over distances that zlib's window does not span.
  for (let at = 0; at < samples; at++) {
    const from = Math.floor(((at + 0.5) * rows.length) / samples - sampleBytes / 2);
    const sample = rows.subarray(from, from + sampleBytes);
    const deflated = await deflateAsync(sample, { level: 1, chunkSize: sampleBytes + storedExtraBytes });
    if (deflated.length < sampleBytes * (1 - savedShareMin)) return true;
  }
  return false;
}

/** Verifies the block and returns its packed rows. Throws `SnapshotFormatError`. */
export function inflateBlock({ head, deflated }: { head: BlockHead; deflated: Uint8Array }): Uint8Array {
  if (!isSame(digestOf(deflated), head.digest)) throw new SnapshotFormatError("the checksum of a block is wrong");
  const rows = inflateRawSync(deflated, { maxOutputLength: Math.max(1, head.inflatedBytes) });
  if (rows.length !== head.inflatedBytes) throw new SnapshotFormatError("a block has another length");
  return new Uint8Array(rows);
}

/** Verifies the file from its first byte to its last, without inflating it. Throws when it cannot be read. */
export function inspectSnapshot(path: string): Inspection {
  if (!existsSync(path)) return { header: null, reason: "it is missing" };
  const file = openSync(path, "r");
  try {
    return { header: inspect(file), reason: null };
  } catch (error) {
    if (error instanceof SnapshotFormatError) return { header: null, reason: error.message };
    throw error;
  } finally {
    closeSync(file);
  }
}

function inspect(file: number): SnapshotHeader {
  const fileHash = createHash("sha256");
  let offset = 0;
  const fill = (target: Uint8Array): Uint8Array => {
    for (let filled = 0; filled < target.length;) {
      const read = readSync(file, target, filled, target.length - filled, offset + filled);
      if (read === 0) throw new SnapshotFormatError("it is cut off");
      filled += read;
    }
    offset += target.length;
    return target;
  };
  const take = (bytes: number): Uint8Array => fill(new Uint8Array(bytes));
  const part = new Uint8Array(inspectedPartBytes);
  const takeDigest = (bytes: number): Uint8Array => {
    const hash = createHash("sha256");
    for (let rest = bytes; rest > 0; rest -= part.length) hash.update(fill(part.subarray(0, rest)));
    return hash.digest().subarray(0, blockDigestBytes);
  };

  const fixedHead = take(fixedHeadBytes);
  const header = take(readHeaderLength(fixedHead));
  fileHash.update(fixedHead).update(header);
  let blocks = 0;
  let rows = 0;
  for (;;) {
    const length = take(4);
    if (length.every((byte) => byte === 0)) break;
    const headBytes = new Uint8Array(snapshotBlockHeadBytes);
    headBytes.set(length);
    headBytes.set(take(snapshotBlockHeadBytes - 4), 4);
    const head = decodeBlockHead(headBytes);
    if (!isSame(takeDigest(head.deflatedBytes), head.digest))
      throw new SnapshotFormatError(`the checksum of block ${blocks + 1} is wrong`);
    fileHash.update(headBytes);
    blocks++;
    rows += head.rows;
  }
  const rest = take(trailerRestBytes);
  const totals = encodeTotals({ blocks, rows });
  const digest = fileHash.update(totals).digest();
  if (!isSame(totals.subarray(4), rest.subarray(0, 12)) || !isSame(digest, rest.subarray(12)))
    throw new SnapshotFormatError("the checksum of the file is wrong");
  if (readSync(file, new Uint8Array(1), 0, 1, offset) !== 0) throw new SnapshotFormatError("bytes follow its end");
  return decodeHeader(header);
}

function digestOf(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(createHash("sha256").update(bytes).digest().subarray(0, blockDigestBytes));
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, at) => other[at] === byte);
}
