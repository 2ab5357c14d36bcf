/**
 * @module
 * A cache that fills itself: what it does not keep it loads, once at a time for each key.
 */

import { KeptValues } from "./kept-values.ts";
import { Loads, within } from "./loads.ts";

export interface CacheBounds {
  /** Of keys and values; a larger value is given and not kept. */
  readonly bytesMax: number;
  /** How long a value is fresh; infinite: until it is forgotten. */
  readonly ttlMs: number;
  /** How long after that it may still be given, while it is loaded anew. */
  readonly staleMs: number;
  /** How long it is remembered that a key is not there, at most: never longer than a value would be. */
  readonly missingMs: number;
}

/** What a load found. */
export interface Loaded<Value> {
  /** Null: there is no such key. */
  readonly value: Value | null;
  /** Of the value. */
  readonly bytes: number;
  /** How long it may be kept, where that is less than the cache would; 0: not at all. */
  readonly keepMs?: number;
  /** How long it may be served after that, if less than the cache allows. Default: 0 with a `keepMs`, else no limit. */
  readonly staleMs?: number;
  /** Whether only the caller that started the load may use it. */
  readonly isSingleUse?: boolean;
}

export type Load<Value> = () => Promise<Loaded<Value>>;

/** A value in memory. */
export interface Kept<Value> {
  readonly value: Value | null;
  /** From then on it is to be loaded anew; of the cache's clock. */
  readonly freshUntilMs: number;
  /** From then on it is not given any more. */
  readonly usableUntilMs: number;
}

/** Counted up as it happens; the caller's, who may go on with it in another cache. */
export interface CacheTally {
  /** Entries that went to make room. */
  evictions: number;
  /** Callers that waited for a load that another had begun. */
  deduplicatedLoads: number;
}

export interface CacheParts {
  readonly tally: CacheTally;
  /** A monotonic clock; default: that of `performance`. */
  readonly nowMs?: () => number;
}

/** The result of another caller's load, or that of `loadAlone` if it may not be shared (RFC 9111, section 4). */
export async function join<Value>(inFlight: Promise<Loaded<Value>>, loadAlone: Load<Value>): Promise<Loaded<Value>> {
  const loaded = await inFlight;
  return loaded.isSingleUse === true ? await loadAlone() : loaded;
}

export class ReadThrough<Value> {
  readonly #bounds: CacheBounds;
  readonly #nowMs: () => number;
  readonly #tally: CacheTally;
  readonly #kept: KeptValues<Kept<Value>>;
  readonly #loads = new Loads<Loaded<Value>>();

  constructor(bounds: CacheBounds, { tally, nowMs = () => performance.now() }: CacheParts) {
    this.#bounds = bounds;
    this.#nowMs = nowMs;
    this.#tally = tally;
    this.#kept = new KeptValues(bounds.bytesMax, () => tally.evictions++);
  }

  /** Of keys and values in memory. */
  get bytes(): number {
    return this.#kept.bytes;
  }

  get entries(): number {
    return this.#kept.entries;
  }

  /** What is in memory and may be given; undefined: it has to be loaded. */
  peek(key: string): Kept<Value> | undefined {
    const kept = this.#kept.get(key);
    return kept !== undefined && this.#nowMs() < kept.usableUntilMs ? kept : undefined;
  }

  /** Whether the value, though it may be given, is to be loaded anew, and nobody does. */
  isDue(key: string, { freshUntilMs, usableUntilMs }: Kept<Value>): boolean {
    // Most values are never given past their time, and cost no look at the clock here.
    return freshUntilMs < usableUntilMs && this.#nowMs() >= freshUntilMs && !this.#loads.has(key);
  }

  /** Loads the key while others are given what is in memory. A failure is told to nobody: the next caller tries again. */
  renew(key: string, load: Load<Value>): void {
    void this.#begin(key, load);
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
    const underWay = this.#loads.get(key);
    if (underWay !== undefined) this.#tally.deduplicatedLoads++;
    return await within(underWay === undefined ? this.#begin(key, load) : join(underWay, loadAlone), waitMs);
  }

  /** From now on nothing is given that was loaded, or asked for, before. */
  forget(key: string): void {
    this.#kept.delete(key);
    this.#loads.letGo(key);
  }

  forgetAll(): void {
    this.#kept.clear();
    this.#loads.letAllGo();
  }

  /** What somebody else has loaded. */
  keep(key: string, loaded: Loaded<Value>): void {
    const { value, bytes, keepMs = Number.POSITIVE_INFINITY } = loaded;
    const { ttlMs, staleMs, missingMs } = this.#bounds;
    const freshMs = Math.min(value === null ? missingMs : ttlMs, ttlMs, keepMs);
    if (freshMs <= 0) return this.#kept.delete(key);
    const freshUntilMs = this.#nowMs() + freshMs;
    // What may be kept for less belongs to somebody else, who says when it is old.
    const staleMsMax = loaded.staleMs ?? (keepMs === Number.POSITIVE_INFINITY ? staleMs : 0);
    const usableUntilMs = value === null ? freshUntilMs : freshUntilMs + Math.min(staleMs, staleMsMax);
    this.#kept.set(key, { value, freshUntilMs, usableUntilMs }, key.length + bytes);
  }

  #begin(key: string, load: Load<Value>): Promise<Loaded<Value>> {
    return this.#loads.begin(key, load, (loaded) => this.keep(key, loaded));
  }
}
