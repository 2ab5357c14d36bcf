/**
 * @module
 * How a member answers a node that has started and asks what its disk once held (`inquiry.ts`).
 */

import { termAt } from "../log/term-runs.ts";
import type { WitnessRequest } from "../message.ts";
import { note, send } from "../outbox.ts";
import { progressOfMember } from "../replication/commit.ts";
import { createProgress, makeDue } from "../replication/progress.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";
import { historyField } from "./history.ts";
import type { Start } from "./record.ts";
import { nameOf, votersOf } from "./voters-known.ts";
import { isBehind, isStartForgotten, learnReach, remember, witnessedOf } from "./witness.ts";

/** Answers a node that has started; whoever it is, so that it can go on. */
export function onWitnessRequest(state: RaftState, request: WitnessRequest, incarnation: string): void {
  const { id, currentTerm: term, log, inquiry } = state;
  const { from, start, startsBefore } = request;
  if (request.isSetBack) inquiry?.othersSetBack.set(nameOf({ nodeId: from, incarnation }), inquiry.waitedTicks);
  // It does not know all changes in its log yet, and will be asked again.
  if (state.bootScan !== null) return;
  const reach = { term: request.term, index: request.lastIndex };
  learnMatch(state, from, incarnation);
  const known = witnessedOf(state, from, incarnation);
  const startKnown = known?.start?.token === start.token ? null : (known?.start ?? null);
  const holdsLess = known !== undefined && (isBehind(reach, known.reach) || isStartForgotten(startKnown, startsBefore));
  // The end of its log may not last: a leader of the same term may replace it.
  if (!holdsLess) learnReach(state, from, incarnation, { term: request.term, index: 0 });
  // One that holds less asks again once it knows that.
  if (!holdsLess || request.isSetBack) learnStart(state, from, incarnation, start);
  // Of what the other one may hold, too.
  const committedIndex = Math.min(log.commitIndex, request.lastIndex);
  // What is committed counts even if this disk has yet to write it: a quorum has.
  const lastIndex = Math.max(log.persistedIndex, log.commitIndex);
  send(state, {
    kind: "witnessResponse",
    from: id,
    to: from,
    term,
    token: start.token,
    holdsLess,
    reach: known?.reach ?? reach,
    startKnown,
    last: { term: termAt(log, lastIndex) ?? 0, index: lastIndex },
    committed: { term: termAt(log, committedIndex) ?? 0, index: committedIndex },
    voters: votersOf(state),
    ...historyField(state),
  });
}

/** A leader knows best how far a member is. */
function learnMatch(state: RaftState, nodeId: NodeId, incarnation: string): void {
  const { matchIndex: index } = progressOfMember(state, nodeId) ?? { matchIndex: 0 };
  if (index > 0) learnReach(state, nodeId, incarnation, { term: state.currentTerm, index });
}

function learnStart(state: RaftState, nodeId: NodeId, incarnation: string, start: Start): void {
  const known = witnessedOf(state, nodeId, incarnation);
  if (known?.start?.token === start.token) return;
  forgetMatch(state, nodeId, incarnation);
  if (known === undefined) return;
  state.witnessed.set(nodeId, { ...known, start });
  // Starts are rare, and each is worth knowing: a copy of before it is noticed even if nothing was written since.
  remember(state);
}

/**
 * A leader counts anew what a member holds that has started: its disk may be another one than before. It is tried first with
 * what it had.
 */
function forgetMatch(state: RaftState, nodeId: NodeId, incarnation: string): void {
  const progress = progressOfMember(state, nodeId);
  if (progress === undefined || progress.matchIndex === 0 || progress.incarnation !== incarnation) return;
  note(state, `probes the log of ${nodeId}: it has started anew, and may no longer hold entry ${progress.matchIndex}`);
  const { inflightMessagesMax: messagesMax, inflightBytesMax: bytesMax } = state.options;
  const fresh = createProgress(progress, Math.max(progress.matchIndex, state.log.startIndex) + 1, {
    messagesMax,
    bytesMax,
  });
  const { levelMax, recentActive, quietTicks } = progress;
  Object.assign(fresh, { levelMax, recentActive, quietTicks });
  makeDue(fresh, "always");
  state.progress = state.progress.map((member) => (member === progress ? fresh : member));
}
