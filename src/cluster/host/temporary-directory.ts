/**
 * @module
 * Temporary data directories. Any that remain are removed when the process exits.
 */

import { rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

const removeOptions = { recursive: true, force: true, maxRetries: 3 };
const directories = new Set<string>();

export async function temporaryDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "balsa-"));
  if (directories.size === 0) process.on("exit", removeAll);
  directories.add(path);
  return path;
}

export async function removeDirectory(path: string): Promise<void> {
  await rm(path, removeOptions);
  if (directories.delete(path) && directories.size === 0) process.off("exit", removeAll);
}

function removeAll(): void {
  for (const path of directories) {
    try {
      rmSync(path, removeOptions);
    } catch {
      // A thread may still be writing there. The OS cleans its temporary directory later.
    }
  }
}
