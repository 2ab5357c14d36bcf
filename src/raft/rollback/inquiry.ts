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
 */

import { isUpToDate, learnCommitted } from "../election/vote.ts";
import { hasUnappliedChange } from "../log/boot-scan.ts";
import { lastEntryId } from "../log/log.ts";
import { termAt } from "../log/term-runs.ts";
import { isHardStateDurable } from "../log/writes.ts";
import { speaksFor } from "../members/incarnation.ts";
import type { Message, WitnessMessage, WitnessNotice, WitnessResponse } from "../message.ts";
import { endOf, note, send } from "../outbox.ts";
import { drawBelow } from "../random.ts";
import { becomeFollower } from "../role.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";
import { askedNow, forgivingTimeouts, hasQuorumAnswered, otherVoters, unanswered } from "./awaited.ts";
import { compareHistory } from "./contradiction.ts";
import { conflictsWith } from "./history.ts";
import { createInquiry, type Inquiry } from "./inquiry-state.ts";
import type { Reach, Start } from "./record.ts";
import { nameOf } from "./voters-known.ts";
import { areWitnesses, isBehind, isStartForgotten, onWitnessNotice, remember } from "./witness.ts";
import { onWitnessRequest } from "./witness-answer.ts";

/** Once per tick: sends requests to the nodes whose responses are missing or stale. */
export function tickInquiry(state: RaftState): void {
  const { inquiry, options, leaderId } = state;
  if (leaderId !== null) state.lateInquiry = null;
  if (inquiry !== null && inquiry.setBack !== null) {
    inquiry.waitedTicks += 1;
    if (inquiry.waitedTicks >= forgivingTimeouts * options.electionTimeoutTicks) inquiry.isForPresent = true;
  }
  askOthers(state, inquiry ?? state.lateInquiry);
}

function askOthers(state: RaftState, inquiry: Inquiry | null): void {
  if (inquiry === null || !isConfigurationKnown(state) || !areWitnesses(state)) return;
  const { id, currentTerm: term, log, floor, start, startsBefore } = state;
  // A node with a vote floor is as safe as one that has all entries up to it.
  const lastIndex = Math.max(log.lastIndex, floor?.index ?? 0);
  const isSetBack = inquiry.setBack !== null;
  for (const to of askedNow(state, inquiry)) {
    send(state, { kind: "witnessRequest", from: id, to, term, lastIndex, start, startsBefore, isSetBack });
  }
}

/** Ends the check as soon as enough nodes have responded. Called once per `collect`. */
export function continueInquiry(state: RaftState): void {
  const { inquiry } = state;
  if (inquiry === null || inquiry.recordId > 0 || inquiry.contradictedBy !== null) return;
  if (inquiry.isForgiven) {
    if (isHardStateDurable(state)) inquiry.recordId = remember(state, true);
    return;
  }
  if (!isConfigurationKnown(state)) return;
  if (inquiry.setBack === null) {
    if (areWitnesses(state) && !hasQuorumAnswered(state, inquiry)) return;
    state.lateInquiry = inquiry;
    return endInquiry(state);
  }
  const others = otherVoters(state, inquiry);
  if (others.length === 0 || unanswered(state, inquiry).size > 0) return;
  if (others.every((voter) => inquiry.told.has(nameOf(voter)))) return forgiveLoss(state, inquiry);
  const told = new Set(others.map(nameOf));
  beginAnew(state, { ...createInquiry(), setBack: inquiry.setBack, told, isForPresent: inquiry.isForPresent });
  askOthers(state, state.inquiry);
}

/** The peer records write with that id is durable. */
export function onRemembered(state: RaftState, id: number): void {
  const { inquiry } = state;
  if (id >= state.changeRecordId) state.changeRecordId = 0;
  if (inquiry === null || inquiry.contradictedBy !== null) return;
  if (inquiry.recordId > 0 && id >= inquiry.recordId) endInquiry(state);
}

export function isOfWitness(message: Message): message is WitnessMessage {
  return message.kind === "witnessRequest" || message.kind === "witnessResponse" || message.kind === "witnessNotice";
}

export function onWitnessMessage(state: RaftState, message: WitnessMessage, incarnation: string): void {
  state.hasWitnesses = true;
  switch (message.kind) {
    case "witnessRequest":
      return onWitnessRequest(state, message, incarnation);
    case "witnessResponse":
      return onWitnessResponse(state, message, incarnation);
    case "witnessNotice": {
      const comparison = compareHistory(state, message);
      if (comparison === "contradicted") noticeContradiction(state, message.from);
      if (comparison !== "agrees") return;
      onWitnessNotice(state, message);
      return compareWithNotice(state, message);
    }
  }
}

function onWitnessResponse(state: RaftState, response: WitnessResponse, incarnation: string): void {
  const { inquiry, start } = state;
  const { from, holdsLess, reach, startKnown } = response;
  if (response.token !== start.token) return;
  // Only a leader can show which history is the cluster's. Until then, neither node counts towards the other's quorum.
  if (response.history !== undefined && conflictsWith(state, response.history, null))
    return note(state, `ignores the response of ${from}: their committed histories conflict`);
  if (inquiry === null) return onLateResponse(state, response, incarnation);
  if (inquiry.isForgiven) return;
  // The start number must exceed every number that other nodes have recorded.
  const numberKnown = startKnown?.number ?? 0;
  if (numberKnown >= start.number) state.start = { number: numberKnown + 1, token: start.token };
  learnCommitted(state, response);
  if (holdsLess && inquiry.setBack === null) {
    noticeLoss(state, from, reach);
    return takeOver(state, startKnown);
  }
  if (inquiry.setBack !== null) takeOver(state, startKnown);
  keepAnswer(state, inquiry, response, incarnation);
}

/**
 * The old process of a replaced member may still run. It has received nothing since, so its response counts for no
 * quorum. An incarnation other than the one known here counts only if its log is as up to date: a change that this node
 * lacks may have made it the member. A rolled-back node counts each voter by incarnation (`awaited.ts`), so it records
 * any response, but never in place of one that counts.
 */
function keepAnswer(state: RaftState, inquiry: Inquiry, response: WitnessResponse, incarnation: string): void {
  const { from, term, last, voters } = response;
  const isOther = incarnation !== "" && !speaksFor(state, from, incarnation);
  if (isOther && inquiry.setBack === null && !isUpToDate(last, lastEntryId(state.log))) return;
  const kept = inquiry.answers.get(from);
  if (kept !== undefined && kept.incarnation !== incarnation && !unanswered(state, inquiry).has(from)) return;
  inquiry.answers.set(from, { term, last, incarnation, voters, atTick: inquiry.waitedTicks });
}

/** Adds a start that only a peer has recorded, so that it no longer indicates a rollback once this one is resolved. */
function takeOver(state: RaftState, startKnown: Start | null): void {
  if (startKnown === null || !isStartForgotten(startKnown, state.startsBefore)) return;
  state.startsBefore = [...state.startsBefore, startKnown].sort((one, other) => one.number - other.number);
}

/**
 * By now, this node may have caught up with the peer's record, so the comparison is repeated. A node with a vote floor
 * has already detected its rollback.
 */
function onLateResponse(state: RaftState, response: WitnessResponse, incarnation: string): void {
  const { lateInquiry, floor, currentTerm, log, startsBefore } = state;
  const { from, holdsLess, reach, startKnown } = response;
  if (lateInquiry !== null) keepAnswer(state, lateInquiry, response, incarnation);
  if (!holdsLess || floor !== null) return;
  if (isStartForgotten(startKnown, startsBefore) || isBehind({ term: currentTerm, index: log.lastIndex }, reach))
    noticeLoss(state, from, reach);
}

/**
 * Starts the check again after a rollback. Earlier responses, and a leader's progress, describe a disk that no longer
 * exists.
 */
export function noticeLoss(state: RaftState, by: NodeId, reach: Reach, sign = "has recorded more data for this disk"): void {
  if (state.inquiry !== null && state.inquiry.setBack !== null) return;
  const did = state.role === "leader" ? "leading" : state.role === "follower" ? "voting and acknowledging" : "campaigning";
  note(state, `stops ${did}: ${by} ${sign}; this log ends at ${endOf(lastEntryId(state.log))}`);
  becomeFollower(state, state.currentTerm, null);
  beginAnew(state, { ...createInquiry(), setBack: { by, reach } });
  // The nodes that detected it may be unreachable at the next start.
  remember(state);
}

/** This log has committed entries that the cluster of the leader `by` lacks. The node stops participating. */
export function noticeContradiction(state: RaftState, by: NodeId): void {
  const reach = { term: state.currentTerm, index: state.log.commitIndex };
  noticeLoss(state, by, reach, "contradicts what is committed here");
  if (state.inquiry !== null) state.inquiry.contradictedBy = by;
}

/** Uses a new start token, which distinguishes responses to earlier requests. */
function beginAnew(state: RaftState, inquiry: Inquiry): void {
  state.inquiry = inquiry;
  state.lateInquiry = null;
  state.startsBefore = [...state.startsBefore, state.start];
  state.start = { number: state.start.number + 1, token: drawBelow(state.random, 2 ** 32) };
}

function compareWithNotice(state: RaftState, { from, term, reaches }: WitnessNotice): void {
  const own = reaches.find(({ nodeId }) => nodeId === state.id);
  if (own === undefined || own.incarnation !== state.options.incarnation || term !== state.currentTerm) return;
  if (state.inquiry === null && own.index > state.log.lastIndex) noticeLoss(state, from, { term, index: own.index });
}

/** Clears the vote floor once the durable log has reached it. */
export function dropFloor(state: RaftState): void {
  const { floor, log } = state;
  if (floor === null || !isUpToDate({ term: termAt(log, log.persistedIndex) ?? 0, index: log.persistedIndex }, floor))
    return;
  state.floor = null;
  state.isWitnessChanged = true;
}

function endInquiry(state: RaftState): void {
  state.inquiry = null;
  state.electionElapsedTicks = 0;
}

/** Makes the loss harmless, as the file header explains. */
function forgiveLoss(state: RaftState, inquiry: Inquiry): void {
  let { currentTerm: term } = state;
  let floor = lastEntryId(state.log);
  for (const answer of inquiry.answers.values()) {
    term = Math.max(term, answer.term);
    if (isUpToDate(answer.last, floor)) floor = answer.last;
  }
  becomeFollower(state, term, null);
  state.votedFor ??= state.id;
  if (state.floor === null || isUpToDate(floor, state.floor)) state.floor = floor;
  inquiry.isForgiven = true;
}

/** The check needs the configuration to know which nodes to ask. */
function isConfigurationKnown(state: RaftState): boolean {
  return state.bootScan === null && state.installing === null && !hasUnappliedChange(state);
}
