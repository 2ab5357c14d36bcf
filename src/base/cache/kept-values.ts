/**
 * @module
 * What a cache keeps in memory: bounded in bytes of keys and values, the least recently used go first.
 *
 * lru-cache keeps order and sizes. Its own `fetch` is not used: there, the first caller's signal ends the load for all who
 * wait for it.
 */

import { LRUCache } from "lru-cache";

/** Each entry costs some hundred bytes that do not count as key or value: so many bytes of the bound allow one entry. */
const bytesPerEntryMin = 128;
/** So many entries are kept even under the smallest bound. */
const entriesFloor = 1024;

export class KeptValues<Kept extends object> {
  readonly #entries: LRUCache<string, Kept>;
  readonly #entriesMax: number;

  /** `onEvicted` is called for each entry that goes to make room. */
  constructor(bytesMax: number, onEvicted: () => void) {
    this.#entriesMax = Math.max(entriesFloor, Math.floor(bytesMax / bytesPerEntryMin));
    this.#entries = new LRUCache({
      maxSize: bytesMax,
      dispose: (_kept, _key, reason) => {
        if (reason === "evict") onEvicted();
      },
    });
  }

  /** Of keys and values. */
  get bytes(): number {
    return this.#entries.calculatedSize;
  }

  get entries(): number {
    return this.#entries.size;
  }

  /** Counts as a use. */
  get(key: string): Kept | undefined {
    return this.#entries.get(key);
  }

  /** `bytes`: of key and value together, from 1. What exceeds the bound is not kept, and what was there under the key goes. */
  set(key: string, kept: Kept, bytes: number): void {
    this.#entries.set(key, kept, { size: bytes });
    if (this.#entries.size > this.#entriesMax) this.#entries.pop();
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }

  clear(): void {
    this.#entries.clear();
  }
}
