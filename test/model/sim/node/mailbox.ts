/**
 * @module
 * The mailboxes and channels of a simulated node. Inputs that arrive while an actor is busy are handled in one step.
 * Order is preserved within a channel, but not across channels.
 */

import { decode, encodePooled } from "../../../../src/base/cbor/codec.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";

/** The lifecycle that all actors of one process share. */
export interface Lifecycle {
  readonly isAlive: boolean;
  /** The process is paused until this time. */
  readonly pausedUntil: number;
  /** Fails the process because one of its actors has failed. */
  fail(cause: unknown): void;
}

const inputsPerStepMax = 256;

export class SimulatedMailbox<Input> {
  readonly #world: World;
  readonly #random: Random;
  readonly #lifecycle: Lifecycle;
  readonly #step: (inputs: readonly Input[]) => void;
  #inputs: Input[] = [];
  #isScheduled = false;
  #stalledUntil = 0;

  constructor(world: World, random: Random, lifecycle: Lifecycle, step: (inputs: readonly Input[]) => void) {
    this.#world = world;
    this.#random = random;
    this.#lifecycle = lifecycle;
    this.#step = step;
  }

  get waiting(): number {
    return this.#inputs.length;
  }

  /** A deferred input is handled with the next step, but does not schedule one. */
  push(input: Input, isDeferred = false): void {
    this.#inputs.push(input);
    if (!isDeferred) this.#schedule();
  }

  stall(untilUs: number): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, untilUs);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const { schedule, now } = this.#world;
    schedule.at(Math.max(now + 1 + this.#random.below(40), this.blockedUntil), this.#run);
  }

  readonly #run = (): void => {
    if (!this.#lifecycle.isAlive) return;
    const blockedUntil = this.blockedUntil;
    if (blockedUntil > this.#world.now) return this.#world.schedule.at(blockedUntil, this.#run);
    this.#isScheduled = false;
    try {
      this.#step(this.#take());
    } catch (cause) {
      this.#lifecycle.fail(cause);
    }
    if (this.#inputs.length > 0 && this.#lifecycle.isAlive) this.#schedule();
  };

  /** Removes the inputs for one step. */
  #take(): readonly Input[] {
    if (this.#inputs.length > inputsPerStepMax) return this.#inputs.splice(0, inputsPerStepMax);
    const inputs = this.#inputs;
    this.#inputs = [];
    return inputs;
  }

  /** The thread is blocked until this time. */
  get blockedUntil(): number {
    return Math.max(this.#stalledUntil, this.#lifecycle.pausedUntil);
  }
}

export class SimulatedChannel<Message> {
  readonly #world: World;
  readonly #random: Random;
  readonly #lifecycle: Lifecycle;
  readonly #deliver: (messages: readonly Message[]) => void;
  #lastArrival = 0;

  constructor(world: World, random: Random, lifecycle: Lifecycle, deliver: (messages: readonly Message[]) => void) {
    this.#world = world;
    this.#random = random;
    this.#lifecycle = lifecycle;
    this.#deliver = deliver;
  }

  /** Sends one frame, encoded and decoded as between real threads. */
  send(messages: readonly Message[]): void {
    const frame = encodePooled(messages);
    const usual = 10 + this.#random.below(40);
    const delay = this.#world.hits("slowChannels") ? this.#random.logUniform(100, 300_000) : usual;
    this.#lastArrival = Math.max(this.#lastArrival, this.#world.now + Math.round(delay));
    this.#world.schedule.at(this.#lastArrival, () => {
      if (this.#lifecycle.isAlive) this.#deliver(decode(frame) as readonly Message[]);
    });
  }
}
