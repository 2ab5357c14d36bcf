/**
 * @module
 * The main thread's handles on the state's LevelDB directories.
 *
 * Within a process, LevelDB handles are shared by path. The thread that opened one first must close it last, or the
 * remaining threads crash the process. So the main thread opens before any worker and closes after all of them.
 */

import type { Level } from "level";
import { explainOpenFailure } from "../../storage/directory/data-directory.ts";
import { stateDatabaseOptions } from "../../storage/state/generation.ts";
import { loadLevel } from "../package-files.ts";

export class MainLevelHandles {
  readonly #databases = new Map<string, Level<Uint8Array, Uint8Array>>();
  readonly #options: typeof stateDatabaseOptions;

  /** The smallest containers get smaller write buffers, which save 10 MiB at the cost of more merges. */
  constructor(containerBytes: number = Number.POSITIVE_INFINITY) {
    const writeBufferSize = stateDatabaseOptions.writeBufferSize / (containerBytes <= 256 * 1024 * 1024 ? 4 : 1);
    this.#options = { ...stateDatabaseOptions, writeBufferSize };
  }

  get paths(): readonly string[] {
    return [...this.#databases.keys()];
  }

  /** Throws a StartError if another process has the database open, and a StorageError for other failures. */
  async acquire(realPath: string): Promise<void> {
    if (this.#databases.has(realPath)) return;
    const Database = loadLevel();
    const database = new Database<Uint8Array, Uint8Array>(realPath, this.#options);
    this.#databases.set(realPath, database);
    try {
      await database.open();
    } catch (cause) {
      throw explainOpenFailure(realPath, cause);
    }
  }

  async release(realPath: string): Promise<void> {
    const database = this.#databases.get(realPath);
    this.#databases.delete(realPath);
    await database?.close();
  }

  async releaseAll(): Promise<void> {
    await Promise.all([...this.#databases.keys()].map((realPath) => this.release(realPath)));
  }
}

/**
 * Resolves when the writes that terminated threads left behind in this open database have ended. LevelDB orders its
 * writes, so this deletes a key that no row has. A failure is left for the node's start to find.
 */
export async function awaitEarlierWrites(realPath: string): Promise<void> {
  const database = new (loadLevel())<Uint8Array, Uint8Array>(realPath, stateDatabaseOptions);
  await database.del(new Uint8Array()).catch(() => undefined);
  await database.close();
}
