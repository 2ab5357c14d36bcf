/**
 * @module
 * What a node asks before it votes and acknowledges: whether its disk once held more than now.
 *
 * A disk that was set back, by an old copy that was put back, has forgotten entries that it acknowledged and votes that it
 * gave. So a node that starts asks the other members what they remember of it (`witness.ts`), and says nothing else until a
 * quorum, itself included, has answered. It asks the others until it knows a leader: they may remember more.
 *
 * If one of them remembers more, the node waits until every voter has answered, by what any of them knows of the members.
 * Then what it has forgotten can do no harm:
 *
 * - Its forgotten votes are of terms that their candidates held. So it takes on the highest term of all, as if it had voted
 *   in that.
 * - What it acknowledged, if it is committed, is in the log of another voter. So it votes only for logs that reach as far
 *   as the longest of all, its `floor`, until its own does. It keeps that on disk first.
 *
 * All are asked twice. Until a leader is told, it counts on what the node has forgotten, and may commit entries that another
 * voter gets only after its answer. The second answers come after all that.
 *
 * If that does not come about, its cluster refills it as a new member (`awaited.ts`).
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

/** Once a tick: asks those whose answers are missing or old. */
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
  // With a floor, it is as good as a disk that holds all up to there.
  const lastIndex = Math.max(log.lastIndex, floor?.index ?? 0);
  const isSetBack = inquiry.setBack !== null;
  for (const to of askedNow(state, inquiry)) {
    send(state, { kind: "witnessRequest", from: id, to, term, lastIndex, start, startsBefore, isSetBack });
  }
}

/** Ends the inquiry as soon as enough is known. Once a turn. */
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

/** The memory of that number is on disk. */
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
  // Only a leader shows which of the two is the cluster's. Until then, neither helps the other to a quorum.
  if (response.history !== undefined && conflictsWith(state, response.history, null))
    return note(state, `ignores the response of ${from}: their committed histories conflict`);
  if (inquiry === null) return onLateResponse(state, response, incarnation);
  if (inquiry.isForgiven) return;
  // The next start is to follow on all that others know of.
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
 * The old process of a replaced member may run on. It has heard nothing since, so its answer counts for no quorum. Another
 * directory than the one known here counts only if its log reaches as far: then it may be the member by a change that this
 * node lacks. A disk that was set back counts each voter by its directory (`awaited.ts`), so it keeps any answer, but
 * none in place of one that counts.
 */
function keepAnswer(state: RaftState, inquiry: Inquiry, response: WitnessResponse, incarnation: string): void {
  const { from, term, last, voters } = response;
  const isOther = incarnation !== "" && !speaksFor(state, from, incarnation);
  if (isOther && inquiry.setBack === null && !isUpToDate(last, lastEntryId(state.log))) return;
  const kept = inquiry.answers.get(from);
  if (kept !== undefined && kept.incarnation !== incarnation && !unanswered(state, inquiry).has(from)) return;
  inquiry.answers.set(from, { term, last, incarnation, voters, atTick: inquiry.waitedTicks });
}

/** Once this disk is forgiven, it is no sign of a loss any more that somebody remembers a start that it does not know. */
function takeOver(state: RaftState, startKnown: Start | null): void {
  if (startKnown === null || !isStartForgotten(startKnown, state.startsBefore)) return;
  state.startsBefore = [...state.startsBefore, startKnown].sort((one, other) => one.number - other.number);
}

/**
 * By now, this node may hold all that the other one remembers, and more than when it asked. One with a floor was found to be
 * set back already.
 */
function onLateResponse(state: RaftState, response: WitnessResponse, incarnation: string): void {
  const { lateInquiry, floor, currentTerm, log, startsBefore } = state;
  const { from, holdsLess, reach, startKnown } = response;
  if (lateInquiry !== null) keepAnswer(state, lateInquiry, response, incarnation);
  if (!holdsLess || floor !== null) return;
  if (isStartForgotten(startKnown, startsBefore) || isBehind({ term: currentTerm, index: log.lastIndex }, reach))
    noticeLoss(state, from, reach);
}

/** This disk held more. What the others said before, and what a leader counts on, was about a disk that is no more. */
export function noticeLoss(state: RaftState, by: NodeId, reach: Reach, sign = "remembers more of this disk"): void {
  if (state.inquiry !== null && state.inquiry.setBack !== null) return;
  const did = state.role === "leader" ? "leads" : state.role === "follower" ? "votes and acknowledges" : "campaigns";
  note(state, `${did} no more: ${by} ${sign}; this log ends at ${endOf(lastEntryId(state.log))}`);
  becomeFollower(state, state.currentTerm, null);
  beginAnew(state, { ...createInquiry(), setBack: { by, reach } });
  // Those that remember it may be away at the next start.
  remember(state);
}

/** This log has committed entries that the cluster of the leader `by` lacks. The node takes part in nothing any more. */
export function noticeContradiction(state: RaftState, by: NodeId): void {
  const reach = { term: state.currentTerm, index: state.log.commitIndex };
  noticeLoss(state, by, reach, "contradicts what is committed here");
  if (state.inquiry !== null) state.inquiry.contradictedBy = by;
}

/** Asks under a start of its own: by that, answers to what was asked before are told apart. */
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

/** This disk holds all again that it may have forgotten. */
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

/** What was forgotten can do no harm from here on: see the top. */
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

/** Only then is it known who is to be asked. */
function isConfigurationKnown(state: RaftState): boolean {
  return state.bootScan === null && state.installing === null && !hasUnappliedChange(state);
}
