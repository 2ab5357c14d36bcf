/**
 * @module
 * Checks that no item starts in a pause, or in the place of a cancelled job, without reading the keys that the nodes
 * store for those. The callers and the jobs leave marks in the history.
 */

import type { PauseMark } from "./plan.ts";
import { type Times, toleranceMs } from "./times.ts";

/** How long a cancelled job counts at most. */
const holdMs = 10_000;

interface Cancelled {
  readonly group: number | undefined;
  readonly batch: number;
  readonly moment: number;
  /** Whether its `run` has left its mark. That of a killed worker leaves none. */
  hasStopped: boolean;
}

interface Start {
  readonly what: string;
  readonly moment: number;
}

export class Holds {
  readonly #times: Times;
  /** The time until which a pause must last, by group. Undefined stands for the queue. */
  readonly #pauses = new Map<number | undefined, number>();
  /** By `attemptName`, those that have left no mark so far. */
  readonly #cancelled = new Map<string, Cancelled>();
  readonly #afterPauses: (Start & { readonly until: number })[] = [];
  readonly #afterCancels: (Start & { readonly others: readonly Cancelled[]; readonly room: number })[] = [];

  constructor(times: Times) {
    this.#times = times;
  }

  /** The starts that were certainly in a pause. */
  get startsInPauses(): string[] {
    const early = this.#afterPauses.filter(({ moment, until }) => this.#times.latest(moment) <= until - toleranceMs);
    return early.map(({ what }) => what);
  }

  /** The starts that certainly had no room beside the cancelled jobs. */
  get startsBesideCancelled(): string[] {
    const times = this.#times;
    return this.#afterCancels.flatMap(({ what, moment, others, room }) => {
      const counts = (other: Cancelled): boolean =>
        other.hasStopped && times.latest(moment) < times.earliest(other.moment) + holdMs - toleranceMs;
      return others.filter(counts).length > room ? what : [];
    });
  }

  mark({ kind, group, until = Infinity }: PauseMark): void {
    if (kind === "resuming") this.#pauses.delete(group);
    else if (kind === "paused") this.#pauses.set(group, Math.max(until, this.#pauses.get(group) ?? 0));
  }

  isPaused(group: number): boolean {
    return this.#times.earliest(this.#times.moment) < (this.#pauses.get(group) ?? -Infinity);
  }

  cancel(name: string, group: number | undefined, batch: number): void {
    this.#cancelled.set(name, { group, batch, moment: this.#times.moment, hasStopped: false });
  }

  /** Returns the group of the attempt, if that was cancelled. */
  stop(name: string): number | undefined {
    const attempt = this.#cancelled.get(name);
    this.#cancelled.delete(name);
    return attempt && Object.assign(attempt, { hasStopped: true }).group;
  }

  /** `room` is the number of the group's places in which no item runs now. */
  start(what: string, group: number | undefined, room: number): void {
    const { moment } = this.#times;
    const until = Math.max(this.#pauses.get(undefined) ?? -Infinity, this.#pauses.get(group) ?? -Infinity);
    if (this.#times.earliest(moment) < until) this.#afterPauses.push({ what, moment, until });
    if (group !== undefined) this.#noteCancelled(what, room, (other) => other.group === group);
  }

  startLastStep(what: string, batch: number): void {
    this.#noteCancelled(what, 0, (other) => other.batch === batch);
  }

  #noteCancelled(what: string, room: number, isRival: (other: Cancelled) => boolean): void {
    const others = [...this.#cancelled.values().filter(isRival)];
    if (others.length > room) this.#afterCancels.push({ what, moment: this.#times.moment, others, room });
  }
}
