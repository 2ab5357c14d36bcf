/**
 * @module
 * A read-through cache, with one load per key at a time.
 */

import { type Clock, systemClock } from "../async/clock.ts";
import { LruValues } from "./cached-values.ts";
import { Loads, withTimeout } from "./loads.ts";

export interface CacheBounds {
  /** The limit for keys and values. A larger value is returned but not cached. */
  readonly bytesMax: number;
  /** How long a value is fresh; if infinite, until it is invalidated. */
  readonly ttlMs: number;
  /** How long an expired value may still be served while it is reloaded. */
  readonly staleMs: number;
  /** How long the absence of a key is cached, at most `ttlMs`. */
  readonly missingMs: number;
}

/** The result of a load. */
export interface Loaded<Value> {
  /** Null if the key does not exist. */
  readonly value: Value | null;
  /** The size of the value. */
  readonly bytes: number;
  /** How long it may be cached, if less than the cache's TTL; 0: not at all. */
  readonly keepMs?: number;
  /** How long it may be served after that, if less than the cache allows. Default: 0 with a `keepMs`, else no limit. */
  readonly staleMs?: number;
  /** Whether only the caller that started the load may use it. */
  readonly isSingleUse?: boolean;
}

export type Load<Value> = () => Promise<Loaded<Value>>;

/** A value in memory. */
export interface CacheEntry<Value> {
  readonly value: Value | null;
  /** The time, on the cache's clock, from which it must be reloaded. */
  readonly freshUntilMs: number;
  /** The time from which it is no longer served. */
  readonly usableUntilMs: number;
}

/** Counters that the caller owns, so that they can carry over to another cache. */
export interface CacheCounters {
  /** Entries evicted to free memory. */
  evictions: number;
  /** Callers that waited for another caller's load. */
  deduplicatedLoads: number;
}

export interface CacheDependencies {
  readonly counters: CacheCounters;
  /** Default: the system's. */
  readonly clock?: Clock;
}

/** The result of another caller's load, or that of `loadAlone` if it may not be shared (RFC 9111, section 4). */
export async function joinLoad<Value>(
  inFlight: Promise<Loaded<Value>>,
  loadAlone: Load<Value>,
): Promise<Loaded<Value>> {
  const loaded = await inFlight;
  return loaded.isSingleUse === true ? await loadAlone() : loaded;
}

export class ReadThrough<Value> {
  readonly #bounds: CacheBounds;
  readonly #clock: Clock;
  readonly #counters: CacheCounters;
  readonly #entries: LruValues<CacheEntry<Value>>;
  readonly #loads = new Loads<Loaded<Value>>();

  constructor(bounds: CacheBounds, { counters, clock = systemClock }: CacheDependencies) {
    this.#bounds = bounds;
    this.#clock = clock;
    this.#counters = counters;
    this.#entries = new LruValues(bounds.bytesMax, () => counters.evictions++);
  }

  /** The size of the cached keys and values. */
  get bytes(): number {
    return this.#entries.bytes;
  }

  get entries(): number {
    return this.#entries.entries;
  }

  /** The cached entry if it may be served; undefined if the key must be loaded. */
  peek(key: string): CacheEntry<Value> | undefined {
    const entry = this.#entries.get(key);
    return entry !== undefined && this.#clock.monotonic() < entry.usableUntilMs ? entry : undefined;
  }

  /** Whether the entry is stale but still usable, and no reload is in flight. */
  needsRefresh(key: string, { freshUntilMs, usableUntilMs }: CacheEntry<Value>): boolean {
    // Most entries have no stale period, which saves reading the clock.
    return freshUntilMs < usableUntilMs && this.#clock.monotonic() >= freshUntilMs && !this.#loads.has(key);
  }

  /**
   * Reloads the key in the background while the cached value is served. A failure is ignored: the next caller retries.
   */
  refresh(key: string, load: Load<Value>): void {
    void this.#startLoad(key, load);
  }

  /**
   * Loads the key, or waits for the load in flight; if that result is for a single use, calls `loadAlone`. Rejects as the
   * load does, or with TIMEOUT after `waitMs`.
   */
  async load(
    key: string,
    load: Load<Value>,
    waitMs: number = Number.POSITIVE_INFINITY,
    loadAlone: Load<Value> = load,
  ): Promise<Loaded<Value>> {
    const inFlight = this.#loads.get(key);
    if (inFlight !== undefined) this.#counters.deduplicatedLoads++;
    const loading = inFlight === undefined ? this.#startLoad(key, load) : joinLoad(inFlight, loadAlone);
    return await withTimeout(loading, waitMs, this.#clock);
  }

  /** Invalidates the key's entry and its load in flight. */
  invalidate(key: string): void {
    this.#entries.delete(key);
    this.#loads.detach(key);
  }

  invalidateAll(): void {
    this.#entries.clear();
    this.#loads.detachAll();
  }

  /** Caches a loaded value, which may come from another node. */
  set(key: string, loaded: Loaded<Value>): void {
    const { value, bytes, keepMs = Number.POSITIVE_INFINITY } = loaded;
    const { ttlMs, staleMs, missingMs } = this.#bounds;
    const freshMs = Math.min(value === null ? missingMs : ttlMs, ttlMs, keepMs);
    if (freshMs <= 0) return this.#entries.delete(key);
    const freshUntilMs = this.#clock.monotonic() + freshMs;
    // A value with `keepMs` has another owner, which decides when it is stale.
    const staleMsMax = loaded.staleMs ?? (keepMs === Number.POSITIVE_INFINITY ? staleMs : 0);
    const usableUntilMs = value === null ? freshUntilMs : freshUntilMs + Math.min(staleMs, staleMsMax);
    this.#entries.set(key, { value, freshUntilMs, usableUntilMs }, key.length + bytes);
  }

  #startLoad(key: string, load: Load<Value>): Promise<Loaded<Value>> {
    return this.#loads.start(key, load, (loaded) => this.set(key, loaded));
  }
}
