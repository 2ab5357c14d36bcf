/**
 * @module
 * One watch: how far it is, and the stream that its events go to.
 */

import { afterRevision, type ChangePosition, type KeyRange } from "../../../kv/rows/keys.ts";
import type { Backlogs } from "./backlogs.ts";
import type { ChangeEvent, WatchSink } from "./sink.ts";

export interface WatchAsk {
  readonly range: KeyRange;
  /** The key when it is a single one; null when it is a range. */
  readonly key: Uint8Array | null;
  /** The changes after it; null: from now on. */
  readonly after: ChangePosition | null;
  /** The watch ends when this node's state is older; infinite: it does not. */
  readonly maxAgeMs: number;
}

/** Counted over all watches since the node began. */
export interface WatchTally {
  events: number;
  lagged: number;
}

/** One that reads the past and takes nothing for so long is cut off. */
const stallMsMax = 30_000;
/** The same while others wait for the room that it has taken. */
const hurriedStallMsMax = 2_000;
/** Events of one command are gathered to pieces of this size. */
const pieceBytes = 64 * 1024;

/**
 * Changes go in, in order and each once or more; out go those above its position, each once. Its last change is held
 * until it is known whether another of the same command follows: its id depends on that.
 */
export class Watcher {
  readonly ask: WatchAsk;
  readonly #sink: WatchSink;
  readonly #backlogs: Backlogs;
  readonly #tally: WatchTally;
  /** Everything that it watches is given or held up to here. */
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

  /** Writes what each stream begins with. */
  begin(): void {
    this.#sink.sendCreated(isEnd(this.#position) ? this.#position.revision : null);
    this.#onSent();
  }

  get position(): ChangePosition {
    return this.#position;
  }

  /** Whether nothing is to be written any more. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Whether the last event of a command waits until it is known to be the last. */
  get holds(): boolean {
    return this.#held !== null;
  }

  /** Whether all it was given ends where a command ends. */
  get isWhole(): boolean {
    return this.#held === null && isEnd(this.#position);
  }

  /** Whether it takes its events more slowly than they come. */
  get isBehind(): boolean {
    return !this.#ended && this.#backlogs.isTooMuch(this, this.#sink.backlog);
  }

  /** Takes a change of a key that it watches. Gives whether it was new to it. */
  take(event: ChangeEvent): boolean {
    if (this.#ended || !isAbove(event.change, this.#position)) return false;
    const held = this.#held;
    if (held !== null) this.#gather(held, held.change.revision !== event.change.revision);
    this.#held = event;
    this.#position = { revision: event.change.revision, ordinal: event.change.ordinal };
    return true;
  }

  /** It has been given everything up to there: writes what it can. */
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

  /** A sign of life. `through` is how far those are who are given everything as it comes, when it is one of them. */
  keepAlive(through: ChangePosition | null): void {
    if (this.#ended) return;
    if (through !== null && this.#held === null && isAbove(through, this.#position)) this.#position = through;
    this.#sink.sendProgress(this.isWhole ? this.#position.revision : null);
    this.#onSent();
  }

  /** Resolves when the client has taken all that was written, or is gone. Nothing is written to it meanwhile. */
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

  /** Others wait for the room that it has taken: when it takes nothing, it is cut off sooner. */
  hurry(): void {
    if (this.#isHurried || this.#onDrained === null) return;
    this.#isHurried = true;
    this.#sink.setStallTimeout(hurriedStallMsMax);
  }

  /** It is known that another event of the same command follows, and not when: what is held back need not wait for it. */
  pause(): void {
    if (this.#held !== null) this.#gather(this.#held, false);
    this.#held = null;
    this.#flush();
  }

  /**
   * Ends it with `lagged`, because it is too slow or what follows is gone: it comes back for the rest. `through` is as
   * of `keepAlive`. In the middle of a command there is no revision to come back with: the id of its last event tells.
   */
  turnAway(through: ChangePosition | null): void {
    if (this.#ended) return;
    if (through !== null && this.#held === null && isAbove(through, this.#position)) this.#position = through;
    if (this.isWhole) this.#lag(this.#position.revision);
    else this.end();
  }

  /** Ends it after what it has been given; in the middle of a command, its reader resumes there. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#held = null;
    this.#sink.end();
    this.#onDrained?.();
  }

  /** The client is gone. */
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

  /** Bytes that the client has not taken. */
  get backlog(): number {
    return this.#sink.backlog;
  }

  /** The same, with what is about to be written. */
  get untaken(): number {
    const held = this.#held === null ? 0 : this.sizeOf(this.#held);
    return this.backlog + this.#sink.buffered + held;
  }
}

export function isAbove(one: ChangePosition, other: ChangePosition): boolean {
  return one.revision > other.revision || (one.revision === other.revision && one.ordinal > other.ordinal);
}

/** Whether a position is the end of its command. */
export function isEnd(position: ChangePosition): boolean {
  return position.ordinal === afterRevision(position.revision).ordinal;
}
