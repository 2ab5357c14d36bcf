/**
 * @module
 * The order of a stop, as a pure step function: when the instance leaves, when its node stops, and when the final backup
 * is saved. If an app with `restore` does not close in time, the instance is suspended, so that the backup precedes the
 * kill. `deadlines.ts` has the time of each step. `InstanceRunner` and the simulations both perform the effects.
 *
 * An app that survives SIGTERM sends `stopRequested`, and its node starts to leave. `close()` then sends `closing`, and
 * `draining` if jobs run. It waits for the jobs, the tasks and a node that still starts, and sends `stop`. The instance
 * waits for its removal, stops its node, and ends. On `idle`, a voter that has not left saves the final backup. A signal
 * without a listener waits for the jobs too. Threads then leave and save, as at an exit, while the main thread blocks.
 *
 * The process keeps the directory's lock until the period ends. Other processes on the directory that have received the
 * signal are suspended in the last quarter of their period, and so do not take the lock. The exception is a process on
 * which the lock's last owner relies to start the node. A suspension can also start after the period, as when the event
 * loop was blocked until then.
 *
 * A suspended instance ends as in `close()`, but does not try to leave. The node stays stopped well beyond the grace
 * period, because a node that started before a late kill would outdate its final backup. A new instance then starts on
 * the directory, with the checks and markers of any restart, and tries to leave.
 *
 * After slow backups, the suspension starts earlier, but not before half of the period has passed. A later `close()` or
 * exit saves another backup only if this one has failed, or the node has started again. Without `grace`, the node runs
 * until `close()` or the exit, an open request delays the backup by up to 3 s, and the warning about a slow app comes
 * after 10 s.
 *
 * The node of a suspended instance starts again five minutes after the period, counted from the last SIGTERM. A newly
 * started process, such as a worker that pm2 has replaced, can take the directory once the period has ended.
 */

import {
  type Deadlines,
  deadlinesOf,
  msUntilKill,
  type StopProgress,
  type StopTime,
  withStopRequest,
} from "./deadlines.ts";
import { type Ending, type FinalOutcome, isFinalBackupDue } from "./ending.ts";

const checkMs = 100;
/** When the warning comes without `grace`. */
const warningMs = 10_000;
/**
 * A kill may be late. A node that started just before it would outdate its final backup. So a suspension ends this long
 * after the period of the last signal.
 */
const lateKillMs = 300_000;
/**
 * Before a signal, ticks only measure stalls. They miss at most a tenth of the time that the final backup gets. A
 * signal's listener cannot tell when the signal was sent. If the event loop stalled just before the listener ran, the
 * suspension starts earlier by the stall's length, at most by half of the period. The signal may also have come at the
 * stall's end. So for the backup's retries and the end of the suspension, the period starts when the listener runs.
 */
const ticksPerPeriod = 40;
const listedNamesMax = 10;

export type StopPlan = StopTime & { readonly restore: boolean };

/** A grace period by the monotonic clock. Without `grace`, it never ends. */
interface Period {
  /** The earliest and latest time of a punctual kill. They differ if the period may have started before the listener ran. */
  readonly killAtMs: number;
  readonly endAtMs: number;
  /** When no kill is expected any more. It counts from the last signal, since an earlier one may have been a stray. */
  readonly expiresAtMs: number;
}

export interface StopState {
  plan: StopPlan;
  /** What the app wants. `closing`: it was asked to stop, or has called `close()`. `stopped`: the instance ends for good. */
  mode: "staying" | "closing" | "stopped";
  /**
   * `suspending`: the node stops, and the final backup follows. `suspended`: that backup has ended. `overdue`: the period
   * has ended too, and the directory is free.
   */
  phase: "running" | "suspending" | "suspended" | "overdue";
  /** Set while a kill is expected after a signal that the app has survived. Always null without `restore`. */
  period: Period | null;
  /** When the wait for the workers' jobs ends at the latest: after half of the grace period. Null without such a wait. */
  drainEndMs: number | null;
  backup: FinalOutcome | "saving";
  /** Whether a final backup has ended, and no other attempt is to follow. */
  isBackupSettled: boolean;
  isCheckingSiblings: boolean;
  /** When the caller sends the next `tick`. */
  dueAtMs: number;
  /** How late the last `tick` was. */
  lateMs: number;
}

export interface StopContext
  extends Omit<Ending, "restore">,
    Pick<StopProgress, "mayVote" | "backupMs" | "hasCutJobs"> {
  readonly nowMs: number;
  readonly wallMs: number;
  /** Whether the directory's last owner relies on another process to start the node. */
  readonly isPassedOn: () => boolean;
  /** The names of the tasks that still run. Null if the app has called `close()`. */
  readonly openTasks: () => readonly string[] | null;
}

export type StopInput =
  | { readonly kind: "tick" }
  /** Any event after which the platform may count the grace period. */
  | { readonly kind: "startPeriod" }
  /** A signal on which the instance leaves, while the process keeps running. */
  | { readonly kind: "stopRequested" }
  /** Like `stopRequested`, and the stop waits for the workers' jobs. Only with `grace`. */
  | { readonly kind: "draining" }
  /** `close()` has been called, and `stop` follows. */
  | { readonly kind: "closing" }
  | { readonly kind: "stop" }
  | { readonly kind: "siblingsChecked"; readonly hasLiveOffer: boolean }
  /** After `suspend` or `stop`: neither the instance nor a final backup runs. Repeated during a suspension. */
  | { readonly kind: "idle" }
  | { readonly kind: "backupEnded"; readonly outcome: FinalOutcome };

export type StopEffect =
  /** From now on, neither siblings nor peers count on this process. */
  | { readonly kind: "markClosing" }
  | { readonly kind: "startLeaving" }
  /** Find out whether a sibling would take the node over, and send `siblingsChecked`. */
  | { readonly kind: "checkSiblings" }
  /** End the instance, and hold the failures of the client's calls until `releaseFailures`. */
  | { readonly kind: "suspend" }
  | { readonly kind: "releaseFailures" }
  /** End the instance for good. */
  | { readonly kind: "stop" }
  /** Save the final backup, and send `backupEnded`. */
  | { readonly kind: "saveBackup" }
  | { readonly kind: "unlock" }
  | { readonly kind: "restart" }
  | { readonly kind: "log"; readonly level: "info" | "warn"; readonly message: string };

export function newStop(plan: StopPlan): StopState {
  return {
    plan,
    mode: "staying",
    phase: "running",
    period: null,
    drainEndMs: null,
    backup: "none",
    isBackupSettled: false,
    isCheckingSiblings: false,
    dueAtMs: Number.POSITIVE_INFINITY,
    lateMs: 0,
  };
}

/** Changes `state` in place. The caller sends `tick` at the start, and then at `state.dueAtMs`. */
export function stepStop(state: StopState, input: StopInput, context: StopContext): readonly StopEffect[] {
  switch (input.kind) {
    case "tick":
      return onTick(state, context);
    case "startPeriod":
      startPeriod(state, context);
      return [];
    case "stopRequested":
    case "draining":
      startPeriod(state, context);
      expectKill(state, context);
      if (input.kind === "draining")
        state.drainEndMs = context.nowMs + deadlinesAt({ ...state, drainEndMs: null }, context).jobsMs;
      if (state.mode !== "staying") return [];
      state.mode = "closing";
      return [{ kind: "markClosing" }, { kind: "startLeaving" }];
    case "closing":
      startPeriod(state, context);
      if (state.mode === "staying") state.mode = "closing";
      return [{ kind: "markClosing" }];
    case "stop":
      state.mode = "stopped";
      state.dueAtMs = Number.POSITIVE_INFINITY;
      return [{ kind: "stop" }];
    case "siblingsChecked":
      state.isCheckingSiblings = false;
      return input.hasLiveOffer || state.mode === "stopped" ? [] : onBackupAtRisk(state, context);
    case "idle":
      return onIdle(state, context);
    case "backupEnded":
      state.backup = input.outcome;
      state.isBackupSettled = input.outcome !== "failed" || state.mode === "stopped";
      return endSuspending(state);
  }
}

/** Whether a final backup follows once the node has stopped. */
export function needsBackup(state: StopState, ending: Omit<Ending, "restore">): boolean {
  return !state.isBackupSettled && isFinalBackupDue({ ...ending, restore: state.plan.restore });
}

/** A suspended instance ends without trying to leave. */
export function isSuspended({ phase }: StopState): boolean {
  return phase !== "running";
}

/** The deadlines from now on. Both clocks end here: the wall clock of the plan, and the monotonic one of the period. */
export function deadlinesAt(state: StopState, context: StopContext): Deadlines {
  const { plan, period, drainEndMs } = state;
  const { nowMs, wallMs, mayVote, backupMs, hasCutJobs } = context;
  const savesNothing = state.mode === "staying" || !mayVote || !needsBackup(state, context);
  const urgency = isSuspended(state) ? "urgent" : "due";
  return deadlinesOf({
    graceMs: plan.graceMs,
    restore: plan.restore,
    remainingMs: msUntilKill(plan, wallMs),
    earliestKillMs: period === null ? null : period.killAtMs - nowMs,
    jobsLeftMs: drainEndMs === null ? null : drainEndMs - nowMs,
    hasCutJobs,
    mayVote,
    backupMs,
    finalBackup: savesNothing ? "none" : urgency,
  });
}

function startPeriod(state: StopState, { wallMs }: StopContext): void {
  state.plan = { ...state.plan, ...withStopRequest(state.plan, wallMs) };
}

/** A signal within a period repeats the first. A later one starts another period, and repeats a failed backup. */
function expectKill(state: StopState, { nowMs, wallMs }: StopContext): void {
  const { plan, period } = state;
  if (!plan.restore || state.mode === "stopped") return;
  const { graceMs = Number.POSITIVE_INFINITY } = plan;
  const expiresAtMs = nowMs + graceMs + lateKillMs;
  if (period !== null && nowMs < period.endAtMs) {
    state.period = { ...period, expiresAtMs };
    return;
  }
  // The signal may have waited for a blocked event loop. Either the timer or the listener runs first afterwards.
  const stallMs = state.lateMs + Math.max(0, nowMs - state.dueAtMs);
  const killInMs = Math.min(msUntilKill(plan, wallMs) ?? graceMs, graceMs - Math.min(stallMs, graceMs / 2));
  state.period = { killAtMs: nowMs + killInMs, endAtMs: nowMs + graceMs, expiresAtMs };
  state.dueAtMs = plan.graceMs === undefined ? nowMs + warningMs : nowMs;
  if (isSuspended(state) && state.backup === "failed") state.phase = "suspending";
}

function onTick(state: StopState, context: StopContext): readonly StopEffect[] {
  const { nowMs } = context;
  state.lateMs = Math.max(0, nowMs - state.dueAtMs);
  state.dueAtMs = nowMs + tickPauseMsOf(state);
  if (state.period === null || state.mode === "stopped" || isSuspended(state) || state.isCheckingSiblings) return [];
  if (nowMs >= state.period.expiresAtMs) state.period = null;
  const hasGrace = state.plan.graceMs !== undefined;
  if (hasGrace && deadlinesAt(state, context).finalBackupMs > 0) return [];
  // Another process runs the node, and this one would start it again after that process's final backup.
  if (!context.isOwner) return hasGrace && !context.isPassedOn() ? [suspend(state)] : [];
  state.isCheckingSiblings = context.mayVote && needsBackup(state, context);
  return state.isCheckingSiblings ? [{ kind: "checkSiblings" }] : [];
}

function tickPauseMsOf({ plan: { restore, graceMs }, mode, period }: StopState): number {
  if (!restore || graceMs === undefined || mode === "stopped") return Number.POSITIVE_INFINITY;
  return period === null ? Math.max(checkMs, graceMs / ticksPerPeriod) : checkMs;
}

function onBackupAtRisk(state: StopState, context: StopContext): readonly StopEffect[] {
  if (state.plan.graceMs === undefined) {
    const risk = `${warningMs / 1_000} s after the stop signal, and a kill would prevent the final backup`;
    return warnOfOpenApp(`${risk}. Set \`grace\` (BALSA_GRACE_PERIOD), so that it is saved in time`, context);
  }
  const seconds = Math.round(((state.period?.killAtMs ?? 0) - context.nowMs) / 100) / 10;
  const when = `${seconds > 0 ? `${seconds} s before` : "by"} the end of its grace period`;
  return [suspend(state), ...warnOfOpenApp(`${when}, so its node stops now for the final backup`, context)];
}

function suspend(state: StopState): StopEffect {
  state.phase = "suspending";
  return { kind: "suspend" };
}

function endSuspending(state: StopState): readonly StopEffect[] {
  if (state.phase !== "suspending") return [];
  state.phase = "suspended";
  return [{ kind: "releaseFailures" }];
}

function onIdle(state: StopState, context: StopContext): readonly StopEffect[] {
  if (state.mode === "stopped" || state.phase === "suspending") {
    if (!needsBackup(state, context)) return endSuspending(state);
    state.backup = "saving";
    return [{ kind: "saveBackup" }];
  }
  if (state.period === null || !isSuspended(state)) return [];
  const restartInMs = state.period.expiresAtMs - context.nowMs;
  if (restartInMs <= 0) return restart(state, context);
  if (context.nowMs < state.period.endAtMs || state.phase === "overdue") return [];
  state.phase = "overdue";
  const message =
    "the grace period has ended, but the kill may still come, so the node stays stopped for another " +
    `${Math.ceil(restartInMs / 1_000)} s. Restart the process to run the node sooner`;
  return context.isOwner ? [{ kind: "unlock" }, { kind: "log", level: "warn", message }] : [];
}

function restart(state: StopState, { isOwner }: StopContext): readonly StopEffect[] {
  state.phase = "running";
  state.period = null;
  state.backup = "none";
  state.isBackupSettled = false;
  const effects = [{ kind: "restart" }, { kind: "startLeaving" }] as const;
  const message = "the process has outlived its grace period, so its node starts again";
  return isOwner ? [...effects, { kind: "log", level: "info", message }] : effects;
}

function warnOfOpenApp(detail: string, { openTasks }: StopContext): readonly StopEffect[] {
  const tasks = openTasks();
  if (tasks === null) return [];
  return [{ kind: "log", level: "warn", message: `the app had not closed ${detail}. ${describeTasks(tasks)}` }];
}

function describeTasks(tasks: readonly string[]): string {
  const names = [...new Set(tasks)];
  if (names.length === 0) return "No task of Balsa still runs: check what the app awaits before close()";
  return `These tasks still run: ${listNames(names)}`;
}

/** The first few names, and the number of the others. */
export function listNames(names: readonly string[]): string {
  const more = names.length > listedNamesMax ? `, and ${names.length - listedNamesMax} more` : "";
  return names.slice(0, listedNamesMax).join(", ") + more;
}
