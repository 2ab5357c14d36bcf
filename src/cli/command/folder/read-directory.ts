/**
 * @module
 * Reads the files below a directory as keys. Whatever cannot be read is an error, because a missing key may be deleted.
 */

import { constants, type Stats } from "node:fs";
import { lstat, open, readdir, readlink } from "node:fs/promises";
import { sep } from "node:path";
import { quoteKey } from "../import/key-loader.ts";
import { type FileFormat, normalizationNote, problemOfName, rawAdvice, valueOfText } from "./file-format.ts";
import { FolderError } from "./folder-error.ts";
import { bytesMax, checkSize } from "./plan.ts";
import type { Entry } from "./skip.ts";

const dot = 0x2e;
/** In case a link or a pipe has replaced the file since it was examined. */
const openFlags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

export interface ReadOptions extends FileFormat {
  readonly signal: AbortSignal;
  readonly onFile: (count: number) => void;
  /** Called for each file or directory whose name begins with a dot. */
  readonly onSkip: (path: string) => void;
  /** Called for each subdirectory that is empty, or has only `.git`. `prefix` is that of the keys below it. */
  readonly onEmpty?: (path: string, prefix: Buffer) => void;
}

/** Returns the keys in ascending order. Throws a FolderError, or the system's error. */
export async function readDirectory(directory: string, options: ReadOptions): Promise<Entry[]> {
  const { folder, isRaw, onFile } = options;
  const entries: Entry[] = [];
  const paths = new Map<string, string>();
  let bytes = 0;
  for await (const { path, name } of filesBelow(directory, "", options)) {
    const key = Buffer.concat([folder, Buffer.from(name)]);
    const other = paths.get(name);
    if (other !== undefined) {
      const both = `${JSON.stringify(other)} and ${JSON.stringify(path)}`;
      throw new FolderError(`${both} are two files for the key ${quoteKey(key)}: ${normalizationNote}`);
    }
    paths.set(name, path);
    const content = await readFile(path);
    const value = isRaw ? content : valueOfText(content);
    if ("why" in value) throw fileError(path, `${value.why}. ${rawAdvice}`);
    entries.push({ key, value });
    bytes += key.length + value.length;
    checkSize(JSON.stringify(directory), entries.length, bytes);
    onFile(entries.length);
  }
  return entries.sort((one, other) => Buffer.compare(one.key, other.key));
}

async function* filesBelow(
  directory: string,
  parentName: string,
  options: ReadOptions,
): AsyncGenerator<{ readonly path: string; readonly name: string }, void, void> {
  // Not `join`: it would drop "link/.." without following the link.
  const parent = directory.endsWith(sep) ? directory : `${directory}${sep}`;
  const parts = await readdir(directory, { encoding: "buffer" });
  if (parentName !== "" && parts.every((part) => part.toString() === ".git"))
    options.onEmpty?.(directory, Buffer.concat([options.folder, Buffer.from(parentName)]));
  for (const part of parts) {
    options.signal.throwIfAborted();
    const path = `${parent}${part.toString()}`;
    if (part[0] === dot) {
      options.onSkip(path);
      continue;
    }
    const problem = problemOfName(part);
    if (problem !== undefined) throw fileError(path, problem);
    const name = parentName + part.toString().normalize();
    const stats = await lstat(path);
    if (stats.isSymbolicLink()) throw fileError(path, await problemOfLink(path, parent));
    if (stats.isDirectory()) yield* filesBelow(path, `${name}/`, options);
    else {
      checkFile(path, stats);
      yield { path, name };
    }
  }
}

async function readFile(path: string): Promise<Buffer> {
  const file = await open(path, openFlags);
  try {
    checkFile(path, await file.stat());
    return await file.readFile();
  } finally {
    await file.close();
  }
}

/** Kubernetes mounts each entry of a ConfigMap or Secret as a link into `..data`, which has the regular files. */
async function problemOfLink(path: string, parent: string): Promise<string> {
  const problem = "it is a symbolic link";
  if (!(await readlink(path)).startsWith(`..data${sep}`)) return problem;
  return `${problem}; for a mounted ConfigMap or Secret, apply ${JSON.stringify(`${parent}..data`)}`;
}

function checkFile(path: string, stats: Stats): void {
  if (!stats.isFile()) throw fileError(path, "it is a special file");
  if (stats.size > bytesMax) throw fileError(path, "it is larger than 64 MiB");
}

function fileError(path: string, problem: string): FolderError {
  return new FolderError(`${JSON.stringify(path)} cannot be a key: ${problem}`);
}
