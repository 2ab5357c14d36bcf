/**
 * @module
 * Temporary data directories. Any that remain are removed when the process exits.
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
      // A thread may still be writing there. The OS cleans its temporary directory later.
    }
  }
}
