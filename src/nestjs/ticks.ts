/**
 * @module
 * Finds the tick for which a job of the package `cron` fires. The time of firing cannot identify a tick, since a timer
 * may be late. So the tick is noted whenever the job sets its timer, which it does in `start`, also after each tick.
 */

import { types } from "node:util";

type Callback = (this: unknown, ...args: unknown[]) => unknown;

/** The members of `CronJob` that Balsa uses. */
export interface CronJob {
  readonly cronTime: {
    readonly realDate: boolean;
    readonly source: unknown;
    readonly timeZone?: string | undefined;
    readonly utcOffset?: number | undefined;
    getTimeout(): number;
  };
  /** The only private one. Without `waitForCompletion`, nothing else reveals when a run ends. */
  _callbacks: readonly Callback[];
  readonly isActive: boolean;
  readonly waitForCompletion: boolean;
  start(): void;
  stop(): unknown;
  fireOnTick(): unknown;
  nextDate(): { toMillis(): number };
  /** When the timer last fired. A call of `fireOnTick` by the app does not change it. */
  lastDate(): Date | null;
}

export const jobMembers: readonly (keyof CronJob)[] = [
  "cronTime",
  "isActive",
  "waitForCompletion",
  "start",
  "stop",
  "fireOnTick",
  "nextDate",
  "lastDate",
  "_callbacks",
];

/** Calls `onTick` instead of the job when its timer fires. The app's own calls of `fireOnTick` still run the job. */
export function interceptTicks(job: CronJob, onTick: (tickMs: number, fire: () => unknown) => Promise<void>): void {
  const start = job.start.bind(job);
  const fire = job.fireOnTick.bind(job);
  /** The timer is set for one of these ticks. They differ if a tick passed during `start`. */
  let candidates = job.isActive ? [nextTickOf(job)] : [];
  let lastFiring = job.lastDate();
  /** One for each firing whose `fireOnTick` is still to come. Undefined for a tick from before the interception. */
  const due: (number | undefined)[] = [];

  /** `setTime` replaces the job's `cronTime`. */
  let observedTime: CronJob["cronTime"] | undefined;

  /** If the clock was set back, the job sets its timer again without `start`, for the next tick by the new time. */
  function observeTimeouts(): void {
    const { cronTime } = job;
    if (cronTime === observedTime) return;
    observedTime = cronTime;
    // Jobs may share a `cronTime`, which then has another job's wrapper.
    const inner: CronJob["cronTime"] = Object.hasOwn(cronTime, "getTimeout")
      ? { ...cronTime }
      : Object.getPrototypeOf(cronTime);
    cronTime.getTimeout = () => {
      const tickMs = nextTickOf(job);
      if (candidates.every((candidate) => tickMs < candidate)) candidates = [tickMs];
      return inner.getTimeout.call(cronTime);
    };
  }

  function noteFiring(): void {
    const firing = job.lastDate();
    if (firing === null || firing === lastFiring) return;
    lastFiring = firing;
    due.push(candidates.findLast((tickMs) => tickMs <= firing.getTime()));
  }

  observeTimeouts();
  job.start = () => {
    if (job.isActive) return;
    noteFiring();
    observeTimeouts();
    candidates = [nextTickOf(job)];
    start();
    candidates.push(nextTickOf(job));
  };
  job.fireOnTick = () => {
    noteFiring();
    if (due.length === 0) return fire();
    const tickMs = due.shift();
    return tickMs === undefined ? Promise.resolve() : onTick(tickMs, fire);
  };
}

/** Calls `fire`, and passes `onRun` the end of each asynchronous callback that it starts. That promise never rejects. */
export function observeRuns(job: CronJob, fire: () => unknown, onRun: (ended: Promise<void>) => void): unknown {
  const callbacks = job._callbacks;
  job._callbacks = callbacks.map(
    (callback) =>
      function (...args) {
        // The callback may add another.
        job._callbacks = callbacks;
        const result = callback.apply(this, args);
        if (!types.isPromise(result)) return result;
        const { promise: ended, resolve: end } = Promise.withResolvers<void>();
        onRun(ended);
        // A rejection stays the job's to handle.
        return result.finally(end);
      },
  );
  try {
    return fire();
  } finally {
    job._callbacks = callbacks;
  }
}

/** `nextDate` throws for a date that has passed. */
function nextTickOf(job: CronJob): number {
  return job.cronTime.realDate ? Number(job.cronTime.source) : job.nextDate().toMillis();
}
