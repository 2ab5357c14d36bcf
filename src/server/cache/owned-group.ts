/**
 * @module
 * A group over a slow source. Each key has one owner among the live members, which loads it for all of them.
 *
 * The owner sends `102 Processing` while it loads, so that a slow source is not taken for a dead owner. A copy expires
 * with the owner's original. A key that is invalidated during its load is not cached.
 */

import { Loads, withTimeout } from "../../base/cache/loads.ts";
import { type CacheBounds, joinLoad, type Loaded, ReadThrough } from "../../base/cache/read-through.ts";
import type { CacheGroup, CacheMember, CacheRead, CacheResponse, GroupCounters, GroupCounts } from "./group.ts";
import type { Peers } from "./peers.ts";
import { type CachedContent, type CacheLoader, loadedOf } from "./source.ts";

export interface OwnedGroupOptions extends Omit<CacheBounds, "missingMs"> {
  readonly name: string;
  /** The log index of the group's settings; 0 for a group of the embedding program. */
  readonly index: number;
  /** The timeout of a load from the source. */
  readonly timeoutMs: number;
  /** Whether the source decides how long each value is fresh. */
  readonly followCacheControl?: boolean;
}

/** How long a missing key is cached. */
const missingMs = 1_000;
/** How long a hot key of another owner is cached here. */
const hotKeyTtlMs = 2_000;

export class OwnedGroup implements CacheGroup {
  readonly #options: OwnedGroupOptions;
  readonly #source: CacheLoader;
  readonly #peers: Peers;
  readonly #counters: GroupCounters;
  readonly #cache: ReadThrough<CachedContent>;
  /**
   * Loads from the source. Peers wait only for these, so two nodes that each take the other for the owner cannot
   * deadlock.
   */
  readonly #loads = new Loads<Loaded<CachedContent>>();
  readonly #hot = new HotKeys();

  constructor(options: OwnedGroupOptions, source: CacheLoader, peers: Peers, counters: GroupCounters) {
    this.#options = options;
    this.#source = source;
    this.#peers = peers;
    this.#counters = counters;
    this.#cache = new ReadThrough({ ...options, missingMs }, { counters });
  }

  get counts(): GroupCounts {
    const { bytes, entries } = this.#cache;
    return { ...this.#counters, bytes, entries };
  }

  read(request: CacheRead): CacheResponse | Promise<CacheResponse> {
    const { key, isPeer } = request;
    const cached = this.#cache.peek(key);
    if (cached === undefined) {
      if (!isPeer) this.#counters.misses++;
      return this.#wait(request);
    }
    if (!isPeer) this.#counters.hits++;
    if (this.#cache.needsRefresh(key, cached))
      this.#cache.refresh(key, () => (isPeer ? this.#loadLocally(key) : this.#load(request)));
    return responseOf(cached.value, isPeer ? Math.max(0, cached.freshUntilMs - performance.now()) : 0);
  }

  invalidate(key: string): void {
    this.#cache.invalidate(key);
    this.#loads.detach(key);
  }

  invalidateAll(): void {
    this.#cache.invalidateAll();
    this.#loads.detachAll();
  }

  async #wait(request: CacheRead): Promise<CacheResponse> {
    const { key, isPeer, waitMs } = request;
    const { value, keepMs = Number.POSITIVE_INFINITY } = isPeer
      ? await withTimeout(this.#loadLocally(key), waitMs)
      : await this.#cache.load(
          key,
          () => this.#load(request),
          waitMs,
          () => this.#loadUnshared(request),
        );
    return responseOf(value, Math.min(value === null ? missingMs : keepMs, this.#options.ttlMs, keepMs));
  }

  /** Loads from the owner, or from the source if this node is the owner or the owner does not respond. */
  async #load(request: CacheRead): Promise<Loaded<CachedContent>> {
    const owner = this.#peers.ownerOf(request.key);
    return (owner && (await this.#loadFromOwner(owner, request))) ?? (await this.#loadLocally(request.key));
  }

  /** Like `#load`, but never shares another load at this node. */
  async #loadUnshared(request: CacheRead): Promise<Loaded<CachedContent>> {
    const owner = this.#peers.ownerOf(request.key);
    return (owner && (await this.#loadFromOwner(owner, request))) ?? (await this.#loadFromSource(request.key));
  }

  async #loadFromOwner(
    owner: CacheMember,
    { key, authorization }: CacheRead,
  ): Promise<Loaded<CachedContent> | undefined> {
    const { name: group, index: groupIndex, timeoutMs, followCacheControl = false } = this.#options;
    // The owner may wait for a load whose result it cannot share, and then load again.
    const owned = await this.#peers.load(owner, { group, groupIndex, key, authorization }, 2 * timeoutMs);
    if (owned === undefined) {
      this.#counters.peerErrors++;
      return undefined;
    }
    this.#counters.peerLoads++;
    const { value, freshMs, metadata } = owned;
    const keepMs = this.#hot.isHot(key, performance.now()) ? Math.min(hotKeyTtlMs, freshMs) : 0;
    // The response for a missing key does not state whether it is private.
    const isSingleUse = freshMs === 0 && (followCacheControl || value === null || metadata?.isPrivate === true);
    return { ...loadedOf(value, metadata), keepMs, isSingleUse };
  }

  #loadLocally(key: string): Promise<Loaded<CachedContent>> {
    const inFlight = this.#loads.get(key);
    const load = (): Promise<Loaded<CachedContent>> => this.#loadFromSource(key);
    if (inFlight === undefined) return this.#loads.start(key, load, (loaded) => this.#cache.set(key, loaded));
    this.#counters.deduplicatedLoads++;
    return joinLoad(inFlight, load);
  }

  async #loadFromSource(key: string): Promise<Loaded<CachedContent>> {
    this.#counters.loads++;
    try {
      return await this.#source(key);
    } catch (error) {
      this.#counters.loadErrors++;
      throw error;
    }
  }
}

function responseOf(content: CachedContent | null, freshMs: number): CacheResponse {
  return { value: content?.bytes ?? null, revision: 0, freshMs, metadata: content };
}

/** A key is hot if it is requested again within this time, or a little later. */
const windowMs = 5_000;
/** Maximum keys tracked in one window; further keys are not counted. */
const keysMax = 10_000;

export class HotKeys {
  #current = new Set<string>();
  #previous: ReadonlySet<string> = new Set();
  #windowStartMs = Number.NEGATIVE_INFINITY;

  /** Also records this request. `nowMs` is from a monotonic clock. */
  isHot(key: string, nowMs: number): boolean {
    const sinceMs = nowMs - this.#windowStartMs;
    if (sinceMs >= windowMs) {
      this.#previous = sinceMs < 2 * windowMs ? this.#current : new Set();
      this.#current = new Set();
      this.#windowStartMs = nowMs;
    }
    const isHot = this.#current.has(key) || this.#previous.has(key);
    if (this.#current.size < keysMax) this.#current.add(key);
    return isHot;
  }
}
