/**
 * @module
 * The timeline of a stop: how the grace period is divided. `stop.ts` has what happens at each point.
 *
 * This is a voter with backups and a `grace` of 40 s, whose app calls `close()` on SIGTERM at 0 s:
 *
 *       0 s  The period starts. Workers take no further item, and the node starts to leave its cluster.
 *      10 s  Other tasks are no longer awaited. Running jobs delay this, but not beyond their own time (`tasksMs`).
 *      20 s  Running jobs are cut (`jobsMs`).
 *            The wait for a successor ends (`leave`). The node then stops, after its open requests (`requestsMs`).
 *      30 s  If the app still has not closed, the instance is suspended for the final backup (`finalBackupMs`).
 *      40 s  The kill. The backup's retries end just before it (`backups/attempts.ts`).
 *     340 s  If no kill has come, a suspended instance starts its node again (`lateKillMs` in `stop.ts`).
 *
 * Each step starts as soon as the one before it has ended. Without backups, the wait for a successor lasts until 35 s.
 */

import { leaveMsMax } from "../../cluster/options/defaults.ts";

const unlimited = Number.POSITIVE_INFINITY;
/** How long a stop waits for tasks whose `run` ignores its signal. Their turns then end with their leases. */
export const tasksStopMsMax = 10_000;
/** How long a process that stops waits for its directory's node to start, so that the node can hand over. */
export const takeOverMsMax: number = leaveMsMax;
/** Without `grace`, the kill may come after 10 s, as with `docker stop`. */
const frameworkMsBeforeBackup = 2_000;
/** Without a final backup, the node and the app get this long to stop. */
const stopMs = 5_000;
/** Unlike a periodic backup, a final one first stops the node, replays its log, and writes a local file. */
const finalCostFactor = 2;

/** When a process was asked to stop, and how much time the platform gives it. Plain data. */
export interface StopTime {
  /** The option `grace`. */
  readonly graceMs: number | undefined;
  /** By the wall clock, which all threads share. Null until the process is asked to stop. */
  readonly stopAtMs: number | null;
}

/** How far a stop has come. Its times are durations from now, so no rule depends on a clock. */
export interface StopProgress {
  readonly graceMs: number | undefined;
  readonly restore: boolean;
  /** The rest of the grace period. Null without `grace`. */
  readonly remainingMs: number | null;
  /**
   * The time until the earliest kill, which is sooner if a blocked event loop may have delayed the signal. Null unless
   * the app has survived a signal, and has `restore`.
   */
  readonly earliestKillMs: number | null;
  /** The rest of the wait for the workers' jobs, which is negative after its end. Null unless such a wait has begun. */
  readonly jobsLeftMs: number | null;
  /** Whether jobs still ran at the end of that wait. */
  readonly hasCutJobs: boolean;
  /** Whether the directory may hold a voter, even one that does not run. */
  readonly mayVote: boolean;
  /** How long the slowest of the recent backups took; 0 if there was none. */
  readonly backupMs: number;
  /** Whether a final backup follows if the node stops now. `urgent`: the instance is suspended for it. */
  readonly finalBackup: "none" | "due" | "urgent";
}

/** How long each step of a stop may take, if it starts now. The fields are in the order of the steps. */
export interface Deadlines {
  /** The wait of a framework's module for the app's own work. Infinity leaves the limit to the module. */
  readonly frameworkMs: number;
  /** The wait for the jobs of workers with `drain`. */
  readonly jobsMs: number;
  /** The wait for the client's tasks. */
  readonly tasksMs: number;
  /** The wait for a node that this process is still starting, after it has taken the directory over. */
  readonly takeOverMs: number;
  readonly leave: LeaveLimits;
  /** The node's wait for its open requests. Infinity leaves the limit to the node. */
  readonly requestsMs: number;
  /** The time until the final backup has to start. Infinity unless a kill is expected at a known time. */
  readonly finalBackupMs: number;
}

/** How long a member waits for its removal. */
export interface LeaveLimits {
  readonly waitMsMax: number;
  /** The limit while a successor runs or is listed. */
  readonly extendedMsMax: number;
  /** The limit of the backup before another process takes the directory over. Default: `waitMsMax`. */
  readonly passOnMsMax?: number;
  /** With `grace`, a voter also waits for a newcomer that has stalled. */
  readonly hasGrace?: boolean;
}

export function deadlinesOf(stop: StopProgress): Deadlines {
  const { graceMs = 0, restore, remainingMs, earliestKillMs, jobsLeftMs, mayVote } = stop;
  const hasGrace = remainingMs !== null;
  const lastStepMs = lastStepMsOf(graceMs);

  // The final backup reserves twice the slowest recent backup, but at least a quarter and at most half of the period.
  const reservedMs = Math.min(Math.max(graceMs / 4, finalCostFactor * stop.backupMs), graceMs / 2);
  const finalBackupMs =
    hasGrace && earliestKillMs !== null ? Math.max(0, Math.ceil(earliestKillMs - reservedMs)) : unlimited;
  // Each wait before that backup leaves half of the remaining period. A voter's waits also leave the reserved time.
  const waitMs = hasGrace && restore ? Math.floor(remainingMs / 2) : unlimited;
  const nodeWaitMs = mayVote ? Math.min(waitMs, finalBackupMs) : waitMs;

  // The app's shutdown, the hand-over and the final backup all follow the framework's wait.
  const frameworkMsWithoutGrace = restore ? frameworkMsBeforeBackup : unlimited;
  const frameworkMs = hasGrace ? Math.floor(remainingMs / 4) : frameworkMsWithoutGrace;

  // Jobs run until half of the period has passed. The period of a signal that was delayed has started earlier.
  const untilHalfMs = hasGrace ? (earliestKillMs ?? remainingMs) - graceMs / 2 : 0;
  const jobsMs = Math.max(0, Math.floor(jobsLeftMs ?? untilHalfMs));
  // After a wait for jobs, the tasks get only what is left of it. Nothing waits long again for a job that was cut.
  const afterJobsMs = jobsLeftMs === null ? unlimited : jobsMs;
  const tasksMs = Math.min(tasksStopMsMax, waitMs, Math.max(lastStepMs, stop.hasCutJobs ? 0 : afterJobsMs));

  const usualMs = Math.min(leaveMsMax, nodeWaitMs);
  const extendedMs = Math.max(usualMs, Math.min((remainingMs ?? 0) - stopMs, nodeWaitMs));
  // The hand-over has run beside the jobs, so it ends when it would have without them.
  const laterMs = restore && mayVote ? 0 : Math.max(0, graceMs / 2 - stopMs);
  const besideJobsMs = Math.max(lastStepMs, afterJobsMs + laterMs);
  const leave = {
    waitMsMax: Math.min(usualMs, besideJobsMs),
    extendedMsMax: Math.min(extendedMs, besideJobsMs),
    passOnMsMax: usualMs,
    hasGrace,
  };

  const requestsMs = { none: unlimited, due: nodeWaitMs, urgent: 0 }[stop.finalBackup];
  const takeOverMs = Math.min(takeOverMsMax, waitMs);
  return { frameworkMs, jobsMs, tasksMs, takeOverMs, leave, requestsMs, finalBackupMs };
}

/** What a step still gets after the workers' jobs have used up its time: the record of their end, or a removal. */
export function lastStepMsOf(graceMs = 0): number {
  return Math.min(1_000, Math.floor(graceMs / 20));
}

/** The first request starts the grace period. A process that has outlived that period gets a new one. */
export function withStopRequest(time: StopTime, wallMs: number): StopTime {
  const { graceMs = unlimited, stopAtMs } = time;
  const isRunning = stopAtMs !== null && stopAtMs <= wallMs && wallMs < stopAtMs + graceMs;
  return isRunning ? time : { ...time, stopAtMs: wallMs };
}

/** Null without `grace`. */
export function msUntilKill(time: StopTime, wallMs: number): number | null {
  const { graceMs, stopAtMs } = withStopRequest(time, wallMs);
  return graceMs === undefined ? null : (stopAtMs ?? wallMs) + graceMs - wallMs;
}
