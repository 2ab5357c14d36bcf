/**
 * @module
 * Which responses a rollback check waits for (`rollback-check.ts`), and for how long.
 */

import { isUpToDate } from "../election/vote.ts";
import { lastEntryId } from "../log/log.ts";
import { majorityVote, quorumVote } from "../members/quorum.ts";
import type { Voter } from "../message.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";
import type { Answer, Inquiry } from "./inquiry-state.ts";
import { nameOf, votersOf } from "./voters-known.ts";
import { areWitnesses } from "./witness.ts";

/** The number of election timeouts that a rolled-back node waits for all voters, including former ones. */
export const forgivingTimeouts = 10;
/**
 * The number of election timeouts for which another node's report about itself stays valid. It is asked again in each.
 */
const recentTimeouts = 3;

/**
 * A quorum of the voters known to this node, or to a responder: a change that this node lacks may have made it a voter.
 */
export function hasQuorumAnswered({ id, configuration }: RaftState, { answers }: Inquiry): boolean {
  const answered = new Map([id, ...answers.keys()].map((nodeId) => [nodeId, true]));
  if (quorumVote(configuration, answered) === "won") return true;
  return [...answers.values()].some(({ voters }) => {
    const ids = new Set(voters.map(({ nodeId }) => nodeId));
    return ids.has(id) && majorityVote([...ids], answered) === "won";
  });
}

/** The voters that a rolled-back node still waits for, as text; empty if there are none. */
export function awaitedVoters(state: RaftState): string {
  const { inquiry } = state;
  if (inquiry === null || inquiry.setBack === null) return "";
  return [...unanswered(state, inquiry)].join(", ");
}

/** After a rollback, a response counts only if it comes from the voter's own incarnation. */
export function unanswered(state: RaftState, inquiry: Inquiry): Set<NodeId> {
  const missing = otherVoters(state, inquiry).filter((voter) => {
    return inquiry.setBack === null ? !inquiry.answers.has(voter.nodeId) : !hasAnsweredItself(inquiry, voter);
  });
  return new Set(missing.map(({ nodeId }) => nodeId));
}

/**
 * The nodes to ask in this tick. A rolled-back node asks all of them again once per election timeout: a response may
 * name voters that have been removed since, or whose removal its sender had not yet applied.
 */
export function askedNow(state: RaftState, inquiry: Inquiry): Set<NodeId> {
  const { setBack, answers, waitedTicks, isForgiven } = inquiry;
  const asked = unanswered(state, inquiry);
  if (setBack === null) return asked;
  // The configuration in an old copy may name no other node.
  if (setBack.by !== state.id && !answers.has(setBack.by)) asked.add(setBack.by);
  const areAnswersOld = !isForgiven && waitedTicks % state.options.electionTimeoutTicks === 0;
  return areAnswersOld ? new Set([...asked, ...answers.keys()]) : asked;
}

/**
 * Another process may have responded under that id. If the configuration names no incarnation, any counts, as for
 * votes.
 */
function hasAnsweredItself({ answers }: Inquiry, { nodeId, incarnation }: Voter): boolean {
  const answer = answers.get(nodeId);
  return answer !== undefined && (incarnation === "" || answer.incarnation === incarnation);
}

/**
 * Whether this node has waited long enough for voters that may never return. A resync is then better, provided that the
 * others have a quorum without it.
 */
export function isBeyondForgiving(state: RaftState): boolean {
  const { inquiry, options } = state;
  if (inquiry === null || inquiry.setBack === null || inquiry.isForgiven) return false;
  // A resync would delete entries that may exist nowhere else.
  if (inquiry.contradictedBy !== null) return false;
  if (inquiry.waitedTicks < forgivingTimeouts * options.electionTimeoutTicks) return false;
  // An id that appears twice counts once, with its later incarnation.
  const voters = presentVoters(state, inquiry);
  const able = new Map(voters.map((voter) => [voter.nodeId, canGoOn(state, inquiry, voter)]));
  return !areWitnesses(state) || majorityVote([...able.keys()], able) === "won";
}

/**
 * Whether that voter is reachable and can vote. One that was rolled back too cannot, and may resync at the same time.
 */
function canGoOn({ options }: RaftState, inquiry: Inquiry, voter: Voter): boolean {
  const answer = inquiry.answers.get(voter.nodeId);
  if (answer === undefined || !hasAnsweredItself(inquiry, voter)) return false;
  const recentFrom = inquiry.waitedTicks - recentTimeouts * options.electionTimeoutTicks;
  const setBackAt = inquiry.othersSetBack.get(nameOf({ ...voter, incarnation: answer.incarnation }));
  return answer.atTick >= recentFrom && (setBackAt === undefined || setBackAt < recentFrom);
}

/**
 * All possible voters known to this node or a responder, except this node. Some may have been removed long ago, so the
 * wait for them is limited.
 */
export function otherVoters(state: RaftState, inquiry: Inquiry): readonly Voter[] {
  if (inquiry.isForPresent) return presentVoters(state, inquiry).filter(({ nodeId }) => nodeId !== state.id);
  const named = new Map<string, Voter>();
  for (const voter of votersOf(state)) named.set(nameOf(voter), voter);
  for (const answer of inquiry.answers.values()) for (const voter of answer.voters) named.set(nameOf(voter), voter);
  return [...named.values()].filter(({ nodeId }) => nodeId !== state.id);
}

/** The voters according to the longest log, which has every committed membership change. */
function presentVoters(state: RaftState, { answers }: Inquiry): readonly Voter[] {
  let longest: Pick<Answer, "last" | "voters"> = { last: lastEntryId(state.log), voters: votersOf(state) };
  for (const answer of answers.values()) if (isUpToDate(answer.last, longest.last)) longest = answer;
  return longest.voters;
}
