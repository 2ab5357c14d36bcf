/**
 * @module
 * Files that are whole or not there: what is written is synced, and so is the directory that names it.
 *
 * Every function here throws `StorageError` on an I/O error; whether the bytes are there is then unknown.
 *
 * Also copies parts of a data directory, and checks who can access a file.
 */

import { constants, existsSync, readlinkSync, type Stats } from "node:fs";
import { access, cp, type FileHandle, mkdir, open, readFile, realpath, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, resolve } from "node:path";
import { realTimers } from "../../base/async/real-timers.ts";
import { StorageError } from "../../base/errors/balsa-error.ts";
import { isError } from "../../base/errors/caught.ts";

/** Only the owner has access to what Balsa creates. The umask is left alone: it belongs to the embedding program. */
export const privateFileMode = 0o600;
export const privateDirectoryMode = 0o700;

/** Opens the file for the duration of `use`. A new file gets `privateFileMode`. */
export async function withFile<T>(path: string, flags: string, use: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await open(path, flags, privateFileMode);
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

/** The file's text; null if there is no such file. */
export async function readTextIfPresent(path: string): Promise<string | null> {
  try {
    return await readFile(path, "utf8");
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return null;
    throw new StorageError(`cannot read ${path}: ${errorCode(cause)}`, { cause });
  }
}

/**
 * Replaces the file atomically: a reader sees either the old or the new contents, even after a crash. Durable when it
 * resolves.
 */
export async function writeFileDurably(path: string, bytes: Uint8Array): Promise<void> {
  const temporary = `${path}.tmp`;
  await writeSyncedFile(temporary, bytes);
  await renameDurably(temporary, path);
}

/** Writes and syncs the file, but not its directory entry: follow with `renameDurably` or `syncDirectory`. */
export async function writeSyncedFile(path: string, bytes: Uint8Array): Promise<void> {
  await orStorageError(`cannot write ${path}`, () =>
    withFile(path, "w", async (file) => {
      await file.writeFile(bytes);
      await file.sync();
    }),
  );
}

/** Renames within one file system, and syncs both directories. Durable when it resolves. */
export async function renameDurably(from: string, to: string): Promise<void> {
  await orStorageError(`cannot rename ${from} to ${to}`, () => retryWhileBusy(() => rename(from, to)));
  await syncDirectory(dirname(to));
  if (resolve(dirname(from)) !== resolve(dirname(to))) await syncDirectory(dirname(from));
}

/** Creates the directory and its missing parents. Durable when it resolves. */
export async function makeDirectoryDurably(path: string): Promise<void> {
  const absolute = resolve(path);
  const first = await makeMissing(absolute).catch((cause: unknown) => {
    const reason = explainBrokenLink(cause) ?? errorCode(cause);
    throw new StorageError(`cannot make the directory ${absolute}: ${reason}`, { cause });
  });
  if (first === undefined) return;
  for (let made = absolute; made.length >= first.length; made = dirname(made)) await syncDirectory(dirname(made));
}

/** `mkdir` fails with `EEXIST` at a symbolic link without a target. Undefined for any other error. */
export function explainBrokenLink(cause: unknown): string | undefined {
  const path = isError(cause) && "path" in cause ? cause.path : undefined;
  if (typeof path !== "string" || errorCode(cause) !== "EEXIST" || existsSync(path)) return undefined;
  try {
    return `${path} is a link to ${readlinkSync(path)}, which is missing: mount its volume, or correct the link`;
  } catch {
    return undefined; // It is no link.
  }
}

/**
 * Returns the outermost directory that it created; undefined if all existed. Creates them one by one, because Node's
 * recursive `mkdir` loops forever where none can be created (below /proc).
 */
export async function makeMissing(path: string, mode: number = privateDirectoryMode): Promise<string | undefined> {
  try {
    return (await makeOneDirectory(path, mode)) ? path : undefined;
  } catch (cause) {
    if (errorCode(cause) !== "ENOENT" || dirname(path) === path) throw cause;
  }
  const first = await makeMissing(dirname(path), mode);
  const isMade = await makeOneDirectory(path, mode);
  return first ?? (isMade ? path : undefined);
}

/** Creates one directory. Returns false if it already exists: another process may have just created it. */
async function makeOneDirectory(path: string, mode: number): Promise<boolean> {
  try {
    await mkdir(path, mode);
    return true;
  } catch (cause) {
    const found = await stat(path).catch(() => undefined);
    if (found?.isDirectory() === true) return false;
    throw cause;
  }
}

/** Removes the file or directory recursively, if it exists. Durable when it resolves. */
export async function removeDurably(path: string): Promise<void> {
  await orStorageError(`cannot remove ${path}`, () => retryWhileBusy(() => rm(path, { recursive: true, force: true })));
  await syncDirectory(dirname(path));
}

/**
 * Makes a directory's entries durable, after files in it were created, renamed or removed. Does nothing on Windows,
 * where the sync fails with EPERM.
 */
export async function syncDirectory(path: string): Promise<void> {
  if (process.platform === "win32") return;
  await orStorageError(`cannot sync ${path}`, () => withFile(path, "r", (directory) => directory.sync()));
}

/** The errors for a directory that this process may not read, or whose file system does not sync directories. */
const unsyncableCodes: readonly string[] = ["EACCES", "EPERM", "EINVAL", "ENOTSUP", "EROFS", "ERR_ACCESS_DENIED"];

/**
 * Makes the path to a directory durable, up to its mount point. The directory or a parent may be new and unsynced even
 * if it already existed: an operator, a launcher, another node or a process that crashed may have created it.
 */
export async function syncParents(path: string): Promise<void> {
  const deviceOf = async (of: string): Promise<number | undefined> => (await stat(of).catch(() => undefined))?.dev;
  let child = await orStorageError(`cannot sync ${path}`, () => realpath(path));
  const device = await deviceOf(child);
  for (; dirname(child) !== child && (await deviceOf(dirname(child))) === device; child = dirname(child)) {
    await syncDirectory(dirname(child)).catch((error: unknown) => {
      if (!isError(error) || !unsyncableCodes.includes(errorCode(error.cause))) throw error;
    });
  }
}

/** False also if the path cannot be reached. */
export async function isAccessible(path: string): Promise<boolean> {
  return await access(path).then(
    () => true,
    () => false,
  );
}

/** The system's error code (`ENOSPC`, `EACCES`), or the error's text if it has none. */
export function errorCode(error: unknown): string {
  if (isError(error) && "code" in error && typeof error.code === "string") return error.code;
  return String(error);
}

const busyCodes: readonly string[] = ["EPERM", "EACCES", "EBUSY"];
const busyPausesMs: readonly number[] = [10, 30, 100, 300, 1_000];

/** On Windows, a rename or removal fails while another program, such as a virus scanner, has the file open. */
export async function retryWhileBusy(call: () => Promise<void>): Promise<void> {
  for (const pauseMs of process.platform === "win32" ? busyPausesMs : []) {
    try {
      return await call();
    } catch (cause) {
      if (!busyCodes.includes(errorCode(cause))) throw cause;
    }
    await realTimers.sleep(pauseMs);
  }
  await call();
}

/** Turns a failure of `call` into a StorageError whose message starts with `what`. */
export async function orStorageError<Result>(what: string, call: () => Promise<Result>): Promise<Result> {
  try {
    return await call();
  } catch (cause) {
    throw new StorageError(`${what}: ${errorCode(cause)}`, { cause });
  }
}

// Data directories, backups and exports hold all data in plain text, so access by other local users gets a warning.

/** Null if only the owner has access, and for pipes and devices. Windows has no such modes. */
export function openModeWarning(name: string, stats: Stats): string | null {
  const mode = stats.mode & 0o777;
  if ((mode & 0o077) === 0 || process.platform === "win32" || !(stats.isFile() || stats.isDirectory())) return null;
  return `other users can access ${name} (mode ${mode.toString(8)}): restrict it with chmod ${stats.isFile() ? 600 : 700}`;
}

/**
 * A part may be a volume of its own, whose `lost+found` only root can read. LevelDB's `LOCK` is empty, and cannot be read
 * on Windows while it is held.
 */
const uncopiedNames: readonly string[] = ["lost+found", "LOCK"];

/** Copies a file or directory, and follows links. Once `signal` is aborted, it skips all remaining files. */
export async function copyPart(from: string, to: string, signal?: AbortSignal): Promise<void> {
  const filter = (path: string): boolean => signal?.aborted !== true && !uncopiedNames.includes(basename(path));
  await cp(from, to, { recursive: true, dereference: true, mode: constants.COPYFILE_FICLONE, filter });
}
