/**
 * @module
 * Backups and exports that go to or come from stdin, stdout, pipes and buckets.
 */

import { randomBytes } from "node:crypto";
import { accessSync, constants, createReadStream, fchmodSync, fstatSync, fsyncSync, statSync } from "node:fs";
import { type FileHandle, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { isatty } from "node:tty";
import { openDestination } from "../../auto/backups/destination.ts";
import { folderAt, formatS3Url, isFileName } from "../../auto/backups/s3/folder.ts";
import { StorageError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { BackupTarget } from "../../cluster/backup/save-backup.ts";
import { copyBackup } from "../../storage/backup/backup-file.ts";
import type { BackupInput, BackupStream } from "../../storage/backup/source.ts";
import { openModeWarning } from "../../storage/disk/files.ts";
import { claimStdin, followLinks, isBucketFile, isStdin, isStream, parseDescriptorPath } from "../args/file-name.ts";
import { asUsage, UsageError } from "../args/resolve.ts";
import { inThreadPool, untilStopped } from "../io/full-pipes.ts";
import { printNotice } from "../io/open-client.ts";
import { writeStdoutOrFail } from "../io/stdout.ts";

const chunkBytes = 64 * 1024;

export function isStdout(path: string): boolean {
  return path === "-" || parseDescriptorPath(path) === 1;
}

/**
 * With `balsa export > file`, the shell creates the file, usually readable by all. An empty file is made private before any
 * data is written. One that has content keeps its mode, and gets a warning.
 */
export function makePrivate(fd: number, name: string): void {
  const stats = fstatSync(fd);
  if (stats.isFile() && stats.size === 0) {
    try {
      fchmodSync(fd, stats.mode & 0o700);
    } catch {
      // The file belongs to another user, or its file system has no modes: the warning below reports that.
    }
  }
  printNotice(openModeWarning(name, fstatSync(fd)) ?? undefined);
}

/** Calls `save` with the path after resolving links, or with a stream for stdout, a pipe or a device. */
export async function withBackupTarget(path: string, save: (target: BackupTarget) => Promise<number>): Promise<number> {
  const saveTo = async (fd: number, write: (chunk: Uint8Array) => Promise<void>): Promise<number> => {
    requireExclusive(fd);
    makePrivate(fd, "the backup's file");
    const sync = (): void => (fstatSync(fd).isFile() ? fsyncSync(fd) : undefined);
    return await save({ write, sync });
  };
  if (isStdout(path)) return await saveTo(process.stdout.fd, writeStdoutOrFail);
  if (!isStream(path) && statSync(path, { throwIfNoEntry: false })?.isCharacterDevice() !== true)
    return await save(followLinks(path));
  const file = await open(path, constants.O_WRONLY | constants.O_APPEND);
  try {
    return await saveTo(file.fd, (chunk) => untilStopped(inThreadPool(file.writeFile(chunk))).catch(failedWrite(path)));
  } finally {
    await untilStopped(file.close());
  }
}

/** Throws a UsageError if the backup would be mixed with other bytes, which makes it impossible to restore. */
function requireExclusive(fd: number): void {
  if (isatty(fd)) throw new UsageError("a backup is not written to a terminal: redirect it, or name a file");
  const target = fstatSync(fd);
  const stderr = fstatSync(process.stderr.fd);
  // Some systems give all pipes the inode 0.
  if (!target.isCharacterDevice() && target.ino !== 0 && target.ino === stderr.ino && target.dev === stderr.dev)
    throw new UsageError("stderr goes to the same place as the backup, and would damage it: remove 2>&1");
  if (target.isFile() && target.size > 0)
    throw new UsageError("a backup cannot be appended to a file that has content: redirect with >, or name the file");
}

/** Returns an input that can be read once. */
export function backupInputOf(path: string): BackupInput {
  if (isBucketFile(path)) return bucketInputOf(path);
  if (!isStdin(path)) return isStream(path) ? { name: path, read: () => createReadStream(path) } : path;
  if (process.stdin.isTTY) throw new UsageError("a backup is not read from a terminal: redirect it, or name a file");
  claimStdin("the backup");
  return { name: "stdin", read: () => process.stdin };
}

function bucketInputOf(url: string): BackupStream {
  const { bucket, prefix } = asUsage(() => folderAt(url));
  const [, folder = "", file = ""] = /^(.*?)([^/]*)\/$/s.exec(prefix) ?? [];
  if (url.endsWith("/") || !isFileName(file))
    throw new UsageError('the URL has to be s3://bucket/prefix/FILE, with a name of letters, digits, ".", "_" and "-"');
  const store = openDestination(formatS3Url({ bucket, prefix: folder }));
  async function* read(): AsyncGenerator<Uint8Array, void, void> {
    try {
      // Ctrl-C ends the process, and each request has its own time limit.
      yield* store.read(file, new AbortController().signal);
    } catch (cause) {
      throw new StorageError(messageOf(cause), { cause });
    }
  }
  return { name: url, read };
}

/** Calls `use` with an input that can be read repeatedly. A stream or a file in a bucket is copied first. */
export async function withRereadableBackup<Result>(
  path: string,
  use: (input: BackupInput) => Promise<Result>,
): Promise<Result> {
  const input = backupInputOf(path);
  if (typeof input === "string") return await use(input);
  await using copy = await temporaryCopyOf(input);
  return await use(copy);
}

/** A backup that can be read repeatedly until it is disposed, even if its file is removed or renamed. */
export interface OpenBackup extends BackupStream, AsyncDisposable {}

export async function openBackup(path: string): Promise<OpenBackup> {
  const { size } = statSync(path);
  return openBackupOf(await open(path), path, size);
}

/** Verifies the stream, and copies it to a private file. That is unlinked at once, so no data remains however the process exits. */
export async function temporaryCopyOf(
  input: BackupStream,
  onBytes: (bytes: number) => void = () => undefined,
): Promise<OpenBackup> {
  const directory = writableDirectory(tmpdir());
  const temporary = join(directory, `balsa-${randomBytes(8).toString("hex")}`);
  const fail = failedWrite(`a copy of ${input.name} in ${directory} (TMPDIR selects another directory)`);
  const file = await open(temporary, "wx+", 0o600).catch(fail);
  try {
    await rm(temporary);
    let bytes = 0;
    await copyBackup(input, async (chunk) => {
      await file.writeFile(chunk).catch(fail);
      bytes += chunk.byteLength;
      onBytes(bytes);
    });
    return openBackupOf(file, input.name, bytes);
  } catch (cause) {
    await file.close();
    throw cause;
  }
}

/**
 * Returns `preferred`, unless it is not writable and the parent of BALSA_DATA is. In a container, that is the volume,
 * which may be the only writable place.
 */
export function writableDirectory(preferred: string): string {
  const data = process.env["BALSA_DATA"]?.trim() ?? "";
  const candidates = data === "" ? [] : [preferred, dirname(resolve(data))];
  return candidates.find(isWritable) ?? preferred;
}

export function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function openBackupOf(file: FileHandle, name: string, size: number): OpenBackup {
  return { name, size, read: () => chunksOf(file), [Symbol.asyncDispose]: () => file.close() };
}

async function* chunksOf(file: FileHandle): AsyncGenerator<Uint8Array, void, void> {
  for (let position = 0; ;) {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(chunkBytes), 0, chunkBytes, position);
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

function failedWrite(name: string): (cause: unknown) => never {
  return (cause) => {
    throw new StorageError(`cannot write ${name}: ${messageOf(cause)}`, { cause });
  };
}
