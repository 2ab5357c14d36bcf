/**
 * @module
 * Writes files into an empty or new directory.
 */

import { mkdir, open, readdir, rmdir, unlink } from "node:fs/promises";
import { resolve, sep } from "node:path";
import { codeOf } from "../../base/errors/caught.ts";
import { makeMissing } from "../../storage/disk/files.ts";
import type { FileContent } from "./file-format.ts";
import { FolderError, notify, rejectKeys } from "./folder-error.ts";

/** Node.js lifts the limit of Windows. */
const pathBytesMax = process.platform === "win32" ? 32_000 : process.platform === "linux" ? 4_095 : 1_023;

export interface WriteDirectoryOptions {
  readonly signal: AbortSignal;
  readonly onFile?: (count: number) => void;
  /** The mode of the files, before the umask. Default: for their owner only. */
  readonly mode?: number;
}

/** A directory gets `x` with each `r`. */
export function directoryModeOf(fileMode: number): number {
  return fileMode | ((fileMode & 0o444) >> 2);
}

/** Throws a FolderError, or the system's error. */
export async function requireEmpty(directory: string): Promise<void> {
  try {
    if ((await readdir(directory)).length === 0) return;
  } catch (cause) {
    if (codeOf(cause) === "ENOENT") return;
    throw cause;
  }
  throw new FolderError(`${JSON.stringify(directory)} is not empty: export needs an empty or new directory`);
}

/** After a failure it removes what it has put into the directory, since `apply --delete` would take a part for all. */
export async function writeDirectory(
  directory: string,
  files: readonly FileContent[],
  { signal, onFile, mode = 0o600 }: WriteDirectoryOptions,
): Promise<void> {
  const pathOf = (name: string): string => `${directory}${sep}${name}`;
  const tooLong = files.filter(({ name }) => Buffer.byteLength(resolve(pathOf(name))) > pathBytesMax);
  rejectKeys(
    tooLong.map(({ name }) => `the path of ${JSON.stringify(name)} would be longer than ${pathBytesMax} bytes`),
  );
  await makeMissing(directory, directoryModeOf(mode));
  await requireEmpty(directory);
  /** The function that removes each name that was created. */
  const created = new Map<string, (path: string) => Promise<void>>();
  try {
    for (const [at, { name, bytes }] of files.entries()) {
      signal.throwIfAborted();
      for (const { index } of name.matchAll(/\//g)) {
        const parent = name.slice(0, index);
        if (created.has(parent)) continue;
        await mkdir(pathOf(parent), { mode: directoryModeOf(mode) });
        created.set(parent, rmdir);
      }
      const file = await open(pathOf(name), "wx", mode);
      created.set(name, unlink);
      try {
        await file.writeFile(bytes);
      } finally {
        await file.close();
      }
      onFile?.(at + 1);
    }
  } catch (cause) {
    let isEmpty = true;
    for (const [name, remove] of [...created].reverse()) await remove(pathOf(name)).catch(() => (isEmpty = false));
    if (!isEmpty) notify(`${JSON.stringify(directory)} holds an incomplete export: remove it`);
    throw cause;
  }
}
