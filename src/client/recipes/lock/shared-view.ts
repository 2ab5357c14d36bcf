/**
 * @module
 * A copy of a wait queue's keys, which many waiters of one client share: one listing, which a watch keeps current. It is
 * always the complete queue at one revision, so it admits a waiter by the same rule as the waiter's own listing.
 */

import { onAbort } from "../../../base/async/abort.ts";
import { bindContext } from "../../../base/async/context.ts";
import { holdProcess } from "../../../base/async/timer.ts";
import type { Change } from "../../api/change.ts";
import type { LockLimits } from "../../call/call.ts";
import type { ClusterLink } from "../../call/cluster-link.ts";
import type { KnownCluster } from "../../call/known-cluster.ts";
import { keyPath } from "../../support/bytes.ts";
import type { Deletions } from "./deletions.ts";
import { listQueue, missingKeyError, stillAheadError, type WaiterListing } from "./listing.ts";
import type { QueueKey } from "./waiter-key.ts";

export interface ViewContext {
  readonly link: ClusterLink;
  readonly deletions: Deletions;
}

export interface WaitLimits extends LockLimits {
  readonly holders: number;
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
}

interface Waiter {
  readonly queueKey: QueueKey;
  readonly path: string;
  readonly holders: number;
  isExpired: boolean;
  /** Lists the queue with the waiter's own limits, and in its context. */
  readonly list: () => Promise<WaiterListing>;
  readonly admit: (revision: number) => void;
  readonly fail: (cause: unknown) => void;
}

interface Entry {
  readonly key: Uint8Array;
  readonly createRevision: number;
}

export class QueueView {
  readonly cluster: KnownCluster;
  readonly #context: ViewContext;
  readonly #prefix: string;
  /** The keys at `#revision` by their paths, oldest first. */
  #keys = new Map<string, Entry>();
  #revision = -1;
  /** By the paths of their keys. */
  readonly #waiters = new Map<string, Waiter>();
  /** The highest `holders` so far. No key behind that many others is admitted. */
  #holdersMax = 1;
  #isListing = false;
  #watch: AbortController | undefined;
  #isClosed = false;

  constructor(context: ViewContext, prefix: string, cluster: KnownCluster) {
    this.#context = context;
    this.#prefix = prefix;
    this.cluster = cluster;
  }

  /** Resolves with a revision at which the key exists, and fewer than `holders` keys are ahead of it. */
  async wait(queueKey: QueueKey, limits: WaitLimits): Promise<number> {
    const { holders, deadlineMs, signal } = limits;
    signal.throwIfAborted();
    const { link } = this.#context;
    const path = keyPath(queueKey.key);
    const remainingMs = deadlineMs - link.clock.monotonic();
    const cleanups = [holdProcess()];
    try {
      return await new Promise((resolve, reject) => {
        const end = <T>(settle: (result: T) => void) => {
          return (result: T): void => {
            this.#waiters.delete(path);
            settle(result);
          };
        };
        const list = bindContext(() => listQueue(link, this.#prefix, limits));
        const isExpired = remainingMs <= 0;
        const waiter: Waiter = { queueKey, path, holders, isExpired, list, admit: end(resolve), fail: end(reject) };
        this.#waiters.set(path, waiter);
        this.#holdersMax = Math.max(this.#holdersMax, holders);
        cleanups.push(onAbort(signal, () => waiter.fail(signal.reason)));
        if (!isExpired && Number.isFinite(remainingMs)) {
          const timer = link.clock.setTimer(Math.ceil(remainingMs), () => {
            waiter.isExpired = true;
            this.#update(waiter);
          });
          cleanups.push(() => timer.cancel());
        }
        this.#update(waiter);
      });
    } finally {
      for (const cleanup of cleanups) cleanup();
    }
  }

  /** For when no waiter is left. */
  close(): void {
    this.#isClosed = true;
    this.#watch?.abort();
  }

  #update(waiter: Waiter): void {
    this.#decide([waiter]);
    this.#listIfNeeded([waiter]);
  }

  /** Admits the waiters at the front, oldest first. Then fails those of `affected` whose key is gone or time is over. */
  #decide(affected: Iterable<Waiter>): void {
    let ahead = 0;
    for (const [path, { createRevision }] of this.#keys) {
      const waiter = this.#waiters.get(path);
      if (waiter?.queueKey.fence === createRevision && ahead < waiter.holders) waiter.admit(this.#revision);
      if (++ahead === this.#holdersMax) break;
    }
    const [oldest] = this.#keys.values();
    for (const { queueKey, path, isExpired, fail } of affected) {
      if (!this.#waiters.has(path) || this.#revision < queueKey.fence) continue;
      if (oldest === undefined || this.#keys.get(path)?.createRevision !== queueKey.fence)
        fail(missingKeyError(queueKey));
      else if (isExpired) fail(stillAheadError(oldest.key));
    }
  }

  /** A listing is needed to start a watch, and for a waiter that has no time left to wait for the watch. */
  #listIfNeeded(candidates: Iterable<Waiter>): void {
    if (this.#isListing) return;
    for (const waiter of candidates) {
      if (this.#waiters.has(waiter.path) && (this.#watch === undefined || waiter.isExpired))
        return void this.#list(waiter);
    }
  }

  /** A failure ends only this waiter, and the next one lists instead. */
  async #list(waiter: Waiter): Promise<void> {
    this.#isListing = true;
    try {
      const listing = await waiter.list();
      // The listing has started after the key was created.
      if (listing.revision < waiter.queueKey.fence) throw missingKeyError(waiter.queueKey);
      this.#onListing(listing);
      if (this.#watch === undefined && !this.#isClosed) void this.#follow();
    } catch (cause) {
      waiter.fail(cause);
    }
    this.#isListing = false;
    this.#listIfNeeded(this.#waiters.values());
  }

  async #follow(): Promise<void> {
    const { link, deletions } = this.#context;
    this.#watch = new AbortController();
    const { signal } = this.#watch;
    try {
      await deletions.follow(this.#prefix, {
        since: this.#revision,
        signal,
        onRevision: (revision, changes) => this.#onRevision(revision, changes),
        poll: async () => this.#onListing(await listQueue(link, this.#prefix, { signal })),
      });
    } catch (cause) {
      for (const waiter of this.#waiters.values()) waiter.fail(cause);
    }
    this.#watch = undefined;
    this.#listIfNeeded(this.#waiters.values());
  }

  #onListing({ revision, keys }: WaiterListing): void {
    if (revision <= this.#revision) return;
    const sorted = [...keys].sort((one, other) => one.createRevision - other.createRevision);
    this.#keys = new Map(sorted.map((head) => [keyPath(head.key), head]));
    this.#revision = revision;
    this.#decide(this.#waiters.values());
  }

  #onRevision(revision: number, changes: readonly Change[]): void {
    // A listing may have overtaken the watch.
    if (revision <= this.#revision) return;
    this.#revision = revision;
    const affected: Waiter[] = [];
    for (const { kind, key } of changes) {
      const path = keyPath(key);
      if (kind === "delete") this.#keys.delete(path);
      else if (!this.#keys.has(path)) this.#keys.set(path, { key, createRevision: revision });
      const waiter = this.#waiters.get(path);
      if (waiter !== undefined) affected.push(waiter);
    }
    this.#decide(affected);
  }
}
