/**
 * @module
 * How a closing member waits for its removal, as a step function. It is apart from the loop, because a thread of its own
 * runs it while the process exits. Each step gives lines to log, and one task whose result is the next input.
 */

import { type LogLevel } from "../../base/logger.ts";
import { type DepartingNode, Departure, type DepartureView } from "../decide/departure.ts";
import type { Poll } from "../decide/types.ts";
import type { LeaveLimits } from "../hand-over/deadlines.ts";
import { stillWaitingPrefix } from "../hand-over/ending.ts";

const checkMs = 100;
/** Once the removal is requested. All voters may be leaving at once, and their polls must not slow the leader down. */
const recheckMs = 400;
/** Once the wait has lasted `removalMs`. The end of the removal interrupts this pause. */
const slowRecheckMs = 1_000;
const promotionMsMax = 2_000;
/** A longer wait is logged as a warning, since it delays the end of the process. */
const quietMs = 5_000;
/** The interval of the warnings during an extended wait. */
const reminderMs = 10_000;
/** A voter that needs no successor is usually removed within this time. */
export const removalMs = 1_000;
/** How long a peer or a list that hangs may delay a survey. */
export const pollMsMax = 250;

/** `left`: the directory holds no member now. `passedOn`: another process is responsible. `stays`: it holds a member. */
export type LeaveOutcome = "left" | "passedOn" | "stays";

export interface LogEffect {
  readonly kind: "log";
  readonly level: LogLevel;
  readonly message: string;
}

export type LeavingTask =
  /** Offer the directory to a sibling. */
  | { readonly kind: "passOn" }
  /**
   * If `requestsRemoval`, first ask for the removal. Pause, then poll the others and observe the node. If the request
   * ends before that, the result is `removalEnded`.
   */
  | { readonly kind: "survey"; readonly afterMs: number; readonly requestsRemoval: boolean }
  /** End the request for the removal, if there is one. The result is `removalEnded`. */
  | { readonly kind: "cancelRemoval" }
  /** Pause, then poll the others. */
  | { readonly kind: "poll"; readonly afterMs: number }
  | { readonly kind: "end"; readonly outcome: LeaveOutcome };

export type LeavingInput =
  | { readonly kind: "start" }
  /** `backupMs`: the time that a backup before the offer has taken. It counts towards the wait. */
  | { readonly kind: "offered"; readonly isPassedOn: boolean; readonly backupMs?: number }
  | {
      readonly kind: "surveyed";
      readonly polls: readonly Poll[];
      readonly view: DepartureView;
      readonly isRunning: boolean;
    }
  | { readonly kind: "removalEnded"; readonly hasLeft: boolean }
  | { readonly kind: "polled"; readonly polls: readonly Poll[] };

export interface LeavingState {
  readonly node: DepartingNode;
  readonly departure: Departure;
  readonly limits: LeaveLimits;
  /** The current limit of the wait for the removal. It rises while a successor is expected. */
  waitMsMax: number;
  /** After how long a wait the next reminder is due. */
  reminderDueMs: number;
  /** When the wait for the removal began, and later the wait for the successor's promotion. */
  waitingSinceMs: number;
  /** When the removal last seemed possible. */
  possibleAtMs: number;
  survey: Extract<LeavingInput, { kind: "surveyed" }> | null;
  isRequested: boolean;
  hasWarned: boolean;
  hasStartedBackup: boolean;
  hadSuccessor: boolean;
  /** Why the node stays a member, if it does. */
  reason: string;
}

export interface LeavingEffects {
  readonly lines: readonly LogEffect[];
  readonly task: LeavingTask;
  /** With `restore`: start a backup that is not a final one, and abort it at the end. */
  readonly startsBackup?: boolean;
}

export function newLeaving(node: DepartingNode, limits: LeaveLimits): LeavingState {
  return {
    node,
    departure: new Departure(node, limits.hasGrace),
    limits,
    waitMsMax: limits.waitMsMax,
    reminderDueMs: limits.waitMsMax,
    waitingSinceMs: 0,
    possibleAtMs: 0,
    survey: null,
    isRequested: false,
    hasWarned: false,
    hasStartedBackup: false,
    hadSuccessor: false,
    reason: "its node has stopped",
  };
}

export function stepLeaving(state: LeavingState, input: LeavingInput, nowMs: number): LeavingEffects {
  switch (input.kind) {
    case "start":
      return { lines: [], task: { kind: "passOn" } };
    case "offered":
      if (input.isPassedOn) return end(state, "passedOn", "stays a member: another process takes over its directory");
      state.waitingSinceMs = nowMs - (input.backupMs ?? 0);
      state.possibleAtMs = nowMs;
      return { lines: [], task: { kind: "survey", afterMs: 0, requestsRemoval: false } };
    case "surveyed":
      state.survey = input;
      return onSurvey(state, input, nowMs);
    case "removalEnded":
      if (!input.hasLeft) return stay(state, nowMs);
      state.waitingSinceMs = nowMs;
      return state.hadSuccessor ? { lines: [], task: { kind: "poll", afterMs: 0 } } : left(state);
    case "polled": {
      // In a replacement, the leader promotes the successor right after the removal.
      const isDone = isPromoted(state.node, input.polls) || nowMs - state.waitingSinceMs >= promotionMsMax;
      return isDone ? left(state) : { lines: [], task: { kind: "poll", afterMs: checkMs } };
    }
  }
}

function onSurvey(state: LeavingState, survey: NonNullable<LeavingState["survey"]>, nowMs: number): LeavingEffects {
  const { departure, limits } = state;
  const { polls, view } = survey;
  const waitedMs = nowMs - state.waitingSinceMs;
  const awaitsJobs = departure.isNeededByJobs(view, polls);
  const isExtended = awaitsJobs || (view.state === "voter" && departure.justifiesLongWait(view, polls));
  // The limit never falls, because a successor no longer counts once it votes, which may precede the removal.
  if (isExtended) state.waitMsMax = Math.min(waitedMs + limits.waitMsMax, limits.extendedMsMax);
  const remainingMs = state.waitMsMax - waitedMs;
  state.hadSuccessor ||= view.state === "voter" && departure.expectsSuccessor(view, polls);
  if (!survey.isRunning) return giveUp(state, "its node has stopped");
  if (remainingMs <= 0) return giveUp(state, `it was not removed within ${secondsOf(state.waitMsMax)} s`);
  const obstacle = departure.obstacle(view, polls);
  const mayWait = obstacle === null || awaitsJobs;
  if (mayWait) state.possibleAtMs = nowMs;
  else if (nowMs - state.possibleAtMs >= obstacle.graceMs) return giveUp(state, obstacle.reason);

  const requestsRemoval = obstacle === null && !state.isRequested;
  state.isRequested ||= requestsRemoval;
  const message = dueWarning(state, waitedMs, isExtended ? limits.extendedMsMax : state.waitMsMax, awaitsJobs);
  const startsBackup = !state.hasStartedBackup && mayWait && waitsAsVoter(state, view, nowMs);
  state.hasStartedBackup ||= startsBackup;
  const usualMs = waitedMs < removalMs ? recheckMs : slowRecheckMs;
  const afterMs = Math.min(mayWait ? usualMs : checkMs, remainingMs);
  return {
    lines: message === null ? [] : [{ kind: "log", level: "warn", message }],
    task: { kind: "survey", afterMs, requestsRemoval },
    startsBackup,
  };
}

function dueWarning(state: LeavingState, waitedMs: number, limitMs: number, awaitsJobs: boolean): string | null {
  const jobs = awaitsJobs ? "the jobs of another instance, which need this vote" : null;
  if (waitedMs >= state.reminderDueMs) {
    state.reminderDueMs = waitedMs + reminderMs;
    return `${stillWaitingPrefix}${jobs ?? "a newcomer that copies the data"}, for up to ${secondsOf(limitMs - waitedMs)} s more`;
  }
  if (state.hasWarned || waitedMs < quietMs) return null;
  state.hasWarned = true;
  return `waiting up to ${secondsOf(limitMs)} s for ${jobs ?? "another instance to take over"}`;
}

function secondsOf(ms: number): number {
  return Math.round(ms / 100) / 10;
}

/** Whether the node needs a successor, or its removal takes longer than usual for another reason. */
function waitsAsVoter({ node, waitingSinceMs }: LeavingState, view: DepartureView, nowMs: number): boolean {
  const isNeeded = view.members.filter(({ role }) => role === "voter").length <= node.expect;
  return view.state === "voter" && (isNeeded || nowMs - waitingSinceMs >= removalMs);
}

function giveUp(state: LeavingState, reason: string): LeavingEffects {
  state.reason = reason;
  return { lines: [], task: { kind: "cancelRemoval" } };
}

const restartAdvice = "Unless all instances are stopping, start it again on its directory: the others have no majority";
const slowCopyAdvice =
  "A listed newcomer is still starting or copying the data. If the cluster loses its majority, and does not recover " +
  "by itself with `backups.restore`, start the old instances again on their directories. Before the next deploy, add " +
  "a readiness check, or give the instances more CPU";
const graceAdvice = ", or a longer grace period with the option `grace`";

function stay(state: LeavingState, nowMs: number): LeavingEffects {
  const { survey, departure, reason } = state;
  const hasTimedOut = nowMs - state.waitingSinceMs >= state.limits.extendedMsMax;
  const newcomerAdvice = hasTimedOut ? slowCopyAdvice + graceAdvice : slowCopyAdvice;
  const advice = [
    // When all instances stop, the others may get their signal a moment later.
    ...(survey !== null && departure.strandsOthers(survey.view, survey.polls) ? [restartAdvice] : []),
    ...(survey !== null && departure.abandonsNewcomer(survey.view, survey.polls) ? [newcomerAdvice] : []),
  ];
  return end(state, "stays", [`stays a member: ${reason}`, ...advice].join(". "), advice.length > 0 ? "error" : "info");
}

function left(state: LeavingState): LeavingEffects {
  return end(state, "left", "has left its cluster");
}

function end(
  { node }: LeavingState,
  outcome: LeaveOutcome,
  text: string,
  level: LogEffect["level"] = "info",
): LeavingEffects {
  return { lines: [{ kind: "log", level, message: `${node.nodeId} ${text}` }], task: { kind: "end", outcome } };
}

function isPromoted({ clusterId, expect }: DepartingNode, polls: readonly Poll[]): boolean {
  const nodes = polls.flatMap((poll) => ("status" in poll ? (poll.status.node ?? []) : []));
  return nodes.filter((node) => node.clusterId === clusterId && node.state === "voter").length >= expect;
}
