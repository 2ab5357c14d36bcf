/**
 * @module
 * Detects a hung actor from the shared counters.
 *
 * An actor hangs in one of two ways: its thread is blocked, or it has work and completes none of it. An idle actor does
 * neither, because its event loop still runs a timer every second (`loop-delay.ts`). The watchdog counts its own
 * samples instead of reading a clock, so a pause of the whole process is not mistaken for a hang.
 */

import type { SharedCounters } from "./shared-counters.ts";

const watchedActors = ["raft", "log", "store"] as const;

export type WatchedActor = (typeof watchedActors)[number];

/** After how many seconds without progress an actor counts as hung. */
export interface HangLimits {
  /** Its event loop has run no timer. */
  readonly blockedSeconds: number;
  /** Its event loop runs, and its pending work has not advanced: usually the disk does not respond. */
  readonly waitingSeconds: number;
}

const sampleMs = 1_000;

/** Counts the consecutive samples in which a counter has kept its value. */
class StallCounter {
  samples = 0;
  #value: number | null = null;

  /** `value` is null while no progress is expected. */
  sample(value: number | null): void {
    this.samples = value !== null && value === this.#value ? this.samples + 1 : 0;
    this.#value = value;
  }
}

export class Watchdog {
  /** The actors that were hung at the last sample. */
  hung: readonly WatchedActor[] = [];
  readonly #counters: SharedCounters;
  readonly #limits: HangLimits;
  readonly #onChange: (hung: readonly WatchedActor[]) => void;
  readonly #actors = watchedActors.map((name) => ({ name, loop: new StallCounter(), work: new StallCounter() }));
  readonly #timer: NodeJS.Timeout;

  /** Samples once a second until `stop`; keeps no process alive. */
  constructor(counters: SharedCounters, limits: HangLimits, onChange: (hung: readonly WatchedActor[]) => void) {
    this.#counters = counters;
    this.#limits = limits;
    this.#onChange = onChange;
    this.#timer = setInterval(() => this.#sample(), sampleMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    const counters = this.#counters;
    // Opening the log and the state may block a thread for any length of time.
    if (counters.get("raftStarted") === 0) return;
    const { blockedSeconds, waitingSeconds } = this.#limits;
    const hung: WatchedActor[] = [];
    for (const { name, loop, work } of this.#actors) {
      loop.sample(counters.histogram(`loopDelay:${name}`).counts.reduce((sum, count) => sum + count));
      work.sample(workDone(counters, name));
      if (loop.samples >= blockedSeconds || work.samples >= waitingSeconds) hung.push(name);
    }
    if (hung.join() === this.hung.join()) return;
    this.hung = hung;
    this.#onChange(hung);
  }
}

/** A counter that grows while the actor advances its pending work; null while it has none. */
function workDone(counters: SharedCounters, actor: WatchedActor): number | null {
  switch (actor) {
    case "raft":
      return null; // It never waits for a disk.
    case "log": {
      const done = counters.get("logTasksDone");
      return counters.get("logTasksStarted") > done ? done : null;
    }
    case "store": {
      const appliedIndex = counters.get("appliedIndex");
      // Nothing is applied while a snapshot is installed, and that time grows with the snapshot's size.
      const hasWork = counters.get("emittedIndex") > appliedIndex && counters.get("installingSnapshot") === 0;
      return hasWork ? appliedIndex + counters.get("applySteps") : null;
    }
  }
}
