/**
 * @module
 * Temporary data directories. Any that remain are removed when the process exits.
 */

import { rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runInThisContext } from "node:vm";
import { unwritableError } from "../../storage/directory/unwritable.ts";
import { errorCode } from "../../storage/disk/files.ts";
import { isTestRunner } from "./process.ts";

const removeOptions = { recursive: true, force: true, maxRetries: 3 };
/** Each with a function that tells whether the directory has to stay. */
const directories = new Map<string, () => boolean>();

/** Throws a StartError if none can be created. */
export async function temporaryDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "balsa-")).catch((cause: unknown) => {
    const problem = `no temporary data directory can be created in ${tmpdir()}: ${errorCode(cause)}`;
    throw unwritableError(problem, cause, "data, BALSA_DATA for auto, or TMPDIR");
  });
  if (directories.size === 0) realProcess().on("exit", removeAll);
  directories.set(path, () => false);
  return path;
}

/** The directory is not removed while `isNeeded` gives true. Other directories than temporary ones are ignored. */
export function keepDirectoryIf(path: string, isNeeded: () => boolean): void {
  if (directories.has(path)) directories.set(path, isNeeded);
}

export async function removeDirectory(path: string): Promise<void> {
  if (directories.get(path)?.() !== true) await rm(path, removeOptions);
  if (directories.delete(path) && directories.size === 0) realProcess().off("exit", removeAll);
}

/** Jest gives each test file a copy of `process`, which emits no event. */
function realProcess(): NodeJS.Process {
  return isTestRunner() ? (runInThisContext("process") as NodeJS.Process) : process;
}

function removeAll(): void {
  for (const [path, isNeeded] of directories) {
    try {
      if (!isNeeded()) rmSync(path, removeOptions);
    } catch {
      // A thread may still be writing there. The OS cleans its temporary directory later.
    }
  }
}
