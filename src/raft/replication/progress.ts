/**
 * @module
 * What a leader knows of one member's log (Figure 2, volatile state on leaders), and how fast it may send.
 *
 * `probe`: one append at a time, until the logs are known to meet. `replicate`: appends follow each other
 * without waiting (dissertation §10.2.1). `snapshot`: nothing, until a snapshot has arrived (§7).
 */

import type { LogIndex, NodeId } from "../types.ts";
import { addInflight, createInflights, freeInflightsTo, type Inflights, isFull, resetInflights } from "./inflights.ts";

export type ProgressKind = "probe" | "replicate" | "snapshot";

/** What is to be sent before this turn ends; `always` also when there is nothing but the commit index. */
export type SendDue = "no" | "entries" | "always";

export interface Progress {
  readonly id: NodeId;
  /** Of the member whose log this is; empty until it is known (see `learnServer`). */
  incarnation: string;
  /** The highest level that the process reads which answered last; 0 until one has. */
  levelMax: number;
  kind: ProgressKind;
  /** Known to be in the member's log, durably. Goes back within a term only when the member's process starts anew. */
  matchIndex: LogIndex;
  /** The next entry to send; always above `matchIndex`. */
  nextIndex: LogIndex;
  /** The commit index that the member was told last. */
  sentCommit: LogIndex;
  /** Somebody there waits until it hears that entries up to here are committed: it handed them on, or reads there. */
  awaitedCommit: LogIndex;
  /** The last commit was reached without it (`thrift.ts`). */
  isSpare: boolean;
  /** How many more appends with entries go at once even to a spare, because it has had clients lately. */
  promptAppends: number;
  /** In `snapshot`: the last included index of the one on its way; else 0. */
  pendingSnapshot: LogIndex;
  /**
   * In `probe`: a snapshot has arrived there and no append was answered since. While it is installed entries would be
   * dropped, so that appends go without any.
   */
  installing: boolean;
  /** Heard since the last check of the quorum (dissertation §6.2), or within the last election timeout; see `checkQuorum`. */
  recentActive: boolean;
  /** Since it was heard last, or since it is counted. */
  quietTicks: number;
  /** Its connection was reset, and it has said nothing since: its process has probably ended. */
  isDisconnected: boolean;
  /** A probe is out, or the window is full: nothing until an answer, of whatever kind. */
  paused: boolean;
  /** A heartbeat was due since the last append was tried anew: then the next answer lets it be. */
  mayRetry: boolean;
  readonly inflights: Inflights;
  due: SendDue;
  /** Entries from here on have been asked of the log; 0: none. */
  awaitedFrom: LogIndex;
  /** The highest read round that the member has confirmed in this term. */
  ackedRound: number;
  /** The highest one that it was sent. */
  sentRound: number;
  /** The last reads were confirmed without it (`thrift.ts`). */
  isReadSpare: boolean;
}

/** The member has said something, or is given the time to. */
export function markHeard(progress: Progress): void {
  progress.recentActive = true;
  progress.quietTicks = 0;
  progress.isDisconnected = false;
}

export function createProgress(
  { id, incarnation }: { readonly id: NodeId; readonly incarnation: string },
  nextIndex: LogIndex,
  window: { readonly messagesMax: number; readonly bytesMax: number },
): Progress {
  return {
    id,
    incarnation,
    levelMax: 0,
    kind: "probe",
    matchIndex: 0,
    nextIndex,
    sentCommit: 0,
    awaitedCommit: 0,
    isSpare: false,
    promptAppends: 0,
    pendingSnapshot: 0,
    installing: false,
    recentActive: false,
    quietTicks: 0,
    isDisconnected: false,
    paused: false,
    mayRetry: true,
    inflights: createInflights(window),
    due: "no",
    awaitedFrom: 0,
    ackedRound: 0,
    sentRound: 0,
    isReadSpare: false,
  };
}

export function isPaused(progress: Progress): boolean {
  return progress.kind === "snapshot" || progress.paused;
}

/** Would the member learn something by a message without entries? */
export function wantsCommit(progress: Progress, commitIndex: LogIndex): boolean {
  return commitIndex > progress.sentCommit && progress.sentCommit < progress.nextIndex - 1;
}

export function becomeProbe(progress: Progress): void {
  const afterSnapshot = progress.kind === "snapshot" ? progress.pendingSnapshot + 1 : 0;
  enter(progress, "probe");
  progress.nextIndex = Math.max(progress.matchIndex + 1, afterSnapshot);
  progress.sentCommit = Math.min(progress.sentCommit, progress.nextIndex - 1);
}

/** The snapshot has arrived: its own answer, or that to the next heartbeat, goes on from here. */
export function becomeInstalling(progress: Progress): void {
  becomeProbe(progress);
  progress.installing = true;
}

export function becomeReplicate(progress: Progress): void {
  enter(progress, "replicate");
  progress.nextIndex = progress.matchIndex + 1;
}

export function becomeSnapshot(progress: Progress, lastIncludedIndex: LogIndex): void {
  enter(progress, "snapshot");
  progress.pendingSnapshot = lastIncludedIndex;
  progress.nextIndex = lastIncludedIndex + 1;
  progress.sentCommit = lastIncludedIndex;
}

/** Takes note of an acknowledgement; false when it says nothing new. */
export function advanceMatch(progress: Progress, matchIndex: LogIndex): boolean {
  if (matchIndex <= progress.matchIndex) return false;
  progress.matchIndex = matchIndex;
  progress.nextIndex = Math.max(progress.nextIndex, matchIndex + 1);
  progress.paused = false;
  return true;
}

export function freeWindow(progress: Progress): void {
  freeInflightsTo(progress.inflights, progress.matchIndex);
}

/**
 * Takes note of a rejection of the append after `prevLogIndex`; false when that is an old one. The logs may
 * meet at `probeIndex` at the highest (§5.3, and the optimisation at its end).
 */
export function stepBack(progress: Progress, prevLogIndex: LogIndex, probeIndex: LogIndex): boolean {
  // No append is sent beside a snapshot. And `nextIndex` says from where on the log is kept for the member.
  if (progress.kind === "snapshot") return false;
  if (progress.kind === "replicate") {
    if (prevLogIndex <= progress.matchIndex) return false;
    progress.nextIndex = progress.matchIndex + 1;
  } else {
    if (progress.nextIndex - 1 !== prevLogIndex) return false;
    progress.nextIndex = Math.max(Math.min(prevLogIndex, probeIndex + 1), progress.matchIndex + 1);
    progress.paused = false;
    progress.installing = false;
  }
  progress.sentCommit = Math.min(progress.sentCommit, progress.nextIndex - 1);
  return true;
}

/** Takes note of an append that leaves: `entries` of them, `bytes` together, from `nextIndex` on. */
export function noteSent(progress: Progress, entries: number, bytes: number): void {
  if (progress.kind === "probe") {
    if (entries > 0) progress.paused = true;
    return;
  }
  if (entries > 0) {
    progress.nextIndex += entries;
    progress.promptAppends = Math.max(0, progress.promptAppends - 1);
    addInflight(progress.inflights, progress.nextIndex - 1, bytes);
  }
  progress.paused = isFull(progress.inflights);
}

export function makeDue(progress: Progress, due: "entries" | "always"): void {
  if (progress.due !== "always") progress.due = due;
}

function enter(progress: Progress, kind: ProgressKind): void {
  progress.kind = kind;
  progress.paused = false;
  progress.pendingSnapshot = 0;
  progress.installing = false;
  resetInflights(progress.inflights);
}
