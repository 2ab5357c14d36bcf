/**
 * @module
 * Whose answers a node that has started waits for (`inquiry.ts`), and for how long.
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

/** Election timeouts that a node whose disk was set back waits for voters, former ones among them. */
export const forgivingTimeouts = 10;
/** Election timeouts for which it believes what another node said of itself. It asks anew in each. */
const recentTimeouts = 3;

/** Of the voters that this node knows, or of those that another one knows: it may have become one by a change it lacks. */
export function hasQuorumAnswered({ id, configuration }: RaftState, { answers }: Inquiry): boolean {
  const answered = new Map([id, ...answers.keys()].map((nodeId) => [nodeId, true]));
  if (quorumVote(configuration, answered) === "won") return true;
  return [...answers.values()].some(({ voters }) => {
    const ids = new Set(voters.map(({ nodeId }) => nodeId));
    return ids.has(id) && majorityVote([...ids], answered) === "won";
  });
}

/** Who has yet to answer a node whose disk lacks what it once held, in words; empty when it waits for nobody. */
export function awaitedVoters(state: RaftState): string {
  const { inquiry } = state;
  if (inquiry === null || inquiry.setBack === null) return "";
  return [...unanswered(state, inquiry)].join(", ");
}

/** A disk that was set back needs the answer of each voter's own directory. */
export function unanswered(state: RaftState, inquiry: Inquiry): Set<NodeId> {
  const missing = otherVoters(state, inquiry).filter((voter) => {
    return inquiry.setBack === null ? !inquiry.answers.has(voter.nodeId) : !hasAnsweredItself(inquiry, voter);
  });
  return new Set(missing.map(({ nodeId }) => nodeId));
}

/**
 * Who is asked at this tick. A disk that was set back asks all anew once an election timeout: an answer may name voters that
 * have been removed since, or whose removal its sender had yet to apply.
 */
export function askedNow(state: RaftState, inquiry: Inquiry): Set<NodeId> {
  const { setBack, answers, waitedTicks, isForgiven } = inquiry;
  const asked = unanswered(state, inquiry);
  if (setBack === null) return asked;
  // An old copy may name nobody else.
  if (setBack.by !== state.id && !answers.has(setBack.by)) asked.add(setBack.by);
  const areAnswersOld = !isForgiven && waitedTicks % state.options.electionTimeoutTicks === 0;
  return areAnswersOld ? new Set([...asked, ...answers.keys()]) : asked;
}

/** Another process may have answered for the id. Where the configuration names no directory, any counts, as for votes. */
function hasAnsweredItself({ answers }: Inquiry, { nodeId, incarnation }: Voter): boolean {
  const answer = answers.get(nodeId);
  return answer !== undefined && (incarnation === "" || answer.incarnation === incarnation);
}

/**
 * Has this node waited long enough for voters that may never come back? Then it is better refilled, provided that the
 * others can do without it.
 */
export function isBeyondForgiving(state: RaftState): boolean {
  const { inquiry, options } = state;
  if (inquiry === null || inquiry.setBack === null || inquiry.isForgiven) return false;
  // A refill would delete entries that may exist nowhere else.
  if (inquiry.contradictedBy !== null) return false;
  if (inquiry.waitedTicks < forgivingTimeouts * options.electionTimeoutTicks) return false;
  // An id that is named twice counts once, for its later directory.
  const voters = presentVoters(state, inquiry);
  const able = new Map(voters.map((voter) => [voter.nodeId, canGoOn(state, inquiry, voter)]));
  return !areWitnesses(state) || majorityVote([...able.keys()], able) === "won";
}

/** Is that voter there, and can it vote? One that was set back too cannot, and may leave to be refilled at the same time. */
function canGoOn({ options }: RaftState, inquiry: Inquiry, voter: Voter): boolean {
  const answer = inquiry.answers.get(voter.nodeId);
  if (answer === undefined || !hasAnsweredItself(inquiry, voter)) return false;
  const recentFrom = inquiry.waitedTicks - recentTimeouts * options.electionTimeoutTicks;
  const setBackAt = inquiry.othersSetBack.get(nameOf({ ...voter, incarnation: answer.incarnation }));
  return answer.atTick >= recentFrom && (setBackAt === undefined || setBackAt < recentFrom);
}

/**
 * All who may vote by what this node and those that have answered know, itself left out. Some may have been removed long ago:
 * they are not waited for without end.
 */
export function otherVoters(state: RaftState, inquiry: Inquiry): readonly Voter[] {
  if (inquiry.isForPresent) return presentVoters(state, inquiry).filter(({ nodeId }) => nodeId !== state.id);
  const named = new Map<string, Voter>();
  for (const voter of votersOf(state)) named.set(nameOf(voter), voter);
  for (const answer of inquiry.answers.values()) for (const voter of answer.voters) named.set(nameOf(voter), voter);
  return [...named.values()].filter(({ nodeId }) => nodeId !== state.id);
}

/** By the longest log, which holds every change of members that is committed. */
function presentVoters(state: RaftState, { answers }: Inquiry): readonly Voter[] {
  let longest: Pick<Answer, "last" | "voters"> = { last: lastEntryId(state.log), voters: votersOf(state) };
  for (const answer of answers.values()) if (isUpToDate(answer.last, longest.last)) longest = answer;
  return longest.voters;
}
