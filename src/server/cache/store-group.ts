/**
 * @module
 * A group over the store. Each node reads its own replica, so keys have no owners.
 *
 * A cached value is exact at the revision at which it was read. If the store has advanced since, the key's record shows
 * whether the value is still current. So a stale value is never returned, neither after a write was acknowledged here
 * nor after a snapshot was installed, and no invalidation is needed.
 *
 * The first read of a key after each change of the store costs as much as `level=stale`.
 */

import { LruValues } from "../../base/cache/cached-values.ts";
import type { StateView } from "../../kv/state-view.ts";
import { checkedKey } from "../parse/fields.ts";
import type { CacheGroup, CacheRead, CacheResponse, GroupCounters, GroupCounts } from "./group.ts";
import { keyBytes } from "./key.ts";

export interface StoreGroupOptions {
  readonly bytesMax: number;
  readonly prefix: Uint8Array;
  readonly keyBytesMax: number;
}

interface CachedRecord {
  readonly value: Uint8Array;
  readonly modRevision: number;
  /** The latest revision at which the value is known to be current. */
  revision: number;
}

export class StoreGroup implements CacheGroup {
  readonly #options: StoreGroupOptions;
  readonly #view: () => StateView;
  readonly #counters: GroupCounters;
  readonly #cache: LruValues<CachedRecord>;

  constructor(options: StoreGroupOptions, view: () => StateView, counters: GroupCounters) {
    this.#options = options;
    this.#view = view;
    this.#counters = counters;
    this.#cache = new LruValues(options.bytesMax, () => counters.evictions++);
  }

  get counts(): GroupCounts {
    const { bytes, entries } = this.#cache;
    return { ...this.#counters, bytes, entries };
  }

  read({ key }: CacheRead): CacheResponse {
    const view = this.#view();
    const cached = this.#cache.get(key);
    if (cached !== undefined && cached.revision === view.revision()) return this.#hit(cached);
    const { prefix, keyBytesMax } = this.#options;
    const { revision, record } = view.read(checkedKey(Buffer.concat([prefix, keyBytes(key)]), keyBytesMax));
    if (cached !== undefined && record?.modRevision === cached.modRevision) {
      cached.revision = revision;
      return this.#hit(cached);
    }
    this.#counters.misses++;
    this.#counters.loads++;
    if (record === undefined) {
      this.#cache.delete(key);
      return { value: null, revision, freshMs: 0 };
    }
    const { modRevision } = record;
    // Copy the value: the store may return a view of a larger buffer.
    const value = new Uint8Array(record.value);
    this.#cache.set(key, { value, modRevision, revision }, key.length + value.length);
    return { value, revision, freshMs: 0 };
  }

  invalidate(key: string): void {
    this.#cache.delete(key);
  }

  invalidateAll(): void {
    this.#cache.clear();
  }

  #hit({ value, revision }: CachedRecord): CacheResponse {
    this.#counters.hits++;
    return { value, revision, freshMs: 0 };
  }
}
