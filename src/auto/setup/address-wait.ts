/**
 * @module
 * How long an instance waits for a network that may still be coming up.
 *
 * - A fixed list without an address of the machine, or an address that cannot be bound yet (EADDRNOTAVAIL), is a
 *   StartError after 30 s. A port that is in use is one at once.
 * - If DNS or a function lists no address of the machine, and no peer accepts a connection, the instance uses the local
 *   address of the route to the peers after 30 s. If it was last ready at that address, it does so at once, unless it
 *   was listed under it and every entry has changed since.
 * - With `advertiseHttp` and no `http`, it listens on 0.0.0.0 after 30 s in which neither that name nor a peer
 *   resolves.
 * - If its own name resolves to loopback, as on Debian, and another name does not resolve, it listens on 0.0.0.0 if it
 *   may.
 *
 * An instance without peers does not wait, and `signal` ends each wait.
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
