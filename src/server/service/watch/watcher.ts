/**
 * @module
 * One watch: its position, and the stream that its events are written to.
 */

import { afterRevision, type ChangePosition, type KeyRange } from "../../../kv/rows/keys.ts";
import type { Backlogs } from "./backlogs.ts";
import type { ChangeEvent, WatchSink } from "./sink.ts";

export interface WatchAsk {
  readonly range: KeyRange;
  /** The key of a single-key watch; null for a range. */
  readonly key: Uint8Array | null;
  /** The watch starts after this position; null to start at the current revision. */
  readonly after: ChangePosition | null;
  /** The watch ends when this node's state is older than this; infinite for no limit. */
  readonly maxAgeMs: number;
}

/** Totals over all watches since the node started. */
export interface WatchTally {
  events: number;
  lagged: number;
}

/** A client that is catching up, and reads nothing for this long, is disconnected. */
const stallMsMax = 30_000;
/** The shorter stall timeout, used while others wait for the budget that the watch holds. */
const hurriedStallMsMax = 2_000;
/** The events of one revision are batched into chunks of this size. */
const pieceBytes = 64 * 1024;

/**
 * Receives changes in order, possibly more than once, and emits each one above its position exactly once. The last
 * change is held back until it is known whether another of the same revision follows, because its id depends on that.
 */
export class Watcher {
  readonly ask: WatchAsk;
  readonly #sink: WatchSink;
  readonly #backlogs: Backlogs;
  readonly #tally: WatchTally;
  /** Every watched change up to here is written or held back. */
  #position: ChangePosition;
  #held: ChangeEvent | null = null;
  #ended = false;
  /** Set while `drained` waits. */
  #onDrained: (() => void) | null = null;
  #isHurried = false;
  /** `performance.now()` when bytes were last written. */
  wroteAtMs: number = performance.now();

  constructor(ask: WatchAsk, after: ChangePosition, sink: WatchSink, backlogs: Backlogs, tally: WatchTally) {
    this.ask = ask;
    this.#position = after;
    this.#sink = sink;
    this.#backlogs = backlogs;
    this.#tally = tally;
    sink.onDrained = () => this.#onDrained?.();
  }

  /** Writes the start of the stream. */
  begin(): void {
    this.#sink.sendCreated(isEnd(this.#position) ? this.#position.revision : null);
    this.#onSent();
  }

  get position(): ChangePosition {
    return this.#position;
  }

  /** Whether the watch has ended, so that nothing more is written. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Whether an event is held back until it is known to be the last of its revision. */
  get holds(): boolean {
    return this.#held !== null;
  }

  /** Whether the delivered events end at a revision boundary. */
  get isWhole(): boolean {
    return this.#held === null && isEnd(this.#position);
  }

  /** Whether the client reads more slowly than events arrive, so that a backlog limit is exceeded. */
  get isBehind(): boolean {
    return !this.#ended && this.#backlogs.isTooMuch(this, this.#sink.backlog);
  }

  /** Adds a change of a watched key. Returns whether it was new to this watcher. */
  take(event: ChangeEvent): boolean {
    if (this.#ended || !isAbove(event.change, this.#position)) return false;
    const held = this.#held;
    if (held !== null) this.#gather(held, held.change.revision !== event.change.revision);
    this.#held = event;
    this.#position = { revision: event.change.revision, ordinal: event.change.ordinal };
    return true;
  }

  /** Records that everything up to `through` was delivered, and writes what it can. */
  reach(through: ChangePosition): void {
    if (this.#ended) return;
    if (isAbove(through, this.#position)) this.#position = through;
    const held = this.#held;
    if (held !== null && isAbove(through, held.change) && (isEnd(through) || through.revision > held.change.revision)) {
      this.#gather(held, true);
      this.#held = null;
    }
    this.#flush();
  }

  /** Sends a progress notification. `through` is the feed's position if the watcher is live, and otherwise null. */
  keepAlive(through: ChangePosition | null): void {
    if (this.#ended) return;
    if (through !== null && this.#held === null && isAbove(through, this.#position)) this.#position = through;
    this.#sink.sendProgress(this.isWhole ? this.#position.revision : null);
    this.#onSent();
  }

  /** Resolves when everything written is sent, or the client is gone. Nothing is written meanwhile. */
  async drained(): Promise<void> {
    if (this.#ended || this.backlog === 0) return;
    this.#sink.setStallTimeout(stallMsMax);
    await new Promise<void>((resolve) => {
      this.#onDrained = resolve;
    });
    this.#onDrained = null;
    this.#isHurried = false;
    this.#sink.setStallTimeout(0);
  }

  /** Shortens the stall timeout, because others wait for the budget that this watch holds. */
  hurry(): void {
    if (this.#isHurried || this.#onDrained === null) return;
    this.#isHurried = true;
    this.#sink.setStallTimeout(hurriedStallMsMax);
  }

  /** Writes the held-back event now. Call it when another event of the same revision is known to follow, but later. */
  pause(): void {
    if (this.#held !== null) this.#gather(this.#held, false);
    this.#held = null;
    this.#flush();
  }

  /**
   * Ends the watch with `lagged`, because it is too slow or the next changes are compacted; the client reconnects for
   * the rest. `through` is as in `keepAlive`. Within a revision there is no revision to resume from, so it just ends,
   * and the id of its last event gives the position.
   */
  turnAway(through: ChangePosition | null): void {
    if (this.#ended) return;
    if (through !== null && this.#held === null && isAbove(through, this.#position)) this.#position = through;
    if (this.isWhole) this.#lag(this.#position.revision);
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
    this.#tally.lagged++;
    this.#sink.sendLagged(revision);
    this.#onSent();
    this.end();
  }

  #gather(event: ChangeEvent, isLast: boolean): void {
    this.#tally.events++;
    this.#sink.add(event, isLast);
    if (this.#sink.buffered >= pieceBytes) this.#flush();
  }

  #flush(): void {
    if (this.#sink.buffered === 0) return;
    this.#sink.flush();
    this.#onSent();
  }

  #onSent(): void {
    this.wroteAtMs = performance.now();
    this.#backlogs.measure(this, this.backlog);
  }

  sizeOf(event: ChangeEvent): number {
    return this.#sink.sizeOf(event);
  }

  /** Bytes that were written, but not yet sent. */
  get backlog(): number {
    return this.#sink.backlog;
  }

  /** The backlog, plus the bytes that are about to be written. */
  get untaken(): number {
    const held = this.#held === null ? 0 : this.sizeOf(this.#held);
    return this.backlog + this.#sink.buffered + held;
  }
}

export function isAbove(one: ChangePosition, other: ChangePosition): boolean {
  return one.revision > other.revision || (one.revision === other.revision && one.ordinal > other.ordinal);
}

/** Whether a position is the end of its revision. */
export function isEnd(position: ChangePosition): boolean {
  return position.ordinal === afterRevision(position.revision).ordinal;
}
