/**
 * @module
 * The end of a turn: all that the steps since the last one want done.
 */

import { takeApply } from "./apply.ts";
import { assert } from "./assert.ts";
import type { Effects } from "./effect.ts";
import { continueBootScan } from "./log/boot-scan.ts";
import { appliableIndex, trimTail } from "./log/log.ts";
import { takeAppend, takeMessages } from "./log/writes.ts";
import { leaveWhenDone } from "./members/membership.ts";
import { beginReadRound } from "./reads/read-index.ts";
import { notePace } from "./replication/commit-notice.ts";
import { sendDueRound } from "./replication/heartbeat-request.ts";
import { replicatedIndex, sendDueAppends } from "./replication/replication.ts";
import { announceHistory } from "./rollback/contradiction.ts";
import { continueInquiry } from "./rollback/inquiry.ts";
import type { RaftState } from "./state.ts";

/** How a turn ends. */
export interface CollectOptions {
  /** Nobody waits for the state: what is committed may go to it a little later, with what follows. */
  readonly patient: boolean;
  /** What is for followers that the quorum does not need may wait. If any does (`hasDeferred`), a turn without this is due soon. */
  readonly thrifty?: boolean;
}

const impatient: CollectOptions = { patient: false };

/**
 * Gives every effect once. Call it after any number of steps, the more the fewer messages and writes: one
 * append, one read round, and as few AppendEntries a follower as its bounds allow.
 */
export function collect(state: RaftState, { patient, thrifty = false }: CollectOptions = impatient): Effects {
  if (state.role === "leader") {
    beginReadRound(state);
    sendDueRound(state, thrifty);
    sendDueAppends(state, thrifty);
    announceHistory(state);
    leaveWhenDone(state);
  }
  continueBootScan(state);
  continueInquiry(state);
  const append = takeAppend(state);
  if (append !== null && append.entries.length > 0) notePace(state);
  const messages = takeMessages(state);
  const apply = takeApply(state, patient);
  trimTail(state.log, state.options.tailBytesMax, replicatedIndex(state));

  const { outbox, configurationChanged } = state;
  const { installSnapshot, compactTo, remember } = outbox;
  outbox.installSnapshot = null;
  outbox.compactTo = null;
  outbox.remember = null;
  state.configurationChanged = false;
  checkInvariants(state);
  return {
    messages,
    append,
    apply,
    readEntries: drain(outbox.readEntries),
    sendSnapshots: drain(outbox.sendSnapshots),
    installSnapshot,
    compactTo,
    remember,
    readsGranted: drain(outbox.readsGranted),
    readsRefused: drain(outbox.readsRefused),
    proposalsAccepted: drain(outbox.proposalsAccepted),
    proposalsRefused: drain(outbox.proposalsRefused),
    notes: drain(outbox.notes),
    configurationChanged,
  };
}

/** Most turns leave most lists empty: those cost nothing. */
function drain<T>(items: T[]): readonly T[] {
  return items.length === 0 ? nothing : items.splice(0);
}

const nothing: readonly never[] = [];

/** Ends the node, by an assertion, when the state is one that no sequence of inputs may lead to. */
export function checkInvariants(state: RaftState): void {
  const { log, writes, options } = state;
  assert(log.startIndex <= log.appliedIndex, "what is compacted has been applied");
  assert(log.appliedIndex <= log.emittedIndex, "what is applied was handed on");
  assert(log.emittedIndex <= appliableIndex(log), "what is handed on is committed and durable");
  assert(log.commitIndex <= log.lastIndex, "what is committed is in the log");
  assert(log.persistedIndex <= log.writtenIndex, "what is durable was handed to the disk");
  assert(log.writtenIndex === log.lastIndex, "everything is with the disk when a turn ends");
  assert(log.tailFirst <= log.persistedIndex + 1, "what is not durable is in memory");
  assert(writes.durableTerm <= state.currentTerm, "the disk is never ahead of memory");
  assert(state.role !== "leader" || writes.durableTerm === state.currentTerm, "a leader's term is durable");
  assert(state.role === "leader" || state.progress.length === 0, "only a leader keeps progress");
  assert((state.leaderId === state.id) === (state.role === "leader"), "a node leads exactly when it says so");
  assert(state.reads.local.length <= options.pendingReadsMax, "reads that wait are bounded");
  for (const { nextIndex, matchIndex } of state.progress) {
    assert(matchIndex <= log.lastIndex && matchIndex < nextIndex, "what is to be sent lies above what matches");
  }
}
