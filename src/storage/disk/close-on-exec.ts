/**
 * @module
 * Keeps child processes from inheriting LevelDB's descriptors, which it opens without `O_CLOEXEC`. Node.js has no
 * `fcntl`, so this calls that of the C library. On macOS, Node.js passes a child only the descriptors in `stdio`.
 *
 * Relies on an internal: the experimental `node:ffi`, whose warning goes through `process.emitWarning`, which is
 * replaced while it loads. Tested in `test/unit/storage/file-modes.test.ts`.
 */

import { readlinkSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { errorCode } from "./files.ts";

type Fcntl = (descriptor: number, command: number, argument: number) => number;

/** The part of `node:ffi` that is used here. */
interface Ffi {
  readonly DynamicLibrary: new (
    path: null,
  ) => { getFunction(name: "fcntl", signature: { arguments: string[]; return: string }): Fcntl };
}

/** `F_GETFD`, `F_SETFD` and `FD_CLOEXEC`. */
const [getFlags, setFlags, closeOnExecFlag] = [1, 2, 1];
const descriptorsPath = "/proc/self/fd";
const levelFile = /^(?:\d+\.(?:log|ldb)|MANIFEST-\d+|LOG|LOCK)(?: \(deleted\))?$/;

/** Loaded on the first use; null where it is unavailable. */
let fcntl: Fcntl | null | undefined;

/**
 * Marks the descriptors of the LevelDB in `directory`, a real path, and no others. Does nothing without `node:ffi`.
 * Never rejects: it resolves with false if the scan has failed, and should be repeated.
 */
export async function markCloseOnExec(directory: string): Promise<boolean> {
  if (fcntl === undefined) fcntl = loadFcntl();
  if (fcntl === null) return true;
  try {
    for (const descriptor of (await readdir(descriptorsPath)).map(Number)) {
      // Node.js marks all that it opens, so few links are read. A closed number is reused, so these calls do not yield.
      const isInherited = fcntl(descriptor, getFlags, 0) === 0;
      if (isInherited && isLevelFile(descriptor, directory)) fcntl(descriptor, setFlags, closeOnExecFlag);
    }
    return true;
  } catch {
    return false;
  }
}

function isLevelFile(descriptor: number, directory: string): boolean {
  try {
    const path = readlinkSync(`${descriptorsPath}/${descriptor}`);
    return dirname(path) === directory && levelFile.test(basename(path));
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return false; // Another thread has closed it.
    throw cause;
  }
}

function loadFcntl(): Fcntl | null {
  // `fcntl` is variadic, which the signature cannot express. On POWER, such a call needs another stack frame.
  if (process.platform !== "linux" || process.arch === "ppc64") return null;
  try {
    const library = new (loadFfi().DynamicLibrary)(null);
    return library.getFunction("fcntl", { arguments: ["int32", "int32", "int32"], return: "int32" });
  } catch {
    return null; // The runtime lacks the module, or a flag forbids it.
  }
}

/** Drops the warning that the module is experimental. No other code runs meanwhile, and each thread has its own `process`. */
function loadFfi(): Ffi {
  // oxlint-disable-next-line typescript/unbound-method -- It is only put back.
  const { emitWarning } = process;
  process.emitWarning = () => undefined;
  try {
    return process.getBuiltinModule("node:ffi") as Ffi;
  } finally {
    process.emitWarning = emitWarning;
  }
}
