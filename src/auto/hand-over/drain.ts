/**
 * @module
 * Lets a framework's module fit its wait for the app's work into the grace period, and name that work in a warning. It
 * may have only the client of the instance.
 */

type StartDrain = (usualMs: number) => number;

const byClient = new WeakMap<object, StartDrain>();
const jobsByClient = new WeakMap<object, () => readonly string[]>();

export function setDrainOf(client: object, start: StartDrain): void {
  byClient.set(client, start);
}

/** Starts the grace period of the client's instance, if it has one, and returns the limit of the wait. */
export function startDrain(client: object, usualMs: number): number {
  return byClient.get(client)?.(usualMs) ?? usualMs;
}

export function setRunningJobsOf(client: object, names: () => readonly string[]): void {
  jobsByClient.set(client, names);
}

/** The names of the framework's jobs that run now. */
export function runningJobsOf(client: object): readonly string[] {
  return jobsByClient.get(client)?.() ?? [];
}
