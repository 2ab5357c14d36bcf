/**
 * @module
 * Measures a directory whose files come and go.
 */

import { readdir, stat } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

/** A result is reused for this long, so that clients cannot keep the thread pool busy. */
const reuseMs = 1_000;

export class DirectorySize {
  readonly #path: string;
  #bytes: Promise<number> = Promise.resolve(0);
  #reusedUntilMs = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** The total size of the files directly in the directory. Never rejects: what cannot be read counts as empty. */
  bytes(): Promise<number> {
    if (performance.now() < this.#reusedUntilMs) return this.#bytes;
    this.#reusedUntilMs = Number.POSITIVE_INFINITY;
    this.#bytes = this.#measure().finally(() => {
      this.#reusedUntilMs = performance.now() + reuseMs;
    });
    return this.#bytes;
  }

  /** Avoids `fs/promises`: Node.js may abort the process if a thread is terminated within one of its calls. */
  async #measure(): Promise<number> {
    let bytes = 0;
    for (const name of await promisify(readdir)(this.#path).catch(() => []))
      bytes += (await promisify(stat)(join(this.#path, name)).catch(() => null))?.size ?? 0;
    return bytes;
  }
}
