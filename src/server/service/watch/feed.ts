/**
 * @module
 * The shared reader of new changes for all live watches of the node. It reads only while there are watches, and
 * delivers in time slices, so that it does not delay requests. The store's notice of a small batch spares it the read.
 *
 * It encodes a change once for all watches. If the history of an installed snapshot begins after a watch's position,
 * the watch ends, and resuming gets 410.
 *
 * In etcd's API, a stream that exceeds the memory budget for large revisions ends with `UNAVAILABLE`.
 */

import { type ServerClock, systemServerClock } from "../../../base/async/server-clock.ts";
import { TimeSlice } from "../../../base/async/time-slice.ts";
import { assert } from "../../../base/errors/assert.ts";
import type { ChunkRow } from "../../../kv/rows/history.ts";
import { afterRevision, type ChangePosition } from "../../../kv/rows/keys.ts";
import type { ChangesRead } from "../../../kv/state-view.ts";
import type { Backend } from "../backend.ts";
import { WatchIndex } from "./by-key.ts";
import { readAfter, readReported, type WatchRead } from "./read-changes.ts";
import { ChangeEvent } from "./sink.ts";
import { isAbove, isRevisionEnd, type Watcher } from "./watcher.ts";

const readBytesMax = 256 * 1024;

export class WatchFeed {
  readonly #backend: Backend;
  readonly #clock: ServerClock;
  readonly #onOutpaced: (watcher: Watcher) => void;
  readonly #live = new WatchIndex();
  /** The watchers that have received part of the revision being delivered. */
  readonly #touched = new Set<Watcher>();
  /** Everything up to here was delivered to all live watchers. A watcher that joins must already have it. */
  #position: ChangePosition = afterRevision(0);
  /** Everything up to here is being delivered to the watchers that had joined when it was read. */
  #frontier: ChangePosition = afterRevision(0);
  #running = false;
  /** The read in flight, which returns changes of the keys that are watched as it scans them. Never rejects. */
  #reading: Promise<unknown> | null = null;
  /** The newest changes that the store has sent, until the next run. */
  #reported: ChunkRow | undefined;
  readonly #isWanted = (key: Uint8Array): boolean => this.#live.isWatched(key);

  /** `onOutpaced` receives a watcher that cannot keep up, and continues from the history at its own pace. */
  constructor(backend: Backend, onOutpaced: (watcher: Watcher) => void, clock: ServerClock = systemServerClock) {
    this.#clock = clock;
    this.#backend = backend;
    this.#onOutpaced = onOutpaced;
  }

  /** The position that all live watchers have reached. */
  get position(): ChangePosition {
    return this.#position;
  }

  has(watcher: Watcher): boolean {
    return this.#live.has(watcher);
  }

  /** The read in flight, or null. No watcher may join until it resolves. */
  get reading(): Promise<unknown> | null {
    return this.#reading;
  }

  /**
   * Makes the watcher live. Returns false if it lacks changes that were already delivered, or the rest of a revision.
   * The first watcher joins only if it has read the history to its end (`caughtUp`), or lacks nothing. So the feed
   * never starts in the past, where watchers would wait for each other.
   */
  join(watcher: Watcher, caughtUp: boolean): boolean {
    assert(this.#reading === null, "no watcher joins while changes are being read");
    if (watcher.hasHeldEvent) return false;
    const { position } = watcher;
    if (this.#live.size === 0 && !this.#running) {
      const now = afterRevision(this.#backend.view()?.revision() ?? 0);
      if (isAbove(now, position) && !caughtUp) return false;
      this.#position = isAbove(position, now) ? now : position;
      this.#frontier = this.#position;
    }
    if (isAbove(this.#frontier, position)) return false;
    this.#live.add(watcher);
    this.wake();
    return true;
  }

  leave(watcher: Watcher): void {
    this.#live.remove(watcher);
    this.#touched.delete(watcher);
  }

  /**
   * Checks for new changes. Called at every ingress step; costs nothing if there are none. `reported` has all changes of
   * a batch that is readable on this node.
   */
  wake(reported?: ChunkRow): void {
    this.#reported = reported ?? this.#reported;
    if (this.#running || !this.#hasNewChanges()) return;
    this.#running = true;
    this.#run().then(
      () => {
        this.#running = false;
        this.wake();
      },
      (error: unknown) => this.#backend.fail(error),
    );
  }

  #hasNewChanges(): boolean {
    if (this.#live.size === 0) return false;
    const view = this.#backend.view();
    return view !== undefined && isAbove(afterRevision(view.revision()), this.#position);
  }

  async #run(): Promise<void> {
    const read = await (this.#takeReported() ?? this.#startRead());
    if (read.kind === "compacted") return this.#onCompacted();
    if (read.kind === "replaced") return await new TimeSlice(this.#clock).next();
    await this.#deliver(read);
    this.#position = read.through;
  }

  /** Null unless the reported changes are the next ones. Resolves like a read, so no sink is called inside `wake`. */
  #takeReported(): Promise<WatchRead> | null {
    const read = this.#reported && readReported(this.#reported, this.#position, this.#isWanted);
    this.#reported = undefined;
    if (read === undefined) return null;
    this.#frontier = read.through;
    return Promise.resolve(read);
  }

  #startRead(): Promise<WatchRead> {
    const reading = this.#read();
    this.#reading = reading.catch(() => undefined);
    return reading;
  }

  async #read(): Promise<WatchRead> {
    try {
      const query = { after: this.#position, ranges: null, isWanted: this.#isWanted, bytesMax: readBytesMax };
      const read = await readAfter(this.#backend, query, "stored");
      if (read.kind !== "changes") return read;
      // Set before any watcher can join: these changes were filtered without a new watcher's keys.
      this.#frontier = read.through;
      return read;
    } finally {
      this.#reading = null;
    }
  }

  async #deliver({ changes, through }: ChangesRead): Promise<void> {
    const slice = new TimeSlice(this.#clock);
    let revision = this.#position.revision;
    for (const change of changes) {
      if (change.revision !== revision && this.#touched.size > 0) await this.#finish(afterRevision(revision), slice);
      revision = change.revision;
      const event = new ChangeEvent(change);
      for (const watcher of this.#live.watchersOf(change.key)) {
        this.#offer(watcher, event);
        if (slice.isExpired) await slice.next();
      }
    }
    await this.#finish(through, slice);
  }

  /** Checks the backlog before each revision, so a slow watcher ends between revisions. */
  #offer(watcher: Watcher, event: ChangeEvent): void {
    if (this.#touched.has(watcher)) return void watcher.push(event);
    if (!isAbove(event.change, watcher.position) || !this.#live.has(watcher)) return;
    if (watcher.isBehind) this.#drop(watcher, afterRevision(event.change.revision - 1));
    else if (watcher.push(event)) this.#touched.add(watcher);
  }

  /** Removes a watcher that the feed cannot serve. It has received everything up to `delivered`. */
  #drop(watcher: Watcher, delivered: ChangePosition): void {
    this.leave(watcher);
    if (watcher.options.waitsForClient !== true) return watcher.endLagged(delivered);
    watcher.advanceTo(delivered);
    this.#onOutpaced(watcher);
  }

  /** Tells the touched watchers that all changes up to `through` were delivered. */
  async #finish(through: ChangePosition, slice: TimeSlice): Promise<void> {
    for (const watcher of [...this.#touched]) {
      watcher.advanceTo(through);
      if (isRevisionEnd(through)) {
        this.#touched.delete(watcher);
      } else if (watcher.isBehind) {
        this.leave(watcher);
        this.#onOutpaced(watcher);
      }
      if (slice.isExpired) await slice.next();
    }
  }

  /** Ends the watches that need changes from before the history of an installed snapshot. */
  async #onCompacted(): Promise<void> {
    const slice = new TimeSlice(this.#clock);
    const delivered = this.#position;
    const now = afterRevision(this.#backend.view()?.revision() ?? delivered.revision);
    this.#position = now;
    this.#frontier = now;
    for (const watcher of [...this.#live]) {
      // A watcher that is at or beyond the current revision misses nothing.
      if (!isAbove(now, watcher.position)) continue;
      this.#drop(watcher, delivered);
      if (slice.isExpired) await slice.next();
    }
  }
}
