/**
 * @module
 * What a process does with its directory, as a pure step function. Each step gives one task, whose result is the next
 * input. `InstanceRunner` and the simulations both perform the tasks.
 *
 * Usually, a process is `following` until it gets the lock, is then `takingOver` and `running`, and ends as `stopped`.
 * `hand-over/stop.ts` decides when to suspend and to stop, and interrupts the task. The phase changes only once that task
 * has ended, so the final backup never starts beside a running instance.
 */

import { isSuspended, newStop, type StopPlan, type StopState } from "./hand-over/stop.ts";

const conflictsMax = 8;

export type RunnerPhase =
  /** Another process may have the lock. This one is a client, and tries for the lock in each round. */
  | "following"
  /** It has the lock, and prepares an instance: its addresses, record and credentials. */
  | "takingOver"
  /** Its instance runs. */
  | "running"
  /** A task has failed. The lock is free until the next round. */
  | "retrying"
  /** A kill is expected, so no instance runs. */
  | "suspended"
  /** Another directory has taken the path. The client stays open, and can use the other members. */
  | "replaced"
  /** No instance runs again. The final backup comes first, and then the lock is released. */
  | "stopped";

export interface RunnerState {
  phase: RunnerPhase;
  /**
   * `foreign`: the last attempt at the lock has failed, or none was made. `released`: this process was the last to have
   * it, as far as it knows, and so still owes the final backup.
   */
  lock: "foreign" | "held" | "released";
  /** When `auto` resolved, by the wall clock. Until then, a failure ends the runner. */
  readyAtMs: number | null;
  /** How often a chosen address was in use before that. */
  conflicts: number;
  /** Set when the wait for a take-over has timed out. */
  hasGivenUp: boolean;
  readonly stop: StopState;
}

/** Functions, because each looks at the disk. */
export interface RunnerContext {
  /** The error if another directory has taken the path, and else null. */
  readonly replacement: () => Failure | null;
  /** The error if the directory is gone, and else null. */
  readonly absence: () => Failure | null;
  /** See `Siblings.hasNewerOffer`. */
  readonly hasNewerOffer: () => boolean;
}

export interface Failure {
  readonly cause: unknown;
  /** Whether an address that the instance has chosen itself is in use. */
  readonly isConflict?: boolean;
}

export type RunnerTask =
  /** The result is `lockTried`. */
  | { readonly kind: "tryLock" }
  /** Offer to take over, and read what the lock's owner has published. */
  | { readonly kind: "follow" }
  /** The result is `prepared`, or `done` if it was interrupted. */
  | { readonly kind: "prepare" }
  /** Run the prepared instance until it is interrupted. */
  | { readonly kind: "run" }
  /** Log the failure, and release the lock. */
  | { readonly kind: "backOff"; readonly cause: unknown }
  /** Send `idle` to `stepStop`, await its effects, and pause until the process stops or the next round is due. */
  | { readonly kind: "idle" }
  /** Pause until the next round is due, unless interrupted. The result is `round`. */
  | { readonly kind: "pause" }
  /** If `savesBackup`, send `idle` and await its effects. Then release the lock, and report the failure, if any. */
  | { readonly kind: "end"; readonly savesBackup: boolean; readonly failure: Failure | null };

export type RunnerInput =
  /** Also the first input. */
  | { readonly kind: "round" }
  | { readonly kind: "lockTried"; readonly hasLock: boolean }
  | { readonly kind: "prepared" }
  /** The result of a task that names no other. */
  | { readonly kind: "done" }
  | ({ readonly kind: "failed" } & Failure);

export function newRunner(plan: StopPlan): RunnerState {
  return { phase: "following", lock: "foreign", readyAtMs: null, conflicts: 0, hasGivenUp: false, stop: newStop(plan) };
}

/** Changes `state` in place. */
export function stepRunner(state: RunnerState, input: RunnerInput, context: RunnerContext): RunnerTask {
  switch (input.kind) {
    case "round":
      return onRound(state, context);
    case "lockTried":
      state.lock = input.hasLock ? "held" : "foreign";
      return input.hasLock ? become(state, "takingOver", { kind: "prepare" }) : { kind: "follow" };
    case "prepared":
      return become(state, "running", { kind: "run" });
    case "done":
      if (state.phase === "replaced") return stayReplaced(state);
      // An instance ends only when it is interrupted, and the next round finds the reason.
      return state.phase === "running" ? onRound(state, context) : { kind: "pause" };
    case "failed":
      // A failure to log or to unlock is not tried again.
      return state.phase === "retrying" ? becomeStopped(state, input) : onFailure(state, input, context);
  }
}

function onRound(state: RunnerState, context: RunnerContext): RunnerTask {
  if (state.stop.mode === "stopped") return becomeStopped(state, null);
  // Also in a process without the lock, which would otherwise take the other directory over.
  const replacement = context.replacement();
  if (replacement !== null) return becomeReplaced(state, replacement);
  if (isSuspended(state.stop)) return become(state, "suspended", { kind: "idle" });
  const absence = context.absence();
  if (absence !== null) return onFailure(state, absence, context);
  if (state.lock === "held") return become(state, "takingOver", { kind: "prepare" });
  // A reload replaces the older processes, so the node would move again.
  const leavesLock = state.lock === "foreign" && context.hasNewerOffer();
  return become(state, "following", { kind: leavesLock ? "follow" : "tryLock" });
}

function onFailure(state: RunnerState, failure: Failure, context: RunnerContext): RunnerTask {
  const replacement = context.replacement();
  if (replacement !== null) return becomeReplaced(state, replacement);
  // Instances on one machine may choose the same free entry of the list at the same time.
  const mayRetry = state.readyAtMs !== null || (failure.isConflict === true && ++state.conflicts <= conflictsMax);
  if (!mayRetry || state.stop.mode === "stopped") return becomeStopped(state, failure);
  return become(state, "retrying", { kind: "backOff", cause: failure.cause });
}

function becomeReplaced(state: RunnerState, replacement: Failure): RunnerTask {
  return state.readyAtMs === null ? becomeStopped(state, replacement) : stayReplaced(state);
}

/** A suspension holds the failures of the client's calls until the next `idle`. */
function stayReplaced(state: RunnerState): RunnerTask {
  return state.stop.mode === "stopped" ? becomeStopped(state, null) : become(state, "replaced", { kind: "idle" });
}

function becomeStopped(state: RunnerState, failure: Failure | null): RunnerTask {
  return become(state, "stopped", { kind: "end", savesBackup: state.stop.mode === "stopped", failure });
}

function become(state: RunnerState, phase: RunnerPhase, task: RunnerTask): RunnerTask {
  state.phase = phase;
  return task;
}

export interface TakeOverFacts {
  /** Whether the instance has to end, or may not start. */
  readonly isInterrupted: boolean;
  /** Whether the directory's node is the only member, and no other instance can ever be listed. */
  readonly isLone: boolean;
  /** Whether the running instance has yet to start the directory's node. */
  readonly isStarting: boolean;
  /** See `Siblings.isPassedOn`. */
  readonly isPassedOn: () => boolean;
}

/**
 * Whether this process starts the directory's node, or has to because the last owner relies on it. A stop waits for that
 * node. A node that has neither a vote to hand over nor a backup to save does not count.
 */
export function isTakingOver(state: RunnerState, facts: TakeOverFacts): boolean {
  if (state.readyAtMs === null || state.hasGivenUp || facts.isInterrupted) return false;
  if (facts.isLone && !state.stop.plan.restore) return false;
  return state.phase === "running" ? facts.isStarting : state.lock === "held" || facts.isPassedOn();
}
