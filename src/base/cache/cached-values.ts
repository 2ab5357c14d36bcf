/**
 * @module
 * A cache's memory: an LRU map, bounded by the bytes of its keys and values.
 *
 * lru-cache tracks order and sizes. Its `fetch` is not used, because there the first caller's signal cancels the load
 * for all waiters.
 */

import { LRUCache } from "lru-cache";

/**
 * Each entry has a few hundred bytes of uncounted overhead, so the cache allows one entry per this many bytes of its
 * limit.
 */
const bytesPerEntryMin = 128;
/** The number of entries allowed even under the smallest limit. */
const entriesMin = 1024;

export class LruValues<Entry extends object> {
  readonly #entries: LRUCache<string, Entry>;
  readonly #entriesMax: number;

  /** `onEvicted` is called for each entry that is evicted to free memory. */
  constructor(bytesMax: number, onEvicted: () => void) {
    this.#entriesMax = Math.max(entriesMin, Math.floor(bytesMax / bytesPerEntryMin));
    this.#entries = new LRUCache({
      maxSize: bytesMax,
      dispose: (_entry, _key, reason) => {
        if (reason === "evict") onEvicted();
      },
    });
  }

  /** The size of all keys and values. */
  get bytes(): number {
    return this.#entries.calculatedSize;
  }

  get entries(): number {
    return this.#entries.size;
  }

  /** Marks the entry as recently used. */
  get(key: string): Entry | undefined {
    return this.#entries.get(key);
  }

  /**
   * `bytes` is the size of key and value, at least 1. An entry above the limit is not cached, and removes the key's old
   * entry.
   */
  set(key: string, entry: Entry, bytes: number): void {
    this.#entries.set(key, entry, { size: bytes });
    if (this.#entries.size > this.#entriesMax) this.#entries.pop();
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }

  clear(): void {
    this.#entries.clear();
  }
}
