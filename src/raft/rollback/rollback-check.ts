/**
 * @module
 * The rollback check: before a node votes or acknowledges, it checks whether its disk once held more than now.
 *
 * A disk that was replaced by an older copy has lost entries that it acknowledged and votes that it gave. So a starting
 * node asks the other members for their records of it (`peer-records.ts`), and sends nothing else until a quorum,
 * including itself, has responded. It keeps asking the rest until it knows a leader, since their records may show more.
 *
 * If a record shows more, the node waits for a response from every voter that any responder knows. Then the loss is
 * harmless:
 *
 * - Its lost votes were for terms that their candidates still hold. So it adopts the highest term of all, as if it had
 *   voted in it.
 * - Any committed entry that it acknowledged is in another voter's log. So it votes only for logs as up to date as the
 *   longest of all, its `voteFloor`, until its own log is. It saves that floor first.
 *
 * All voters are asked twice. Until a leader is notified, it counts the lost acknowledgements, and may commit entries
 * that another voter receives only after responding. The second responses come after all of that.
 *
 * If the check cannot complete, the node resyncs as a new member (`awaited.ts`).
 *
 * A leader resets its progress for a member that has restarted, since its disk may have changed. The old process of a
 * replaced member counts towards no quorum if its log is behind the starting node's.
 *
 * After ten election timeouts, a node that has lost entries or votes waits only for the voters that the longest log
 * names. It then also accepts the incarnations that this log names, in place of those in its own copy. If an election
 * needs the node's vote, the cluster has no leader during this wait.
 */

import { isUpToDate, learnCommitted } from "../election/vote.ts";
import { hasUnappliedChange } from "../log/boot-scan.ts";
import { lastEntryId } from "../log/log.ts";
import { termAt } from "../log/term-runs.ts";
import { isHardStateDurable } from "../log/writes.ts";
import { isMemberIncarnation } from "../members/incarnation.ts";
import type { Message, PeerRecordsNotice, RollbackCheckResponse, RollbackMessage } from "../message.ts";
import { formatEntryId, note, send } from "../outbox.ts";
import { drawBelow } from "../random.ts";
import { becomeFollower } from "../role.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";
import { hasQuorumResponded, missingResponders, otherVoters, requestTargets, rollbackWaitTimeouts } from "./awaited.ts";
import { compareHistory } from "./contradiction.ts";
import { conflictsWith } from "./history.ts";
import { voterKey } from "./known-voters.ts";
import { isBehind, isStartMissing, onPeerRecordsNotice, savePeerRecords, usesPeerRecords } from "./peer-records.ts";
import type { DurablePosition, ProcessStart } from "./record.ts";
import { onRollbackCheckRequest } from "./rollback-check-response.ts";
import { createRollbackCheck, type RollbackCheck } from "./state.ts";

/** Once per tick: sends requests to the nodes whose responses are missing or stale. */
export function tickRollbackCheck(state: RaftState): void {
  const { options, leaderId } = state;
  const { check } = state.rollback;
  if (leaderId !== null) state.rollback.lateCheck = null;
  if (check !== null && check.detected !== null) {
    check.waitedTicks += 1;
    if (check.waitedTicks >= rollbackWaitTimeouts * options.electionTimeoutTicks) check.isCurrentVotersOnly = true;
  }
  sendRequests(state, check ?? state.rollback.lateCheck);
}

function sendRequests(state: RaftState, check: RollbackCheck | null): void {
  if (check === null || !isConfigurationKnown(state) || !usesPeerRecords(state)) return;
  const { id, currentTerm: term, log } = state;
  const { voteFloor, start, startsBefore } = state.rollback;
  // A node with a vote floor is as safe as one that has all entries up to it.
  const lastIndex = Math.max(log.lastIndex, voteFloor?.index ?? 0);
  const isRolledBack = check.detected !== null;
  for (const to of requestTargets(state, check)) {
    send(state, { kind: "rollbackCheckRequest", from: id, to, term, lastIndex, start, startsBefore, isRolledBack });
  }
}

/** Ends the check as soon as enough nodes have responded. Called once per `collect`. */
export function continueRollbackCheck(state: RaftState): void {
  const { check } = state.rollback;
  if (check === null || check.recordId > 0 || check.contradictedBy !== null) return;
  if (check.isResolved) {
    if (isHardStateDurable(state)) check.recordId = savePeerRecords(state, true);
    return;
  }
  if (!isConfigurationKnown(state)) return;
  if (check.detected === null) {
    if (usesPeerRecords(state) && !hasQuorumResponded(state, check)) return;
    state.rollback.lateCheck = check;
    return endRollbackCheck(state);
  }
  const others = otherVoters(state, check);
  if (others.length === 0 || missingResponders(state, check).size > 0) return;
  if (others.every((voter) => check.notified.has(voterKey(voter)))) return resolveRollback(state, check);
  const notified = new Set(others.map(voterKey));
  restartCheck(state, {
    ...createRollbackCheck(),
    detected: check.detected,
    notified,
    isCurrentVotersOnly: check.isCurrentVotersOnly,
  });
  sendRequests(state, state.rollback.check);
}

/** The peer records write with that id is durable. */
export function onPeerRecordsSaved(state: RaftState, id: number): void {
  const { check } = state.rollback;
  if (id >= state.rollback.changeRecordId) state.rollback.changeRecordId = 0;
  if (check === null || check.contradictedBy !== null) return;
  if (check.recordId > 0 && id >= check.recordId) endRollbackCheck(state);
}

export function isRollbackMessage(message: Message): message is RollbackMessage {
  return (
    message.kind === "rollbackCheckRequest" ||
    message.kind === "rollbackCheckResponse" ||
    message.kind === "peerRecordsNotice"
  );
}

export function onRollbackMessage(state: RaftState, message: RollbackMessage, incarnation: string): void {
  state.rollback.supportsPeerRecords = true;
  switch (message.kind) {
    case "rollbackCheckRequest":
      return onRollbackCheckRequest(state, message, incarnation);
    case "rollbackCheckResponse":
      return onRollbackCheckResponse(state, message, incarnation);
    case "peerRecordsNotice": {
      const comparison = compareHistory(state, message);
      if (comparison === "contradicted") onContradiction(state, message.from);
      if (comparison !== "agrees") return;
      onPeerRecordsNotice(state, message);
      return compareWithNotice(state, message);
    }
  }
}

function onRollbackCheckResponse(state: RaftState, response: RollbackCheckResponse, incarnation: string): void {
  const { check, start } = state.rollback;
  const { from, hasLostData, durablePosition, recordedStart } = response;
  if (response.token !== start.token) return;
  // Only a leader can show which history is the cluster's. Until then, neither node counts towards the other's quorum.
  if (response.history !== undefined && conflictsWith(state, response.history, null))
    return note(state, `ignores the response of ${from}: their committed histories conflict`);
  if (check === null) return onLateResponse(state, response, incarnation);
  if (check.isResolved) return;
  // The start number must exceed every number that other nodes have recorded.
  const recordedNumber = recordedStart?.number ?? 0;
  if (recordedNumber >= start.number) state.rollback.start = { number: recordedNumber + 1, token: start.token };
  learnCommitted(state, response);
  if (hasLostData && check.detected === null) {
    onRollbackDetected(state, from, durablePosition);
    return adoptRecordedStart(state, recordedStart);
  }
  if (check.detected !== null) adoptRecordedStart(state, recordedStart);
  recordResponse(state, check, response, incarnation);
}

/**
 * The old process of a replaced member may still run. It has received nothing since, so its response counts for no
 * quorum. An incarnation other than the one known here counts only if its log is as up to date: a change that this node
 * lacks may have made it the member. A rolled-back node counts each voter by incarnation (`awaited.ts`), so it records
 * any response, but never in place of one that counts.
 */
function recordResponse(
  state: RaftState,
  check: RollbackCheck,
  response: RollbackCheckResponse,
  incarnation: string,
): void {
  const { from, term, last, voters } = response;
  const isOther = incarnation !== "" && !isMemberIncarnation(state, from, incarnation);
  if (isOther && check.detected === null && !isUpToDate(last, lastEntryId(state.log))) return;
  const previous = check.responses.get(from);
  if (previous !== undefined && previous.incarnation !== incarnation && !missingResponders(state, check).has(from))
    return;
  check.responses.set(from, { term, last, incarnation, voters, atTick: check.waitedTicks });
}

/** Adds a start that only a peer has recorded, so that it no longer indicates a rollback once this one is resolved. */
function adoptRecordedStart(state: RaftState, recordedStart: ProcessStart | null): void {
  if (recordedStart === null || !isStartMissing(recordedStart, state.rollback.startsBefore)) return;
  state.rollback.startsBefore = [...state.rollback.startsBefore, recordedStart].sort(
    (one, other) => one.number - other.number,
  );
}

/**
 * By now, this node may have caught up with the peer's record, so the comparison is repeated. A node with a vote floor
 * has already detected its rollback.
 */
function onLateResponse(state: RaftState, response: RollbackCheckResponse, incarnation: string): void {
  const { currentTerm, log } = state;
  const { lateCheck, voteFloor, startsBefore } = state.rollback;
  const { from, hasLostData, durablePosition, recordedStart } = response;
  if (lateCheck !== null) recordResponse(state, lateCheck, response, incarnation);
  if (!hasLostData || voteFloor !== null) return;
  if (
    isStartMissing(recordedStart, startsBefore) ||
    isBehind({ term: currentTerm, index: log.lastIndex }, durablePosition)
  )
    onRollbackDetected(state, from, durablePosition);
}

/**
 * Starts the check again after a rollback. Earlier responses, and a leader's progress, describe a disk that no longer
 * exists.
 */
export function onRollbackDetected(
  state: RaftState,
  by: NodeId,
  durablePosition: DurablePosition,
  evidence = "has recorded more data for this disk",
): void {
  if (state.rollback.check !== null && state.rollback.check.detected !== null) return;
  const did =
    state.role === "leader" ? "leading" : state.role === "follower" ? "voting and acknowledging" : "campaigning";
  note(state, `stops ${did}: ${by} ${evidence}; this log ends at ${formatEntryId(lastEntryId(state.log))}`);
  becomeFollower(state, state.currentTerm, null);
  restartCheck(state, { ...createRollbackCheck(), detected: { by, durablePosition } });
  // The nodes that detected it may be unreachable at the next start.
  savePeerRecords(state);
}

/** This log has committed entries that the cluster of the leader `by` lacks. The node stops participating. */
export function onContradiction(state: RaftState, by: NodeId): void {
  const durablePosition = { term: state.currentTerm, index: state.log.commitIndex };
  onRollbackDetected(state, by, durablePosition, "contradicts what is committed here");
  if (state.rollback.check !== null) state.rollback.check.contradictedBy = by;
}

/** Uses a new start token, which distinguishes responses to earlier requests. */
function restartCheck(state: RaftState, check: RollbackCheck): void {
  state.rollback.check = check;
  state.rollback.lateCheck = null;
  state.rollback.startsBefore = [...state.rollback.startsBefore, state.rollback.start];
  state.rollback.start = { number: state.rollback.start.number + 1, token: drawBelow(state.random, 2 ** 32) };
}

function compareWithNotice(state: RaftState, { from, term, durablePositions }: PeerRecordsNotice): void {
  const own = durablePositions.find(({ nodeId }) => nodeId === state.id);
  if (own === undefined || own.incarnation !== state.options.incarnation || term !== state.currentTerm) return;
  if (state.rollback.check === null && own.index > state.log.lastIndex)
    onRollbackDetected(state, from, { term, index: own.index });
}

/** Clears the vote floor once the durable log has reached it. */
export function clearVoteFloorIfReached(state: RaftState): void {
  const { log } = state;
  const { voteFloor } = state.rollback;
  if (
    voteFloor === null ||
    !isUpToDate({ term: termAt(log, log.persistedIndex) ?? 0, index: log.persistedIndex }, voteFloor)
  )
    return;
  state.rollback.voteFloor = null;
  state.rollback.arePeerRecordsDirty = true;
}

function endRollbackCheck(state: RaftState): void {
  state.rollback.check = null;
  state.timers.electionElapsedTicks = 0;
}

/** Makes the loss harmless, as the file header explains. */
function resolveRollback(state: RaftState, check: RollbackCheck): void {
  let { currentTerm: term } = state;
  let voteFloor = lastEntryId(state.log);
  for (const response of check.responses.values()) {
    term = Math.max(term, response.term);
    if (isUpToDate(response.last, voteFloor)) voteFloor = response.last;
  }
  becomeFollower(state, term, null);
  state.votedFor ??= state.id;
  if (state.rollback.voteFloor === null || isUpToDate(voteFloor, state.rollback.voteFloor))
    state.rollback.voteFloor = voteFloor;
  check.isResolved = true;
}

/** The check needs the configuration to know which nodes to ask. */
function isConfigurationKnown(state: RaftState): boolean {
  return state.membership.bootScan === null && state.installing === null && !hasUnappliedChange(state);
}
