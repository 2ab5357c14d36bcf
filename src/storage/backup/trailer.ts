/**
 * @module
 * The optional trailer of a backup: zeros up to a multiple of 512 bytes, then the SHA-256 of all bytes before it.
 * `etcdctl snapshot save` accepts only a file that ends this way.
 */

import { createHash } from "node:crypto";
import type { BackupBytes } from "./source.ts";

const sectorBytes = 512;
const digestBytes = 32;

function paddingAfter(bytes: number): Buffer {
  return Buffer.alloc((sectorBytes - (bytes % sectorBytes)) % sectorBytes);
}

/** Yields the chunks, the padding if any is needed, and the digest as a chunk of its own. */
export async function* withTrailer(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, void> {
  const hash = createHash("sha256");
  let bytes = 0;
  for await (const chunk of chunks) {
    hash.update(chunk);
    bytes += chunk.byteLength;
    yield chunk;
  }
  const padding = paddingAfter(bytes);
  if (padding.byteLength > 0) yield padding;
  yield hash.update(padding).digest();
}

/** Call it after the last block. Throws `BackupFormatError` unless nothing follows, or exactly a valid trailer. */
export async function readTrailer(source: BackupBytes): Promise<void> {
  const end = source.offset;
  const padding = paddingAfter(end);
  const trailerBytes = padding.byteLength + digestBytes;
  const rest = await source.peek(trailerBytes + 1);
  if (rest.byteLength === 0) return;
  if (rest.byteLength !== trailerBytes || !rest.subarray(0, padding.byteLength).equals(padding))
    throw source.formatError(`is damaged: bytes follow its end at byte ${end}`);
  await source.take(padding.byteLength);
  const digest = source.digest();
  if (!digest.equals(await source.take(digestBytes)))
    throw source.formatError(`is damaged: the checksum in its last ${digestBytes} bytes does not match the file`);
}
