/**
 * @module
 * Derives the pauses from the calls alone. A call takes effect between its two marks, so a pause has a time until which
 * it must last, and one until which it may.
 */

import type { PauseMark } from "./guarantees.ts";

interface Ends {
  readonly min: number;
  readonly max: number;
}

const none: Ends = { min: 0, max: 0 };
/** The time in which a pause that has ended loses its key, and its items start. */
export const pauseLagMs = 1_000;

/** In each method, an undefined group stands for the queue. */
export class PauseReference {
  readonly #events: Set<string>;
  readonly #ends = new Map<string | undefined, Ends>();
  #call = { startedAt: 0, before: none };

  constructor(events: Set<string>) {
    this.#events = events;
  }

  apply({ kind, group, forMs = Infinity, isResolved }: PauseMark, now: number): void {
    if (!isResolved) this.#call = { startedAt: now, before: this.endsOf(group) };
    const { startedAt, before } = this.#call;
    if (kind === "resume") this.#ends.set(group, { min: 0, max: isResolved ? Math.min(before.max, now) : before.max });
    else if (!isResolved) this.#ends.set(group, { ...before, max: Infinity });
    else
      this.#ends.set(group, { min: Math.max(before.min, startedAt + forMs), max: Math.max(before.max, now + forMs) });
    const scope = group === undefined ? "the queue" : "a group";
    if (kind === "pause") this.#events.add(`${forMs === Infinity ? "endless" : "timed"} pause of ${scope}`);
    if (kind === "pause" && now + forMs < before.min) this.#events.add("pause within a longer one");
    if (kind === "resume" && now < before.min) this.#events.add(`resumption of ${scope}`);
  }

  endsOf(group: string | undefined): Ends {
    return this.#ends.get(group) ?? none;
  }

  mustHold(group: string | undefined, now: number): boolean {
    return now < this.endsOf(group).min;
  }

  mayHold(group: string | undefined, now: number): boolean {
    return now < this.endsOf(group).max;
  }

  /** False if no call has left a mark. */
  hasQueueResumed(now: number): boolean {
    return this.#ends.has(undefined) && !this.mayHold(undefined, now);
  }

  /** Whether the end of a pause may make a worker take between these times. */
  mayWake(from: number, to: number): boolean {
    return this.#ends.values().some(({ min, max }) => min <= to && from <= max + pauseLagMs);
  }
}
