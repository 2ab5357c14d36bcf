/**
 * @module
 * The requests of a managed cluster's member, as a step function. Each step gives one task, whose result is the next
 * input.
 *
 * Only a member's response counts as proof of a drop, because a member responds after a read barrier. This node's own
 * configuration proves nothing: it may predate the node's admission, or never receive its removal.
 *
 * On a small host, requests take processor time from the newcomer's copy, so the leaving member and the newcomer send
 * few.
 */

import type { MemberIntent } from "../../actors/ingress/request.ts";
import type { Observation } from "./observation.ts";

export const retryMs = 100;
/** How soon a confirmed member checks that it is ready. */
const checkMs = 500;
/** A removal that has not come after this many requests waits for a successor, whose copy needs the processors. */
const eagerLeaveRequests = 5;
const leaveRepeatMs = 1_500;
/** The pause of a member that is ready. An observation to the contrary ends it. */
const restMs = 60_000;

export interface MemberState {
  /** False for a founder. */
  readonly mayJoin: boolean;
  /** The standbys whose slot it may still take, in order of preference. It tries each only once. */
  readonly displaces: string[];
  intent: MemberIntent;
  /** The intent that the cluster is known to have, together with this node's addresses. */
  confirmed: MemberIntent | null;
  /** Whether a caller waits for the removal. Otherwise it is noticed when the node is no longer ready. */
  isAwaited: boolean;
  isResting: boolean;
  /** How many requests to leave were accepted in a row. */
  leaveRequests: number;
  outcome: "dropped" | "noFreeSlot" | null;
}

export type MemberTask =
  | { readonly kind: "checkLog" | "checkReady" | "join" }
  | { readonly kind: "listStandbys"; readonly node: string }
  /** Mark the standby as leaving, which frees its slot. */
  | { readonly kind: "displace"; readonly node: string; readonly id: string }
  /** The addresses go with the intent only if this node has a leader: a process on a copy of the directory gets none. */
  | { readonly kind: "sendIntent"; readonly intent: MemberIntent }
  /** A change of the intent or `endsRest` ends the pause. The next input is `due`, unless there is an outcome. */
  | { readonly kind: "pause"; readonly ms: number };

export type MemberInput =
  | { readonly kind: "due" }
  /** A node with entries was admitted once, and never joins again. */
  | { readonly kind: "logChecked"; readonly isEmpty: boolean }
  | { readonly kind: "readyChecked"; readonly isReady: boolean }
  /** `node` has rejected the join. */
  | { readonly kind: "noFreeSlot"; readonly node: string }
  | { readonly kind: "standbysListed"; readonly node: string; readonly ids: readonly string[] }
  /** Any other end of `join`, or the end of `displace`. */
  | { readonly kind: "attempted" }
  | {
      readonly kind: "intentSent";
      readonly intent: MemberIntent;
      readonly response: "accepted" | "notFound" | "failed";
      readonly hadLeader: boolean;
    };

export function newMember(mayJoin: boolean, displaces: readonly string[] = []): MemberState {
  const intent = "stay";
  return {
    mayJoin,
    displaces: [...displaces],
    intent,
    confirmed: null,
    isAwaited: false,
    isResting: false,
    leaveRequests: 0,
    outcome: null,
  };
}

export function stepMember(state: MemberState, input: MemberInput): MemberTask {
  switch (input.kind) {
    case "due":
      state.isResting = false;
      return state.intent === "stay" && state.mayJoin ? { kind: "checkLog" } : confirm(state);
    case "logChecked":
      return input.isEmpty ? { kind: "join" } : confirm(state);
    case "readyChecked":
      state.isResting = input.isReady;
      return input.isReady ? pause(state) : { kind: "sendIntent", intent: state.intent };
    case "noFreeSlot":
      return state.displaces.length > 0 ? { kind: "listStandbys", node: input.node } : giveUp(state);
    case "standbysListed": {
      const id = state.displaces.find((each) => input.ids.includes(each));
      if (id === undefined) return giveUp(state);
      state.displaces.splice(state.displaces.indexOf(id), 1);
      return { kind: "displace", node: input.node, id };
    }
    case "attempted":
      return pause(state);
    case "intentSent":
      state.confirmed = input.response === "accepted" && input.hadLeader ? input.intent : null;
      if (input.response === "notFound") state.outcome = "dropped";
      state.leaveRequests = state.confirmed === "leave" ? state.leaveRequests + 1 : 0;
      state.isResting = state.isAwaited && state.leaveRequests >= eagerLeaveRequests;
      return pause(state);
  }
}

/** Whether the next input is due at once, because the member may have been dropped. */
export function endsRest({ isResting }: MemberState, { hasLeader, isCaughtUp }: Observation): boolean {
  return isResting && !(hasLeader && isCaughtUp);
}

function confirm(state: MemberState): MemberTask {
  return isUrgent(state) ? { kind: "sendIntent", intent: state.intent } : { kind: "checkReady" };
}

function giveUp(state: MemberState): MemberTask {
  state.outcome = "noFreeSlot";
  return pause(state);
}

function pause(state: MemberState): MemberTask {
  if (isUrgent(state))
    return {
      kind: "pause",
      ms: state.isResting && state.leaveRequests >= eagerLeaveRequests ? leaveRepeatMs : retryMs,
    };
  return { kind: "pause", ms: state.isResting ? restMs : checkMs };
}

function isUrgent({ isAwaited, confirmed, intent }: MemberState): boolean {
  return isAwaited || confirmed !== intent;
}
