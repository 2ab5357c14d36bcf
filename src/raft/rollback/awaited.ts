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
import { voterKey, votersOf } from "./known-voters.ts";
import { usesPeerRecords } from "./peer-records.ts";
import type { CheckResponse, RollbackCheck } from "./state.ts";

/** The number of election timeouts that a rolled-back node waits for all voters, including former ones. */
export const rollbackWaitTimeouts = 10;
/**
 * The number of election timeouts for which another node's report about itself stays valid. It is asked again in each.
 */
const recentTimeouts = 3;

/**
 * A quorum of the voters known to this node, or to a responder: a change that this node lacks may have made it a voter.
 */
export function hasQuorumResponded({ id, configuration }: RaftState, { responses }: RollbackCheck): boolean {
  const responded = new Map([id, ...responses.keys()].map((nodeId) => [nodeId, true]));
  if (quorumVote(configuration, responded) === "won") return true;
  return [...responses.values()].some(({ voters }) => {
    const ids = new Set(voters.map(({ nodeId }) => nodeId));
    return ids.has(id) && majorityVote([...ids], responded) === "won";
  });
}

/** The voters that a rolled-back node still waits for, as text; empty if there are none. */
export function awaitedVoters(state: RaftState): string {
  const { check } = state.rollback;
  if (check === null || check.detected === null) return "";
  return [...missingResponders(state, check)].join(", ");
}

/**
 * The incarnation that the longest log names for a voter, once a rolled-back node waits for that log's voters only;
 * otherwise undefined. Its own configuration may name a process that was replaced since, and that still responds.
 */
export function awaitedIncarnation(state: RaftState, nodeId: NodeId): string | undefined {
  const { check } = state.rollback;
  if (check?.isCurrentVotersOnly !== true) return undefined;
  return currentVoters(state, check).findLast((voter) => voter.nodeId === nodeId)?.incarnation;
}

/** After a rollback, a response counts only if it comes from the voter's own incarnation. */
export function missingResponders(state: RaftState, check: RollbackCheck): Set<NodeId> {
  const missing = otherVoters(state, check).filter((voter) => {
    return check.detected === null ? !check.responses.has(voter.nodeId) : !hasIncarnationResponded(check, voter);
  });
  return new Set(missing.map(({ nodeId }) => nodeId));
}

/**
 * The nodes to ask in this tick. A rolled-back node asks all of them again once per election timeout: a response may
 * name voters that have been removed since, or whose removal its sender had not yet applied.
 */
export function requestTargets(state: RaftState, check: RollbackCheck): Set<NodeId> {
  const { detected, responses, waitedTicks, isResolved } = check;
  const targets = missingResponders(state, check);
  if (detected === null) return targets;
  // The configuration in an old copy may name no other node.
  if (detected.by !== state.id && !responses.has(detected.by)) targets.add(detected.by);
  const areResponsesStale = !isResolved && waitedTicks % state.options.electionTimeoutTicks === 0;
  return areResponsesStale ? new Set([...targets, ...responses.keys()]) : targets;
}

/**
 * Another process may have responded under that id. If the configuration names no incarnation, any counts, as for
 * votes.
 */
function hasIncarnationResponded({ responses }: RollbackCheck, { nodeId, incarnation }: Voter): boolean {
  const response = responses.get(nodeId);
  return response !== undefined && (incarnation === "" || response.incarnation === incarnation);
}

/**
 * Whether this node has waited long enough for voters that may never return. A resync is then better, provided that the
 * others have a quorum without it.
 */
export function needsResync(state: RaftState): boolean {
  const { options } = state;
  const { check } = state.rollback;
  if (check === null || check.detected === null || check.isResolved) return false;
  // A resync would delete entries that may exist nowhere else.
  if (check.contradictedBy !== null) return false;
  if (check.waitedTicks < rollbackWaitTimeouts * options.electionTimeoutTicks) return false;
  // An id that appears twice counts once, with its later incarnation.
  const voters = currentVoters(state, check);
  const available = new Map(voters.map((voter) => [voter.nodeId, isAvailableVoter(state, check, voter)]));
  return !usesPeerRecords(state) || majorityVote([...available.keys()], available) === "won";
}

/**
 * Whether that voter is reachable and can vote. One that was rolled back too cannot, and may resync at the same time.
 */
function isAvailableVoter({ options }: RaftState, check: RollbackCheck, voter: Voter): boolean {
  const response = check.responses.get(voter.nodeId);
  if (response === undefined || !hasIncarnationResponded(check, voter)) return false;
  const recentFrom = check.waitedTicks - recentTimeouts * options.electionTimeoutTicks;
  const rolledBackAt = check.othersRolledBack.get(voterKey({ ...voter, incarnation: response.incarnation }));
  return response.atTick >= recentFrom && (rolledBackAt === undefined || rolledBackAt < recentFrom);
}

/**
 * All possible voters known to this node or a responder, except this node. Some may have been removed long ago, so the
 * wait for them is limited.
 */
export function otherVoters(state: RaftState, check: RollbackCheck): readonly Voter[] {
  if (check.isCurrentVotersOnly) return currentVoters(state, check).filter(({ nodeId }) => nodeId !== state.id);
  const named = new Map<string, Voter>();
  for (const voter of votersOf(state)) named.set(voterKey(voter), voter);
  for (const response of check.responses.values())
    for (const voter of response.voters) named.set(voterKey(voter), voter);
  return [...named.values()].filter(({ nodeId }) => nodeId !== state.id);
}

/** The voters according to the longest log, which has every committed membership change. */
function currentVoters(state: RaftState, { responses }: RollbackCheck): readonly Voter[] {
  let longest: Pick<CheckResponse, "last" | "voters"> = { last: lastEntryId(state.log), voters: votersOf(state) };
  for (const response of responses.values()) if (isUpToDate(response.last, longest.last)) longest = response;
  return longest.voters;
}
