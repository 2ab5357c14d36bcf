/**
 * @module
 * One watch: its position, and the stream that its events are written to.
 */

import { type Clock, systemClock } from "../../../base/async/clock.ts";
import { afterRevision, type ChangePosition, type KeyRange } from "../../../kv/rows/keys.ts";
import type { Backlogs } from "./backlogs.ts";
import type { ChangeEvent, WatchSink } from "./sink.ts";

export interface WatchedRange {
  readonly range: KeyRange;
  /** The only key in the range, if a single key is watched; otherwise null. */
  readonly key: Uint8Array | null;
}

export interface WatcherOptions {
  /** At least one. A change in several of them is sent once. */
  readonly ranges: readonly WatchedRange[];
  /** The watch starts after this position; null to start at the current revision. */
  readonly after: ChangePosition | null;
  /** The watch ends when this node's state is older than this; infinite for no limit. */
  readonly maxAgeMs: number;
  /** Whether the watch starts without a read barrier. Default: only if it has a start position. */
  readonly stale?: boolean;
  /** Whether the caller has passed a read barrier since this request arrived. The watch then starts at once. */
  readonly hasPassedBarrier?: boolean;
  /** Whether the watch may start with the changes of the compacted revision itself. Default: false. */
  readonly includesCompacted?: boolean;
  /** Whether a slow client continues from the history at its own pace, instead of getting `lagged`. Default: false. */
  readonly waitsForClient?: boolean;
}

/** Totals over all watches since the node started. */
export interface WatchCounters {
  events: number;
  lagged: number;
}

/** A client that is catching up, and reads nothing for this long, is disconnected. */
const stallMsMax = 30_000;
/** The shorter stall timeout, used while others wait for the budget that the watch holds. */
const contendedStallMsMax = 2_000;
/** The events of one revision are batched into chunks of this size. */
const chunkBytes = 64 * 1024;

/**
 * Receives changes in order, possibly more than once, and emits each one above its position exactly once. The last
 * change is held back until it is known whether another of the same revision follows, because its id depends on that.
 */
export class Watcher {
  readonly options: WatcherOptions;
  readonly #sink: WatchSink;
  readonly #clock: Clock;
  readonly #backlogs: Backlogs;
  readonly #counters: WatchCounters;
  /** Every watched change up to here is written or held back. */
  #position: ChangePosition;
  #held: ChangeEvent | null = null;
  #ended = false;
  /** Set while `drained` waits. */
  #onDrained: (() => void) | null = null;
  #isContended = false;
  /** Whether the watch has ended because its client is too slow. */
  hasLagged = false;
  /** The monotonic time when bytes were last written. */
  wroteAtMs: number;

  constructor(
    options: WatcherOptions,
    after: ChangePosition,
    sink: WatchSink,
    backlogs: Backlogs,
    counters: WatchCounters,
    clock: Clock = systemClock,
  ) {
    this.#clock = clock;
    this.wroteAtMs = clock.monotonic();
    this.options = options;
    this.#position = after;
    this.#sink = sink;
    this.#backlogs = backlogs;
    this.#counters = counters;
    sink.onDrained = () => this.#onDrained?.();
  }

  /** Writes the start of the stream. */
  start(): void {
    this.#sink.sendCreated(isRevisionEnd(this.#position) ? this.#position.revision : null);
    this.#onSent();
  }

  get position(): ChangePosition {
    return this.#position;
  }

  /** The revision that must be readable for the watch to resume at its position. */
  get neededRevision(): number {
    const { revision } = this.#position;
    return this.isAtRevisionEnd ? revision : Math.max(0, revision - 1);
  }

  /** Whether the watch has ended, so that nothing more is written. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Whether an event is held back until it is known to be the last of its revision. */
  get hasHeldEvent(): boolean {
    return this.#held !== null;
  }

  /** Whether the delivered events end at a revision boundary. */
  get isAtRevisionEnd(): boolean {
    return this.#held === null && isRevisionEnd(this.#position);
  }

  /** Whether the client reads more slowly than events arrive, so that a backlog limit is exceeded. */
  get isBehind(): boolean {
    return !this.#ended && this.#backlogs.isOverLimit(this, this.#sink.backlog);
  }

  /** Adds a change of a watched key. Returns whether it was new to this watcher. */
  push(event: ChangeEvent): boolean {
    if (this.#ended || !isAbove(event.change, this.#position)) return false;
    const held = this.#held;
    if (held !== null) this.#buffer(held, held.change.revision !== event.change.revision);
    // The sink may have closed the watch.
    if (this.#ended) return false;
    this.#held = event;
    this.#position = { revision: event.change.revision, ordinal: event.change.ordinal };
    return true;
  }

  /** Records that everything up to `through` was delivered, and writes what it can. */
  advanceTo(through: ChangePosition): void {
    this.advanceBuffered(through);
    this.#flush();
  }

  /** Like `advanceTo`, at the end of a read of the history. */
  endReplay(through: ChangePosition): void {
    this.advanceBuffered(through);
    this.#flush(this.isAtRevisionEnd ? this.#position.revision : undefined);
  }

  /** Like `advanceTo`, but the events may stay buffered, to be written with those that follow. */
  advanceBuffered(through: ChangePosition): void {
    if (this.#ended) return;
    if (isAbove(through, this.#position)) this.#position = through;
    const held = this.#held;
    if (
      held !== null &&
      isAbove(through, held.change) &&
      (isRevisionEnd(through) || through.revision > held.change.revision)
    ) {
      this.#buffer(held, true);
      this.#held = null;
    }
  }

  /** The revision up to which all events are written; null within a revision. `through` is as in `keepAlive`. */
  progress(through: ChangePosition | null): number | null {
    const position = through !== null && isAbove(through, this.#position) ? through : this.#position;
    return this.#held === null && isRevisionEnd(position) ? position.revision : null;
  }

  /** Sends a progress notification. `through` is the feed's position if the watcher is live, and otherwise null. */
  keepAlive(through: ChangePosition | null): void {
    if (this.#ended) return;
    if (through !== null && this.#held === null && isAbove(through, this.#position)) this.#position = through;
    this.#sink.sendProgress(this.isAtRevisionEnd ? this.#position.revision : null);
    this.#onSent();
  }

  /** Resolves when everything written is sent, or the client is gone. Nothing is written meanwhile. */
  async drained(): Promise<void> {
    if (this.#ended || this.backlog === 0) return;
    // Within a revision, the sink may hold events that the budget does not count.
    if (this.options.waitsForClient !== true || !this.isAtRevisionEnd) this.#sink.setStallTimeout(stallMsMax);
    await new Promise<void>((resolve) => {
      this.#onDrained = resolve;
    });
    this.#onDrained = null;
    this.#isContended = false;
    this.#sink.setStallTimeout(0);
  }

  /** Shortens the stall timeout, because others wait for the budget that this watch holds. */
  shortenStallTimeout(): void {
    if (this.#isContended || this.#onDrained === null) return;
    this.#isContended = true;
    this.#sink.setStallTimeout(contendedStallMsMax);
  }

  /** Writes the held-back event now. Call it when another event of the same revision is known to follow, but later. */
  flushHeld(): void {
    if (this.#held !== null) this.#buffer(this.#held, false);
    this.#held = null;
    this.#flush();
  }

  /**
   * Ends the watch with `lagged`, because it is too slow or the next changes are compacted; the client reconnects for
   * the rest. `through` is as in `keepAlive`. Within a revision there is no revision to resume from, so it just ends,
   * and the id of its last event gives the position.
   */
  endLagged(through: ChangePosition | null): void {
    if (this.#ended) return;
    if (through !== null && this.#held === null && isAbove(through, this.#position)) this.#position = through;
    this.hasLagged = true;
    if (this.isAtRevisionEnd) this.#lag(this.#position.revision);
    else this.end();
  }

  /** Ends the watch after the events written so far. Its client can resume there, even within a revision. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#held = null;
    this.#sink.end();
    this.#onDrained?.();
  }

  /** Call when the client has disconnected. */
  close(): void {
    this.#ended = true;
    this.#held = null;
    this.#sink.close();
    this.#backlogs.remove(this);
    this.#onDrained?.();
  }

  #lag(revision: number): void {
    this.#counters.lagged++;
    this.#sink.sendLagged(revision);
    this.#onSent();
    this.end();
  }

  #buffer(event: ChangeEvent, isLast: boolean): void {
    this.#counters.events++;
    this.#sink.add(event, isLast);
    if (this.#sink.buffered >= chunkBytes) this.#flush();
  }

  #flush(through?: number): void {
    if (this.#ended || this.#sink.buffered === 0) return;
    this.#sink.flush(through);
    this.#onSent();
  }

  #onSent(): void {
    this.wroteAtMs = this.#clock.monotonic();
    if (!this.#ended) this.#backlogs.measure(this, this.backlog);
  }

  sizeOf(event: ChangeEvent): number {
    return this.#sink.sizeOf(event);
  }

  /** Bytes that were written, but not yet sent. */
  get backlog(): number {
    return this.#sink.backlog;
  }

  /** The backlog, plus the bytes that are about to be written. */
  get unsent(): number {
    const held = this.#held === null ? 0 : this.sizeOf(this.#held);
    return this.backlog + this.#sink.buffered + held;
  }
}

export function isAbove(one: ChangePosition, other: ChangePosition): boolean {
  return one.revision > other.revision || (one.revision === other.revision && one.ordinal > other.ordinal);
}

/** Whether a position is the end of its revision. */
export function isRevisionEnd(position: ChangePosition): boolean {
  return position.ordinal === afterRevision(position.revision).ordinal;
}
