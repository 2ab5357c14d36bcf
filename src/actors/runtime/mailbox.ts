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
export type Urgency = "immediate" | "batched" | "deferred";

const { nodeTiming } = performance;
/** Its `then` queues a microtask, without the async resource that `queueMicrotask` makes. */
const resolved = Promise.resolve();

export interface MailboxLimits {
  /** The most inputs in one step. The rest wait for the next step, so that sockets and ticks are served in between. */
  readonly inputsPerStepMax: number;
}

/** Queues inputs, and passes them to the actor one step at a time, outside any event handler. */
export class Mailbox<Input> {
  #queue: Input[] = [];
  #scheduled = false;
  #stopped = false;
  /** The event loop's total idle time at the last step. */
  #idleMs: number = nodeTiming.idleTime;
  readonly #onStep: (inputs: readonly Input[]) => void;
  readonly #limits: MailboxLimits;

  constructor(onStep: (inputs: readonly Input[]) => void, limits: MailboxLimits) {
    this.#onStep = onStep;
    this.#limits = limits;
  }

  get waiting(): number {
    return this.#queue.length;
  }

  push(input: Input, urgency: Urgency = "batched"): void {
    if (this.#stopped) return;
    this.#queue.push(input);
    if (urgency !== "deferred") this.#schedule(urgency);
  }

  /** Adds the input and runs a step synchronously. For work that completes outside any event handler. */
  pushAndStep(input: Input): void {
    if (this.#stopped) return;
    this.#queue.push(input);
    this.#step();
  }

  /** Drops the queued inputs, and accepts no more. */
  stop(): void {
    this.#stopped = true;
    this.#queue = [];
  }

  #schedule(urgency: Exclude<Urgency, "deferred">): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    if (urgency === "immediate" && nodeTiming.idleTime > this.#idleMs) void resolved.then(this.#onDue);
    else setImmediate(this.#onDue);
  }

  readonly #onDue = (): void => {
    this.#scheduled = false;
    if (!this.#stopped && this.#queue.length > 0) this.#step();
  };

  #step(): void {
    this.#idleMs = nodeTiming.idleTime;
    const inputs = this.#take();
    if (this.#queue.length > 0) this.#schedule("batched");
    this.#onStep(inputs);
  }

  #take(): readonly Input[] {
    const taken = this.#queue;
    if (taken.length <= this.#limits.inputsPerStepMax) {
      this.#queue = [];
      return taken;
    }
    this.#queue = taken.slice(this.#limits.inputsPerStepMax);
    return taken.slice(0, this.#limits.inputsPerStepMax);
  }
}
