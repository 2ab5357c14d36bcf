/**
 * @module
 * The disk usage of a directory, even while a database moves files in it.
 */

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";

/** The total size of all files. Scans again when a listed file is gone, since its data has moved to another. */
export async function bytesIn(directory: string): Promise<number> {
  for (;;) {
    const names = await readdir(directory);
    try {
      const sizes = await Promise.all(names.map(async (name) => (await stat(join(directory, name))).size));
      return sizes.reduce((sum, size) => sum + size, 0);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
}
