/**
 * @module
 * Runs the jobs of job.ts in a thread pool or, for small inputs and tests, inline. Deflating needs neither: zlib is asynchronous.
 */

import { fileURLToPath } from "node:url";
import type { Piscina } from "piscina";
import { inspectTable } from "../state/verify/table-file.ts";
import type { BlockHead } from "./format.ts";
import { type DeflatedBlock, deflateBlock, type Inspection, inflateBlock, inspectSnapshot } from "./job.ts";

export interface SnapshotJobs {
  /** `rows` must not change before it resolves. */
  deflateBlock(rows: Uint8Array): Promise<DeflatedBlock>;
  inflateBlock(head: BlockHead, deflated: Uint8Array): Promise<Uint8Array>;
  inspectSnapshot(path: string): Promise<Inspection>;
  /** Describes the damage in a LevelDB table; null if it is intact. */
  inspectTable(path: string): Promise<string | null>;
  close(): Promise<void>;
}

/** How many blocks may be deflated at a time. More would be no faster, because reading their rows takes longer. */
export const blocksInFlightMax = 2;

/** Starts its threads with the first job other than deflating, and stops them a few seconds after the last. */
export class PoolJobs implements SnapshotJobs {
  readonly #entry: string;
  #pool: Piscina | null = null;

  /** `entry` is the URL of the threads' entry file. */
  constructor(entry: string) {
    this.#entry = fileURLToPath(entry);
  }

  readonly deflateBlock: SnapshotJobs["deflateBlock"] = deflateBlock;

  inflateBlock(head: BlockHead, deflated: Uint8Array): Promise<Uint8Array> {
    return this.#getPool().run({ head, deflated }, { name: "inflateBlock" });
  }

  inspectSnapshot(path: string): Promise<Inspection> {
    return this.#getPool().run(path, { name: "inspectSnapshot" });
  }

  inspectTable(path: string): Promise<string | null> {
    return this.#getPool().run(path, { name: "inspectTable" });
  }

  /** Rejects the jobs that are still running. */
  async close(): Promise<void> {
    await this.#pool?.destroy();
    this.#pool = null;
  }

  #getPool(): Piscina {
    if (this.#pool !== null) return this.#pool;
    // Loaded with the first job, as the threads are: a new node runs none.
    const load = process.getBuiltinModule("node:module").createRequire(this.#entry);
    const { Piscina: Pool } = load("piscina") as { readonly Piscina: typeof Piscina };
    this.#pool = new Pool({
      filename: this.#entry,
      minThreads: 0,
      maxThreads: 2,
      idleTimeout: 5_000,
      // Jobs work on buffers, which are outside the heap.
      resourceLimits: { maxYoungGenerationSizeMb: 3 },
      // No `maxQueue`: startup submits all tables of the state at once. Only paths queue up, since blocks come one by
      // one.
      recordTiming: false,
      atomics: "disabled",
    });
    return this.#pool;
  }
}

/** Runs each job except deflating synchronously, on the calling thread. */
export const inlineJobs: SnapshotJobs = {
  deflateBlock,
  inflateBlock: async (head, deflated) => inflateBlock({ head, deflated }),
  inspectSnapshot: async (path) => inspectSnapshot(path),
  inspectTable: async (path) => inspectTable(path),
  close: async () => undefined,
};
