/**
 * @module
 * An actor's mailbox. Inputs queue up while the event loop polls, and are handled in one step right afterwards (libuv's
 * check phase). So all inputs of one iteration result in one append, and one frame per peer.
 *
 * A thread that was idle has nothing to batch: an immediate input that woke it is handled as soon as its event handler
 * returns. The thread must be idle again before the next such step, so these steps never starve timers or sockets.
 */

import { performance } from "node:perf_hooks";

/**
 * When an input is handled. `immediate`: at once if the thread has been idle since its last step, otherwise like
 * `batched`. `batched`: after the event loop has polled. `deferred`: with the next step, without scheduling one.
 */
export type Urgency = "prompt" | "gathered" | "patient";

const { nodeTiming } = performance;
/** Its `then` queues a microtask, without the async resource that `queueMicrotask` makes. */
const resolved = Promise.resolve();

export interface PumpLimits {
  /** The most inputs in one step. The rest wait for the next step, so that sockets and ticks are served in between. */
  readonly inputsPerTurnMax: number;
}

/** Queues inputs, and passes them to the actor one step at a time, outside any event handler. */
export class Pump<Input> {
  #mailbox: Input[] = [];
  #scheduled = false;
  #stopped = false;
  /** The event loop's total idle time at the last step. */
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

  /** Adds the input and runs a step synchronously. For work that completes outside any event handler. */
  finish(input: Input): void {
    if (this.#stopped) return;
    this.#mailbox.push(input);
    this.#step();
  }

  /** Drops the queued inputs, and accepts no more. */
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
