/**
 * @module
 * Watches the keys of wait queues for their deletion. A new connection costs more than a lock's writes, so the waiters
 * and holders of one client share a watch, and it stays open briefly for the next.
 */

import { onAbort } from "../../base/async/abort.ts";
import type { ClockTimer } from "../../base/async/clock.ts";
import type { Change } from "../api/change.ts";
import { ChangeFeed } from "../api/change-feed.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import type { KnownCluster } from "../call/known-cluster.ts";
import { queryOf } from "../call/range.ts";
import { type KeyLike, queryPair } from "../support/bytes.ts";

export type DeletionTarget = { readonly prefix: string } | { readonly key: KeyLike };

export interface DeletionQuery {
  /** Only deletions after this revision count. */
  readonly since: number;
  readonly signal: AbortSignal;
  /** Receives each deletion once, in order, until it returns true. */
  matches(deletion: Change): boolean;
}

/** A watch takes new queries only this long, so that they do not keep joining one whose node is cut off. */
const sharedMsMax = 1_000;
const sharedWatchesMax = 16;
/** The deletions that a watch remembers for queries that start behind it. */
const deletionsMax = 256;
/** A watch without queries is closed after this many changes: a busy queue would send each to all its former holders. */
const unusedChangesMax = 8;

export class Deletions {
  readonly #link: ClusterLink;
  /** The watches that take new queries, by their paths, oldest first. */
  readonly #shared = new Map<string, DeletionWatch>();

  constructor(link: ClusterLink) {
    this.#link = link;
  }

  /**
   * Resolves with the first deletion that matches. Rejects with the signal's reason, or with the error of the watch,
   * such as `COMPACTED`. Does not keep the process alive.
   */
  async find(target: DeletionTarget, query: DeletionQuery): Promise<Change> {
    query.signal.throwIfAborted();
    const pair = "key" in target ? queryPair("key", target.key) : queryPair("prefix", target.prefix);
    return await this.#watchOf(queryOf("/watch", [pair]), query.since).find(query);
  }

  #watchOf(path: string, since: number): DeletionWatch {
    const shared = this.#shared.get(path);
    if (shared !== undefined && shared.since <= since && shared.cluster === this.#link.cluster) return shared;
    shared?.retire();
    const [oldest] = this.#shared.values();
    if (this.#shared.size >= sharedWatchesMax) oldest?.retire();
    const watch = new DeletionWatch(this.#link, path, since, () => this.#shared.delete(path));
    this.#shared.set(path, watch);
    return watch;
  }
}

interface Pending extends DeletionQuery {
  resolve(deletion: Change): void;
  reject(cause: unknown): void;
}

class DeletionWatch {
  readonly since: number;
  readonly cluster: KnownCluster;
  readonly #feed: ChangeFeed;
  readonly #timer: ClockTimer;
  readonly #onRetired: () => void;
  readonly #pending = new Set<Pending>();
  /** All deletions after `since`; undefined once the watch is retired. */
  #past: Change[] | undefined = [];
  #unusedChanges = 0;

  constructor(link: ClusterLink, path: string, since: number, onRetired: () => void) {
    this.since = since;
    this.cluster = link.cluster;
    this.#onRetired = onRetired;
    this.#feed = new ChangeFeed(link, () => path, { since });
    this.#timer = link.clock.setTimer(sharedMsMax, () => this.retire()).unref();
    this.#read().catch((cause: unknown) => {
      this.retire();
      for (const pending of this.#pending) pending.reject(cause);
    });
  }

  async find(query: DeletionQuery): Promise<Change> {
    this.#unusedChanges = 0;
    const past = this.#past?.find((deletion) => isMatch(query, deletion));
    if (past !== undefined) return past;
    let end = (): void => undefined;
    try {
      return await new Promise((resolve, reject) => {
        const pending = { ...query, resolve, reject };
        this.#pending.add(pending);
        const unsubscribe = onAbort(query.signal, () => reject(query.signal.reason));
        end = () => {
          unsubscribe();
          this.#pending.delete(pending);
        };
      });
    } finally {
      end();
      this.#closeIfDone();
    }
  }

  /** Takes no more queries, and closes after the last. */
  retire(): void {
    if (this.#past === undefined) return;
    this.#past = undefined;
    this.#timer.cancel();
    this.#onRetired();
    this.#closeIfDone();
  }

  async #read(): Promise<void> {
    for (let change = await this.#feed.take(); change !== undefined; change = await this.#feed.take()) {
      if (this.#pending.size === 0 && ++this.#unusedChanges > unusedChangesMax) this.retire();
      if (change.kind === "delete") this.#onDeletion(change);
    }
  }

  #onDeletion(deletion: Change): void {
    if (this.#past?.push(deletion) === deletionsMax) this.retire();
    for (const pending of this.#pending) {
      if (!isMatch(pending, deletion)) continue;
      this.#pending.delete(pending);
      pending.resolve(deletion);
    }
  }

  #closeIfDone(): void {
    if (this.#past === undefined && this.#pending.size === 0) this.#feed.close();
  }
}

function isMatch(query: DeletionQuery, deletion: Change): boolean {
  return deletion.revision > query.since && query.matches(deletion);
}
