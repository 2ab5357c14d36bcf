/**
 * @module
 * A group over a slow source. Each key has one owner among the live members, which loads it for all of them.
 */

import { Loads, within } from "../../base/cache/loads.ts";
import { type CacheBounds, join, type Loaded, ReadThrough } from "../../base/cache/read-through.ts";
import type { CacheAnswer, CacheAsk, CacheMember, Group, GroupCounts, GroupTally } from "./group.ts";
import type { Peers } from "./peers.ts";
import { type Content, loadedOf, type Source } from "./source.ts";

export interface OwnedGroupOptions extends Omit<CacheBounds, "missingMs"> {
  readonly name: string;
  /** The log index of the group's settings; 0 for a group of the embedding program. */
  readonly index: number;
  /** The timeout of a load from the source. */
  readonly timeoutMs: number;
  /** Whether the source decides which values may be reused. */
  readonly followCacheControl?: boolean;
}

/** How long a missing key is cached. */
const missingMs = 1_000;
/** How long a hot key of another owner is cached here. */
const heldMs = 2_000;

export class OwnedGroup implements Group {
  readonly #options: OwnedGroupOptions;
  readonly #source: Source;
  readonly #peers: Peers;
  readonly #tally: GroupTally;
  readonly #cache: ReadThrough<Content>;
  /**
   * Loads from the source. Peers wait only for these, so two nodes that each take the other for the owner cannot
   * deadlock.
   */
  readonly #loads = new Loads<Loaded<Content>>();
  readonly #hot = new HotKeys();

  constructor(options: OwnedGroupOptions, source: Source, peers: Peers, tally: GroupTally) {
    this.#options = options;
    this.#source = source;
    this.#peers = peers;
    this.#tally = tally;
    this.#cache = new ReadThrough({ ...options, missingMs }, { tally });
  }

  get counts(): GroupCounts {
    const { bytes, entries } = this.#cache;
    return { ...this.#tally, bytes, entries };
  }

  read(ask: CacheAsk): CacheAnswer | Promise<CacheAnswer> {
    const { key, isPeer } = ask;
    const kept = this.#cache.peek(key);
    if (kept === undefined) {
      if (!isPeer) this.#tally.misses++;
      return this.#wait(ask);
    }
    if (!isPeer) this.#tally.hits++;
    if (this.#cache.isDue(key, kept)) this.#cache.renew(key, () => (isPeer ? this.#loadHere(key) : this.#load(ask)));
    return answerOf(kept.value, isPeer ? Math.max(0, kept.freshUntilMs - performance.now()) : 0);
  }

  forget(key: string): void {
    this.#cache.forget(key);
    this.#loads.letGo(key);
  }

  forgetAll(): void {
    this.#cache.forgetAll();
    this.#loads.letAllGo();
  }

  async #wait(ask: CacheAsk): Promise<CacheAnswer> {
    const { key, isPeer, waitMs } = ask;
    const { value, keepMs = Number.POSITIVE_INFINITY } = isPeer
      ? await within(this.#loadHere(key), waitMs)
      : await this.#cache.load(
          key,
          () => this.#load(ask),
          waitMs,
          () => this.#loadAlone(ask),
        );
    return answerOf(value, Math.min(value === null ? missingMs : keepMs, this.#options.ttlMs, keepMs));
  }

  /** Loads from the owner, or from the source if this node is the owner or the owner does not respond. */
  async #load(ask: CacheAsk): Promise<Loaded<Content>> {
    const owner = this.#peers.ownerOf(ask.key);
    return (owner && (await this.#loadBy(owner, ask))) ?? (await this.#loadHere(ask.key));
  }

  /** Like `#load`, but never shares another load at this node. */
  async #loadAlone(ask: CacheAsk): Promise<Loaded<Content>> {
    const owner = this.#peers.ownerOf(ask.key);
    return (owner && (await this.#loadBy(owner, ask))) ?? (await this.#ask(ask.key));
  }

  async #loadBy(owner: CacheMember, { key, authorization }: CacheAsk): Promise<Loaded<Content> | undefined> {
    const { name: group, index: groupIndex, timeoutMs, followCacheControl = false } = this.#options;
    // The owner may wait for a load whose result it cannot share, and then load again.
    const waitMs = followCacheControl ? 2 * timeoutMs : timeoutMs;
    const owned = await this.#peers.load(owner, { group, groupIndex, key, authorization }, waitMs);
    if (owned === undefined) {
      this.#tally.peerErrors++;
      return undefined;
    }
    this.#tally.peerLoads++;
    const { value, freshMs, metadata } = owned;
    const keepMs = this.#hot.isHot(key, performance.now()) ? Math.min(heldMs, freshMs) : 0;
    return { ...loadedOf(value, metadata), keepMs, isSingleUse: followCacheControl && freshMs === 0 };
  }

  #loadHere(key: string): Promise<Loaded<Content>> {
    const underWay = this.#loads.get(key);
    const load = (): Promise<Loaded<Content>> => this.#ask(key);
    if (underWay === undefined) return this.#loads.begin(key, load, (loaded) => this.#cache.keep(key, loaded));
    this.#tally.deduplicatedLoads++;
    return join(underWay, load);
  }

  async #ask(key: string): Promise<Loaded<Content>> {
    this.#tally.loads++;
    try {
      return await this.#source.load(key);
    } catch (error) {
      this.#tally.loadErrors++;
      throw error;
    }
  }
}

function answerOf(content: Content | null, freshMs: number): CacheAnswer {
  return { value: content?.bytes ?? null, revision: 0, freshMs, metadata: content };
}

/** A key is hot if it is requested again within this time, or a little later. */
const windowMs = 5_000;
/** Maximum keys tracked in one window; further keys are not counted. */
const keysMax = 10_000;

export class HotKeys {
  #now = new Set<string>();
  #before: ReadonlySet<string> = new Set();
  #beganAtMs = Number.NEGATIVE_INFINITY;

  /** Also records this request. `nowMs` is from a monotonic clock. */
  isHot(key: string, nowMs: number): boolean {
    const sinceMs = nowMs - this.#beganAtMs;
    if (sinceMs >= windowMs) {
      this.#before = sinceMs < 2 * windowMs ? this.#now : new Set();
      this.#now = new Set();
      this.#beganAtMs = nowMs;
    }
    const isHot = this.#now.has(key) || this.#before.has(key);
    if (this.#now.size < keysMax) this.#now.add(key);
    return isHot;
  }
}
