/**
 * @module
 * All watches of this node: how a watch starts, is kept alive, and ends.
 */

import { TimeSlice } from "../../../base/async/time-slice.ts";
import { assert } from "../../../base/errors/assert.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { ChunkRow } from "../../../kv/rows/history.ts";
import { afterRevision, type ChangePosition } from "../../../kv/rows/keys.ts";
import { isInRange } from "../../../kv/transaction.ts";
import type { Call } from "../auth/access.ts";
import type { Dispatcher } from "../dispatcher.ts";
import { StateError } from "../errors.ts";
import { ageOf, isOlder } from "../freshness.ts";
import { openView } from "../reads.ts";
import { Backlogs } from "./backlogs.ts";
import { CatchUpBudget } from "./catch-up-budget.ts";
import { WatchFeed } from "./feed.ts";
import { HalfClosed } from "./half-closed.ts";
import { WatchHistory } from "./history.ts";
import { type NeededRevision, reconnectMs, slowReaderMs } from "./needed-revision.ts";
import { type HistoryStart, historyFloor, historyStartOf, missesChanges } from "./read-changes.ts";
import type { WatchSink } from "./sink.ts";
import { StreamSlots } from "./stream-slots.ts";
import { type WatchCounters, Watcher, type WatcherOptions } from "./watcher.ts";

/** A watch that was idle for this long gets a keep-alive. Checked once a second. */
const idleMsMax = 10_000;
const checkIntervalMs = 1_000;
/** The memory for the ranges of all watches that have several, as a multiple of `watchesBytesMax`. */
const rangeBytesFactor = 2;
/** The estimate for one range without its keys. */
const rangeOverheadBytes = 512;

/** The watch metrics in `/metrics`. */
export interface WatchCounts {
  readonly watchers: number;
  readonly events: number;
  readonly lagged: number;
  readonly backlogBytes: number;
}

/** How a protocol reports what happens to the client of a watch. */
export interface WatchHandle {
  /** The client is gone, or the stream has closed. Must be called once for every watch. */
  readonly onClosed: () => void;
  /** The client has closed its half of the connection. It may be gone, or may still read. */
  readonly onHalfClosed: () => void;
  /** The revision up to which the sink has received all events; null in the middle of a revision. */
  readonly progress: () => number | null;
}

/** The revisions of this node's state. */
export interface WatchableRevisions {
  /** The oldest at which a watch with `includesCompacted` can start. */
  readonly first: number;
  readonly current: number;
}

/** Called when the watch is accepted, with the store's revision. It calls `start` before it returns, or not at all. */
export type OnWatch = (revision: number, start: (sink: WatchSink) => WatchHandle) => void;

export class WatchHub {
  /** Shared with the subscriptions to channels. */
  readonly slots: StreamSlots;
  readonly #dispatcher: Dispatcher;
  readonly #backlogs: Backlogs;
  readonly #feed: WatchFeed;
  readonly #history: WatchHistory;
  readonly #halfClosed: HalfClosed;
  readonly #needed: NeededRevision;
  readonly #watchers = new Set<Watcher>();
  readonly #counters: WatchCounters = { events: 0, lagged: 0 };
  #rangeBytes = 0;
  #stopChecks: (() => void) | undefined;

  constructor(dispatcher: Dispatcher, needed: NeededRevision) {
    const { backend, options } = dispatcher;
    this.#dispatcher = dispatcher;
    this.#needed = needed;
    this.slots = new StreamSlots(options.watchesMax, () => this.#findEviction());
    const { watchBytesMax, watchesBytesMax, clock } = options;
    this.#backlogs = new Backlogs({ bytesMax: watchBytesMax, totalBytesMax: watchesBytesMax });
    this.#feed = new WatchFeed(backend, (watcher) => this.#history.catchUp(watcher), clock);
    // The other half is for live watches.
    this.#history = new WatchHistory(backend, this.#feed, new CatchUpBudget(watchesBytesMax / 2), clock);
    this.#halfClosed = new HalfClosed(
      (watcher) => this.#keepAlive(watcher),
      (cause) => backend.fail(cause),
    );
  }

  get counts(): WatchCounts {
    return { watchers: this.#watchers.size, ...this.#counters, backlogBytes: this.#backlogs.total };
  }

  /** Whether any watch is open. */
  get isWatched(): boolean {
    return this.#watchers.size > 0;
  }

  /** Throws TOO_STALE if the state is not open. */
  get revisions(): WatchableRevisions {
    const { revision, floor } = this.#bounds("atCompacted");
    return { first: floor + 1, current: revision };
  }

  #bounds(start: HistoryStart): { readonly revision: number; readonly floor: number } {
    const { backend } = this.#dispatcher;
    const view = openView(backend.view()).readView();
    const bounds = { revision: view.revision, floor: historyFloor(view, start) };
    view.close().catch((error: unknown) => backend.fail(error));
    return bounds;
  }

  /** Notifies the feed that the state may have changed. */
  wake(changes?: ChunkRow): void {
    this.#feed.wake(changes);
  }

  /** Ends all watches. Their clients reconnect to another node. */
  stop(): void {
    this.#stopChecks?.();
    for (const watcher of this.#watchers) this.#end(watcher);
  }

  #end(watcher: Watcher): void {
    this.#feed.leave(watcher);
    watcher.end();
  }

  /**
   * A watch without a start position starts after everything acknowledged so far, which takes a linearizable read of
   * the revision. A watch with a start position needs no leader.
   */
  watch(call: Call, request: WatcherOptions, onWatch: OnWatch): void {
    assert(
      request.ranges.length > 0 && request.ranges.every(({ key, range }) => key === null || isInRange(key, range)),
      "there are ranges to authorize, and each contains its key",
    );
    if (request.hasPassedBarrier === true) return this.#accept(call, request, onWatch);
    const minRevision = call.request.minRevision();
    const timeoutMs = this.#dispatcher.timeoutMsOf(call);
    this.#check(call, request);
    const barrier = { kind: "read", stale: isStale(request), minRevision, redirect: false } as const;
    this.#dispatcher.wait(call, barrier, timeoutMs, () => this.#accept(call, request, onWatch));
  }

  #accept(call: Call, request: WatcherOptions, onWatch: OnWatch): void {
    const { backend, options } = this.#dispatcher;
    this.#dispatcher.assertOpen();
    this.#check(call, request);
    ageOf(backend, request.maxAgeMs);
    const { revision, floor } = this.#bounds(historyStartOf(request));
    const after = request.after ?? afterRevision(revision);
    if (missesChanges(after, floor)) {
      const detail = `changes are kept from revision ${floor} on; list the keys again, then watch from there`;
      throw new StateError("COMPACTED", detail, revision);
    }
    onWatch(revision, (sink) =>
      this.#start(call, new Watcher(request, after, sink, this.#backlogs, this.#counters, options.clock)),
    );
  }

  /** Checks the permission, then the capacity. */
  #check(call: Call, request: WatcherOptions): void {
    const { ranges } = request;
    for (const { range } of ranges) call.authorize({ kind: "read", range });
    if (isStale(request)) call.requireCurrent();
    const { watchesBytesMax } = this.#dispatcher.options;
    if (this.#rangeBytes + rangeBytesOf(ranges) > rangeBytesFactor * watchesBytesMax)
      throw new BalsaError(
        "OVERLOADED",
        "this node's memory for watched ranges is full: watch fewer ranges, or use another node",
      );
    this.slots.check();
  }

  /**
   * At the limit, the watch whose client half-closed first is evicted: many programs close a connection that way, and
   * abandon it. A client that still reads can resume, as when a node stops.
   */
  #findEviction(): (() => void) | undefined {
    const oldest = this.#halfClosed.oldest();
    if (oldest === undefined) return undefined;
    return () => {
      this.#forget(oldest);
      this.#end(oldest);
    };
  }

  #forget(watcher: Watcher): void {
    this.slots.release(watcher);
    if (this.#watchers.delete(watcher)) this.#rangeBytes -= rangeBytesOf(watcher.options.ranges);
  }

  #start(call: Call, watcher: Watcher): WatchHandle {
    const onStreamEnd = call.abortOnRevocation();
    this.slots.acquire(watcher);
    this.#watchers.add(watcher);
    this.#rangeBytes += rangeBytesOf(watcher.options.ranges);
    this.#keepHistory(watcher);
    watcher.start();
    this.#stopChecks ??= this.#dispatcher.options.clock.poll(checkIntervalMs, () => void this.#checkWatches());
    this.#history.catchUp(watcher);
    return {
      onHalfClosed: () => this.#halfClosed.add(watcher),
      progress: () => watcher.progress(this.#livePosition(watcher)),
      onClosed: () => {
        onStreamEnd();
        this.#keepHistory(watcher);
        this.#forget(watcher);
        this.#feed.leave(watcher);
        watcher.close();
      },
    };
  }

  /**
   * Sends keep-alives to idle watches without a backlog. Ends the watches for which this node's state is too stale:
   * their clients continue at another node.
   */
  async #checkWatches(): Promise<void> {
    const { clock } = this.#dispatcher.options;
    const slice = new TimeSlice(clock);
    const nowMs = clock.monotonic();
    for (const watcher of [...this.#watchers]) {
      this.#keepHistory(watcher);
      const { maxAgeMs } = watcher.options;
      if (isOlder(this.#dispatcher.backend, maxAgeMs)) this.#end(watcher);
      const keepAliveMs = Math.min(idleMsMax, maxAgeMs / 2);
      if (watcher.ended || nowMs - watcher.wroteAtMs < keepAliveMs || watcher.backlog > 0) continue;
      this.#keepAlive(watcher);
      if (slice.isExpired) await slice.next();
    }
  }

  #keepHistory(watcher: Watcher): void {
    this.#needed.keep(watcher.neededRevision, watcher.hasLagged ? slowReaderMs : reconnectMs);
  }

  #keepAlive(watcher: Watcher): void {
    watcher.keepAlive(this.#livePosition(watcher));
  }

  #livePosition(watcher: Watcher): ChangePosition | null {
    return this.#feed.has(watcher) ? this.#feed.position : null;
  }
}

function isStale({ stale, after }: WatcherOptions): boolean {
  return stale ?? after !== null;
}

/** A single range is free, since the number of watches limits those. */
function rangeBytesOf(ranges: WatcherOptions["ranges"]): number {
  if (ranges.length === 1) return 0;
  return ranges.reduce((sum, { range }) => sum + rangeOverheadBytes + range.from.length + (range.to?.length ?? 0), 0);
}
