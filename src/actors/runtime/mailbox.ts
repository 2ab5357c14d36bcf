/**
 * @module
 * Turns: an actor's inputs gather in a mailbox while the event loop polls, and are stepped through together
 * right after (libuv's check phase). So all that came in one round leaves as one append, one frame a peer.
 *
 * A thread that was asleep has nothing to gather: a prompt input that woke it has its turn as soon as its handler returns.
 * The thread has to sleep again before the next such turn, so these turns never keep timers or sockets waiting.
 */

import { performance } from "node:perf_hooks";

/**
 * When an input has its turn. `prompt`: at once if the thread has slept since its last turn, else as `gathered`.
 * `gathered`: after the event loop has polled. `patient`: with the next turn, and it begins none.
 */
export type Urgency = "prompt" | "gathered" | "patient";

const { nodeTiming } = performance;
/** Its `then` queues a microtask, without the async resource that `queueMicrotask` makes. */
const resolved = Promise.resolve();

export interface PumpLimits {
  /** Inputs of one turn; the rest waits for the next, so that sockets and ticks are served in between. */
  readonly inputsPerTurnMax: number;
}

/** Gathers inputs and hands them over, a turn at a time, outside of every event handler. */
export class Pump<Input> {
  #mailbox: Input[] = [];
  #scheduled = false;
  #stopped = false;
  /** How long the event loop had slept in all, at the last turn. */
  #sleptMs: number = nodeTiming.idleTime;
  readonly #turn: (inputs: readonly Input[]) => void;
  readonly #limits: PumpLimits;

  constructor(turn: (inputs: readonly Input[]) => void, limits: PumpLimits) {
    this.#turn = turn;
    this.#limits = limits;
  }

  get waiting(): number {
    return this.#mailbox.length;
  }

  push(input: Input, urgency: Urgency = "gathered"): void {
    if (this.#stopped) return;
    this.#mailbox.push(input);
    if (urgency !== "patient") this.#schedule(urgency);
  }

  /** Steps through the input, and what waits, at once: for what ends outside of every event handler. */
  finish(input: Input): void {
    if (this.#stopped) return;
    this.#mailbox.push(input);
    this.#step();
  }

  /** Drops what waits and takes no more. */
  stop(): void {
    this.#stopped = true;
    this.#mailbox = [];
  }

  #schedule(urgency: Exclude<Urgency, "patient">): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    if (urgency === "prompt" && nodeTiming.idleTime > this.#sleptMs) void resolved.then(this.#onDue);
    else setImmediate(this.#onDue);
  }

  readonly #onDue = (): void => {
    this.#scheduled = false;
    if (!this.#stopped && this.#mailbox.length > 0) this.#step();
  };

  #step(): void {
    this.#sleptMs = nodeTiming.idleTime;
    const inputs = this.#take();
    if (this.#mailbox.length > 0) this.#schedule("gathered");
    this.#turn(inputs);
  }

  #take(): readonly Input[] {
    const taken = this.#mailbox;
    if (taken.length <= this.#limits.inputsPerTurnMax) {
      this.#mailbox = [];
      return taken;
    }
    this.#mailbox = taken.slice(this.#limits.inputsPerTurnMax);
    return taken.slice(0, this.#limits.inputsPerTurnMax);
  }
}
