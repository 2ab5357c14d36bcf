/**
 * @module
 * Watches the keys of wait queues for their deletion. All queues of one client share few connections. A new target
 * reopens one, which costs more than a lock's writes, so a queue's watch stays open briefly for its next waiter.
 */

import { onAbort, unlessAborted } from "../../../base/async/abort.ts";
import type { ClockTimer } from "../../../base/async/clock.ts";
import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Change } from "../../api/change.ts";
import type { ClusterLink } from "../../call/cluster-link.ts";
import type { KnownCluster } from "../../call/known-cluster.ts";
import { FailureLog } from "../../support/failure-log.ts";
import { retryPauseMs } from "../../tasks/requests.ts";
import { SharedWatch } from "../../tasks/shared-watch.ts";
import { shortageError } from "../../tasks/watch-shortage.ts";
import { idOf, type KeyOrPrefix } from "../../tasks/watch-stream.ts";

export interface DeletionQuery {
  /** Only deletions after this revision count. */
  readonly since: number;
  readonly signal: AbortSignal;
  /** Receives each deletion once, in order, until it returns true. */
  matches(deletion: Change): boolean;
  /** Reads whether the wait is over. Called while there is no watch. */
  poll(): Promise<boolean>;
}

export interface Follower {
  readonly since: number;
  readonly signal: AbortSignal;
  /** Receives whole revisions in rising order. */
  readonly onRevision: (revision: number, changes: readonly Change[]) => void;
  /** Reads the keys instead. Called while there is no watch. */
  readonly poll: () => Promise<void>;
}

/** A watch takes new queries this long, and stays open for them. */
const sharedMsMax = 1_000;
const sharedWatchesMax = 16;
/** The deletions that a watch remembers for queries that start behind it. */
const deletionsMax = 256;
/** A watch without queries is closed after this many changes: a busy queue would send each to all its former holders. */
const unusedChangesMax = 8;

export class Deletions {
  readonly #link: ClusterLink;
  /** Not that of the tasks, whose connection each short lock would reopen. */
  readonly #watch: SharedWatch;
  readonly #failures: FailureLog;
  /** The watches that take new queries, by the ids of their targets, oldest first. */
  readonly #shared = new Map<string, DeletionWatch>();

  constructor(link: ClusterLink) {
    this.#link = link;
    this.#watch = new SharedWatch(link);
    this.#failures = new FailureLog("locks and elections", link.clock);
  }

  /**
   * Resolves with the first deletion that matches, or with undefined if the caller has to read the keys: a poll has
   * succeeded, or the watch has ended. Rejects with the signal's reason, with `UNAUTHENTICATED`, and when the client
   * closes. Does not keep the process alive.
   */
  async find(target: KeyOrPrefix, query: DeletionQuery): Promise<Change | undefined> {
    const { signal } = query;
    signal.throwIfAborted();
    try {
      return await this.#watchOf(target, query.since).find(query);
    } catch (cause) {
      await this.#onWatchEnded(cause, signal);
      return undefined;
    }
  }

  /** Passes on all changes below the prefix. Resolves if the caller has to read the keys again, and rejects like `find`. */
  async follow(prefix: string, { since, signal, onRevision, poll }: Follower): Promise<void> {
    let unsubscribe = (): void => undefined;
    const ended = new Promise<unknown>((onEnd) => {
      const onShortage = (error: BalsaError): void => this.#failures.add(error);
      unsubscribe = this.#watch.subscribe({ prefix }, since, { onRevision, onShortage, poll, onEnd });
    });
    await this.#onWatchEnded(await unlessAborted(ended, signal).finally(unsubscribe), signal);
  }

  /** Resolves when the caller may read the keys, and throws if that is of no use. */
  async #onWatchEnded(cause: unknown, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (this.#link.closed) throw new BalsaError("CONNECTION_LOST", "this client is closed");
    const code = cause instanceof BalsaError ? cause.code : undefined;
    if (code === "UNAUTHENTICATED") throw cause;
    if (code === "COMPACTED") return;
    this.#failures.add(shortageError(cause));
    await sleep(retryPauseMs, signal, { clock: this.#link.clock, background: true });
  }

  #watchOf(target: KeyOrPrefix, since: number): DeletionWatch {
    const id = idOf(target);
    const shared = this.#shared.get(id);
    if (shared !== undefined && shared.since <= since && shared.cluster === this.#link.cluster) return shared;
    shared?.retire();
    const [oldest] = this.#shared.values();
    if (this.#shared.size >= sharedWatchesMax) oldest?.retire();
    const watch = new DeletionWatch(target, since, {
      link: this.#link,
      watch: this.#watch,
      failures: this.#failures,
      onRetired: () => this.#shared.delete(id),
    });
    this.#shared.set(id, watch);
    return watch;
  }
}

interface Pending extends DeletionQuery {
  resolve(deletion: Change | undefined): void;
  reject(cause: unknown): void;
}

interface Dependencies {
  readonly link: ClusterLink;
  readonly watch: SharedWatch;
  readonly failures: FailureLog;
  readonly onRetired: () => void;
}

class DeletionWatch {
  readonly since: number;
  readonly cluster: KnownCluster;
  readonly #unsubscribe: () => void;
  readonly #timer: ClockTimer;
  readonly #onRetired: () => void;
  readonly #pending = new Set<Pending>();
  /** All deletions after `since`; undefined once the watch is retired. */
  #past: Change[] | undefined = [];
  #unusedChanges = 0;

  constructor(target: KeyOrPrefix, since: number, { link, watch, failures, onRetired }: Dependencies) {
    this.since = since;
    this.cluster = link.cluster;
    this.#onRetired = onRetired;
    this.#timer = link.clock.setTimer(sharedMsMax, () => this.retire()).unref();
    this.#unsubscribe = watch.subscribe(target, since, {
      onRevision: (_, changes) => {
        for (const change of changes) this.#onChange(change);
      },
      onShortage: (error) => failures.add(error),
      poll: async () => {
        for (const pending of [...this.#pending])
          if (await pending.poll().catch(() => false)) pending.resolve(undefined);
      },
      onEnd: (cause) => {
        this.retire();
        for (const pending of this.#pending) pending.reject(cause);
      },
    });
  }

  async find(query: DeletionQuery): Promise<Change | undefined> {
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

  #onChange(change: Change): void {
    if (this.#pending.size === 0 && ++this.#unusedChanges > unusedChangesMax) this.retire();
    if (change.kind === "delete") this.#onDeletion(change);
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
    if (this.#past === undefined && this.#pending.size === 0) this.#unsubscribe();
  }
}

function isMatch(query: DeletionQuery, deletion: Change): boolean {
  return deletion.revision > query.since && query.matches(deletion);
}
