/**
 * @module
 * How long an instance waits for a network that may still be coming up.
 */

import { realClock } from "../../base/async/clock.ts";

export const addressWaitMs = 30_000;

/** `ownAddress`: the machine lacks the instance's address. `connection`: no listed peer accepts a connection. */
export type MissingFact = "ownAddress" | "connection";

/** The time limits of one start. */
export class AddressWait {
  readonly #nowMs: () => number;
  readonly #missingSinceMs = new Map<MissingFact, number>();

  constructor(nowMs: () => number = () => realClock.monotonic()) {
    this.#nowMs = nowMs;
  }

  /** Each limit counts from the first call for its fact, so that an earlier wait, as for DNS, does not use it up. */
  mayWaitFor(fact: MissingFact): boolean {
    const nowMs = this.#nowMs();
    const sinceMs = this.#missingSinceMs.get(fact) ?? nowMs;
    this.#missingSinceMs.set(fact, sinceMs);
    return nowMs - sinceMs < addressWaitMs;
  }
}
