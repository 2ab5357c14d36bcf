/**
 * @module
 * Reads the files below a directory as keys. Whatever cannot be read is an error, because a missing key may be deleted.
 * The calls are synchronous, because a round trip through the thread pool costs more than reading a small file.
 */

import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  type Stats,
} from "node:fs";
import { sep } from "node:path";
import { setImmediate as nextIteration } from "node:timers/promises";
import { quoteKey } from "../import/key-loader.ts";
import { type FileFormat, normalizationNote, problemOfName, rawAdvice, valueOfText } from "./file-format.ts";
import { FolderError } from "./folder-error.ts";
import { bytesMax, checkSize } from "./plan.ts";
import type { FolderEntry } from "./skip.ts";

const dot = 0x2e;
/** In case a link or a pipe has replaced the file since it was examined. */
const openFlags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
/** How long the reading keeps Ctrl-C and the progress text waiting. */
const blockingMsMax = 20;

export interface ReadDirectoryOptions extends FileFormat {
  readonly signal: AbortSignal;
  readonly onFile: (count: number) => void;
  /** Called for each file or directory whose name begins with a dot. */
  readonly onSkip: (path: string) => void;
  /** Called for each subdirectory that is empty, or has only `.git`. `prefix` is that of the keys below it. */
  readonly onEmpty?: (path: string, prefix: Buffer) => void;
}

/** Returns the keys in ascending order. Throws a FolderError, or the system's error. */
export async function readDirectory(directory: string, options: ReadDirectoryOptions): Promise<FolderEntry[]> {
  const { folder, isRaw, onFile } = options;
  const entries: FolderEntry[] = [];
  const paths = new Map<string, string>();
  let bytes = 0;
  let resumedAt = performance.now();
  for (const { path, name } of filesBelow(directory, "", options)) {
    if (performance.now() - resumedAt > blockingMsMax) {
      await nextIteration();
      resumedAt = performance.now();
    }
    const key = Buffer.concat([folder, Buffer.from(name)]);
    const other = paths.get(name);
    if (other !== undefined) {
      const both = `${JSON.stringify(other)} and ${JSON.stringify(path)}`;
      throw new FolderError(`${both} are two files for the key ${quoteKey(key)}: ${normalizationNote}`);
    }
    paths.set(name, path);
    const content = readFile(path);
    const value = isRaw ? content : valueOfText(content);
    if ("why" in value) throw fileError(path, `${value.why}. ${rawAdvice}`);
    entries.push({ key, value });
    bytes += key.length + value.length;
    checkSize(JSON.stringify(directory), entries.length, bytes);
    onFile(entries.length);
  }
  return entries.sort((one, other) => Buffer.compare(one.key, other.key));
}

function* filesBelow(
  directory: string,
  parentName: string,
  options: ReadDirectoryOptions,
): Generator<{ readonly path: string; readonly name: string }, void, void> {
  // Not `join`: it would drop "link/.." without following the link.
  const parent = directory.endsWith(sep) ? directory : `${directory}${sep}`;
  const parts = readdirSync(directory, { encoding: "buffer" });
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
    const stats = lstatSync(path);
    if (stats.isSymbolicLink()) throw fileError(path, problemOfLink(path, parent));
    if (stats.isDirectory()) yield* filesBelow(path, `${name}/`, options);
    else {
      checkFile(path, stats);
      yield { path, name };
    }
  }
}

function readFile(path: string): Buffer {
  const file = openSync(path, openFlags);
  try {
    checkFile(path, fstatSync(file));
    return readFileSync(file);
  } finally {
    closeSync(file);
  }
}

/** Kubernetes mounts each entry of a ConfigMap or Secret as a link into `..data`, which has the regular files. */
function problemOfLink(path: string, parent: string): string {
  const problem = "it is a symbolic link";
  if (!readlinkSync(path).startsWith(`..data${sep}`)) return problem;
  return `${problem}; for a mounted ConfigMap or Secret, apply ${JSON.stringify(`${parent}..data`)}`;
}

function checkFile(path: string, stats: Stats): void {
  if (!stats.isFile()) throw fileError(path, "it is a special file");
  if (stats.size > bytesMax) throw fileError(path, "it is larger than 64 MiB");
}

function fileError(path: string, problem: string): FolderError {
  return new FolderError(`${JSON.stringify(path)} cannot be a key: ${problem}`);
}
