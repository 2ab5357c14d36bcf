/**
 * @module
 * What the simulations of a queue share: seeded processes on one node, and waits on their manual clock.
 */

import { expect } from "chai";
import { Random } from "../../../scripts/stage/random.ts";
import type { Clock } from "../../../src/base/async/clock.ts";
import { TransportError } from "../../../src/client/transport/transport.ts";
import type { ManualClock } from "../../../src/testing/manual-clock.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../support/client/simulated-processes.ts";

const stepMs = 50;

export async function withProcesses<T>(seed: number, run: (processes: SimulatedProcesses) => Promise<T>): Promise<T> {
  const processes = await SimulatedProcesses.start(Date.UTC(2030, 0));
  // The client draws the pauses between its retries.
  const [draw, pauses] = [Reflect.get(Math, "random"), new Random(seed)];
  Math.random = () => pauses.next();
  try {
    return await run(processes);
  } finally {
    Math.random = draw;
    await processes.close();
  }
}

/** Delivers the request that was delayed last. May then delay the next transaction or take, or lose its response. */
export async function disturbRequests(victim: SimulatedProcess, random: Random): Promise<void> {
  // A process that is cut off delivers nothing.
  await victim.deliverDelayed().catch((cause: unknown) => expect(cause).to.be.instanceOf(TransportError));
  if (random.below(3) === 0)
    victim.onNext((body) => /"(?:then|slots)"/.test(body), random.pick(["lose response", "delay"]));
}

export function sleep(clock: Pick<Clock, "setTimer">, ms: number): Promise<void> {
  return new Promise((resolve) => clock.setTimer(ms, resolve));
}

export async function advanceUntil(clock: ManualClock, work: Promise<unknown>): Promise<void> {
  let isSettled = false;
  void Promise.allSettled([work]).then(() => (isSettled = true));
  while (!isSettled) await clock.advance(stepMs);
  await work;
}
