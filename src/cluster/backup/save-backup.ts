/**
 * @module
 * Writes a backup atomically to a file, or to a stream.
 */

import { randomBytes } from "node:crypto";
import { open, rm, stat } from "node:fs/promises";
import { StorageError } from "../../base/errors/balsa-error.ts";
import { copyBackup, readBackup, type VerifiedBackup } from "../../storage/backup/backup-file.ts";
import { orStorageError, privateFileMode, renameDurably } from "../../storage/disk/files.ts";

/** Each write is a round trip through the thread pool, which costs more than copying a small chunk. */
const writeBytesMin = 256 * 1024;

/** Matches the suffix of a backup's temporary file. */
export const unfinishedPattern: RegExp = /\.[0-9a-f]{8}\.unfinished$/;

export function unfinishedPathOf(path: string): string {
  return `${path}.${randomBytes(4).toString("hex")}.unfinished`;
}

/** Stdout or a pipe. The backup is verified as it passes, so a failure leaves a part of it there. */
export interface BackupSink {
  readonly write: (chunk: Uint8Array) => Promise<void>;
  /** Called after the last byte. */
  readonly sync: () => void;
}

/** A path, or a stream. */
export type BackupTarget = string | BackupSink;

type BackupRequest = () => Promise<AsyncIterable<Uint8Array>>;

/**
 * Throws a StorageError if the disk fails, and a BackupFormatError for invalid data. Propagates errors of `request`.
 */
export async function saveBackup(
  target: BackupTarget,
  request: BackupRequest,
  onBytes: (bytes: number) => void = () => undefined,
): Promise<VerifiedBackup> {
  if (typeof target === "string") return await saveToFile(target, request, onBytes);
  const chunks = await request();
  let bytes = 0;
  const saved = await copyBackup({ name: "the backup", read: () => chunks }, async (chunk) => {
    await target.write(chunk);
    bytes += chunk.byteLength;
    onBytes(bytes);
  });
  target.sync();
  return saved;
}

/**
 * Calls `request` once the file is open. The bytes are written to a temporary file next to `path`, synced, read back
 * and verified. Only then does the file replace `path`. Durable when it resolves.
 */
async function saveToFile(
  path: string,
  request: BackupRequest,
  onBytes: (bytes: number) => void,
): Promise<VerifiedBackup> {
  const found = await stat(path).catch(() => undefined);
  if (found?.isFile() === false) throw new StorageError(`cannot write ${path}: it is no file`);
  const temporary = unfinishedPathOf(path);
  const file = await orStorageError(`cannot write ${path}`, () => open(temporary, "wx", privateFileMode));
  try {
    try {
      let bytes = 0;
      for await (const chunk of inLargeChunks(await request())) {
        await orStorageError(`cannot write ${path}`, () => file.writeFile(chunk));
        bytes += chunk.byteLength;
        onBytes(bytes);
      }
      await orStorageError(`cannot write ${path}`, () => file.sync());
    } finally {
      await file.close();
    }
    const saved = await readBackup(temporary, () => undefined);
    await renameDurably(temporary, path);
    return saved;
  } catch (cause) {
    await rm(temporary, { force: true });
    throw cause;
  }
}

async function* inLargeChunks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void, void> {
  const pending: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    pending.push(chunk);
    bytes += chunk.byteLength;
    if (bytes < writeBytesMin) continue;
    yield Buffer.concat(pending.splice(0));
    bytes = 0;
  }
  if (bytes > 0) yield Buffer.concat(pending);
}
