/**
 * @module
 * A program's own destination for backups.
 */

import { expect } from "chai";
import type { BackupStore } from "../../../src/index.ts";

/** A store in memory that can be made unreachable. */
export class MemoryStore implements BackupStore {
  readonly location = "memory";
  readonly files: Map<string, Buffer> = new Map();
  isReachable = true;

  async *list(): AsyncIterable<string> {
    if (!this.isReachable) throw new Error("the store is down");
    yield* [...this.files.keys()];
  }

  async *read(name: string): AsyncIterable<Uint8Array> {
    yield this.files.get(name) ?? expect.fail(`${name} is missing`);
  }

  async write(name: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const parts = await Array.fromAsync(chunks);
    this.files.set(name, Buffer.concat(parts));
  }

  async delete(name: string): Promise<void> {
    this.files.delete(name);
  }
}
