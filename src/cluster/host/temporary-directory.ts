/**
 * @module
 * Directories of nodes that keep nothing. What is left of them when the process exits is removed then.
 */

import { rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

const removal = { recursive: true, force: true, maxRetries: 3 };
const present = new Set<string>();

export async function temporaryDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "balsa-"));
  if (present.size === 0) process.on("exit", removeAll);
  present.add(path);
  return path;
}

export async function removeDirectory(path: string): Promise<void> {
  await rm(path, removal);
  if (present.delete(path) && present.size === 0) process.off("exit", removeAll);
}

function removeAll(): void {
  for (const path of present) {
    try {
      rmSync(path, removal);
    } catch {
      // A thread that still writes there ends with the process, and the system cleans its temporary directory.
    }
  }
}
