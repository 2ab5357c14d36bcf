/**
 * @module
 * Resolves file names on the command line: a regular file, possibly behind links, or a stream that can be read once.
 */

import { closeSync, existsSync, lstatSync, openSync, readlinkSync, readSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join, sep } from "node:path";
import { isBucketUrl } from "../../auto/backups/s3/folder.ts";
import { isError } from "../../base/errors/caught.ts";
import { UsageError } from "./resolve.ts";

const descriptorPath = new RegExp(`^/(?:dev|proc/${process.pid})/fd/(\\d+)$`);
/** For a config file, a token or a certificate. */
const smallFileBytesMax = 4 * 1024 * 1024;
const retryMs = 10;

/**
 * The path at the end of all symbolic links, which need not exist. It stops at a file descriptor such as `/dev/fd/1`. Throws
 * the system's error for a loop, and for a link that the system forbids this user to follow.
 */
export function followLinks(path: string): string {
  statSync(path, { throwIfNoEntry: false });
  let found = path;
  while (descriptorAt(found) === undefined && lstatSync(found, { throwIfNoEntry: false })?.isSymbolicLink() === true) {
    const target = readlinkSync(found);
    // Not `join`: it would drop "link/.." without following the link.
    found = isAbsolute(target) ? target : `${dirname(found)}${sep}${target}`;
    if (statSync(dirname(found), { throwIfNoEntry: false }) !== undefined) found = inRealDirectory(found);
  }
  return found;
}

function inRealDirectory(path: string): string {
  return join(realpathSync.native(dirname(path)), basename(path));
}

function descriptorAt(path: string): number | undefined {
  if (!/^\d+$/.test(basename(path)) || statSync(dirname(path), { throwIfNoEntry: false }) === undefined)
    return undefined;
  const [, digits] = descriptorPath.exec(inRealDirectory(path)) ?? [];
  return digits === undefined ? undefined : Number(digits);
}

/** The file descriptor of this process that a name such as `/dev/stdout` refers to. */
export function parseDescriptorPath(path: string): number | undefined {
  try {
    return descriptorAt(followLinks(path));
  } catch {
    return undefined; // Opening the file reports what is wrong with the name.
  }
}

export function isStdin(path: string): boolean {
  return path === "-" || parseDescriptorPath(path) === 0;
}

/** Whether the name is stdin, another file descriptor or a pipe: it cannot be read twice, or by another process. */
export function isStream(path: string): boolean {
  if (path === "-" || parseDescriptorPath(path) !== undefined) return true;
  try {
    return statSync(path).isFIFO();
  } catch {
    return false; // As in `parseDescriptorPath`.
  }
}

/** Whether the name is `s3://…`. An earlier release may have saved a backup at such a local path, which then wins. */
export function isBucketFile(path: string): boolean {
  return isBucketUrl(path) && !existsSync(path);
}

let stdinUse: string | undefined;

/** Throws a UsageError on a second use of stdin, which would read nothing and treat that as the content. */
export function claimStdin(use: string): void {
  if (stdinUse !== undefined) throw new UsageError(`stdin cannot supply both ${stdinUse} and ${use}`);
  stdinUse = use;
}

const streamContents = new Map<string, Buffer>();

/** Reads the file of a setting. A stream is read once, and later calls return the same bytes. */
export function readSmallFile(path: string, use: string): Buffer {
  const cached = streamContents.get(path);
  if (cached !== undefined) return cached;
  // Stdin is not opened by its name: that fails if it is a socket, as under ssh or Node.js.
  const fromStdin = isStdin(path);
  if (fromStdin) claimStdin(use);
  const fd = fromStdin ? 0 : openSync(path, "r");
  try {
    const bytes = readToEnd(fd);
    if (isStream(path)) streamContents.set(path, bytes);
    return bytes;
  } finally {
    if (!fromStdin) closeSync(fd);
  }
}

function readToEnd(fd: number): Buffer {
  const buffer = Buffer.allocUnsafe(smallFileBytesMax + 1);
  for (let filled = 0; filled < buffer.byteLength;) {
    try {
      const bytes = readSync(fd, buffer, filled, buffer.byteLength - filled, null);
      if (bytes === 0) return Buffer.from(buffer.subarray(0, filled));
      filled += bytes;
    } catch (cause) {
      // A non-blocking stdin whose writer is slow.
      if (!isError(cause) || !("code" in cause) || cause.code !== "EAGAIN") throw cause;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryMs);
    }
  }
  throw new Error(`it is larger than ${smallFileBytesMax / 2 ** 20} MiB`);
}
