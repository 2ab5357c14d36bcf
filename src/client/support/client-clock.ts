/**
 * @module
 * Gives the code that is built on a client, such as caches and adapters, that client's clock without a public member.
 */

import { type Clock, systemClock } from "../../base/async/clock.ts";

const clocks = new WeakMap<object, Clock>();

export function setClockOf(client: object, clock: Clock): void {
  clocks.set(client, clock);
}

/** The system's clock for an object that is no client, such as a test double. */
export function clockOf(client: object): Clock {
  return clocks.get(client) ?? systemClock;
}
