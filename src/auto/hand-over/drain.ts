/**
 * @module
 * Lets a framework's module fit its wait for the app's work into the grace period. It may have only the client of the
 * instance.
 */

type StartDrain = (usualMs: number) => number;

const byClient = new WeakMap<object, StartDrain>();

export function setDrainOf(client: object, start: StartDrain): void {
  byClient.set(client, start);
}

/** Starts the grace period of the client's instance, if it has one, and returns the limit of the wait. */
export function startDrain(client: object, usualMs: number): number {
  return byClient.get(client)?.(usualMs) ?? usualMs;
}
