/**
 * @module
 * What a leader knows about one member's log (Figure 2, volatile state on leaders), and how fast it may send.
 *
 * `probe`: one append at a time, until the logs are known to match. `replicate`: appends are pipelined (dissertation
 * §10.2.1). `snapshot`: no appends until a snapshot has arrived (§7).
 */

import type { LogIndex, NodeId } from "../types.ts";
import { addInflight, createInflights, type Inflights, isFull, resetInflights } from "./inflights.ts";

export type ProgressKind = "probe" | "replicate" | "snapshot";

/** What the next `collect` must send. `always` sends an append even if it carries only the commit index. */
export type SendDue = "no" | "entries" | "always";

/**
 * The choice between snapshot and log (`catch-up.ts`). `awaitsSnapshot`: no appends until a new one is taken.
 * `awaitsCompaction`: no appends and no choice while `newcomersWait` is set.
 * `skipsLog`: a snapshot was sent although the log has its entries. `decided`: any other outcome.
 */
export type CatchUp = "undecided" | "awaitsCompaction" | "awaitsSnapshot" | "skipsLog" | "decided";

export interface Progress {
  readonly id: NodeId;
  /** The member's incarnation; empty until it is known (see `learnServer`). */
  incarnation: string;
  /** The highest cluster version supported by the process that responded last; 0 before any response. */
  clusterVersionMax: number;
  kind: ProgressKind;
  catchUp: CatchUp;
  /** The last index known to be durable in the member's log. Decreases within a term only when the member restarts. */
  matchIndex: LogIndex;
  /** The next entry to send; always above `matchIndex`. */
  nextIndex: LogIndex;
  /** The last commit index sent to the member. */
  sentCommit: LogIndex;
  /** A client of the member waits for this index to commit, for a forwarded proposal or a read. */
  awaitedCommit: LogIndex;
  /** For this many more ticks, clients of the member wait for every commit, as watches do. */
  awaitingTicks: number;
  /** The last commit did not need this member (`thrift.ts`). */
  isSpare: boolean;
  /** How many more appends with entries are sent immediately even to a spare, because it recently had clients. */
  immediateAppends: number;
  /** In `snapshot`: the last included index of the snapshot in flight; otherwise 0. */
  pendingSnapshot: LogIndex;
  /**
   * In `probe`: a snapshot has arrived, and there has been no append response since. The member drops entries while it
   * installs the snapshot, so appends are sent empty.
   */
  installing: boolean;
  /** Responded since the last quorum check (dissertation §6.2), or within an election timeout; see `checkQuorum`. */
  recentActive: boolean;
  /** Ticks since its last response, or since this record was created. */
  silentTicks: number;
  /** Its connection was reset, and it has sent nothing since. Its process has probably stopped. */
  isDisconnected: boolean;
  /** A probe is in flight or the window is full, so nothing is sent until a response arrives. */
  paused: boolean;
  /** Set by each periodic heartbeat. Allows the next heartbeat response to retry an append. */
  mayRetry: boolean;
  readonly inflights: Inflights;
  due: SendDue;
  /** The first index of the pending disk read; 0: none. */
  awaitedFrom: LogIndex;
  /** The highest read round that the member has confirmed in this term. */
  ackedRound: number;
  /** The highest read round sent to the member. */
  sentRound: number;
  /** The last reads were confirmed without this member (`thrift.ts`). */
  isReadSpare: boolean;
  /** This leader has removed a voter to make room for this learner (`policy.ts`). */
  hasReplaced: boolean;
}

/** Marks the member as active, after a message from it or to give it time to respond. */
export function markActive(progress: Progress): void {
  progress.recentActive = true;
  progress.silentTicks = 0;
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
    clusterVersionMax: 0,
    kind: "probe",
    catchUp: "undecided",
    matchIndex: 0,
    nextIndex,
    sentCommit: 0,
    awaitedCommit: 0,
    awaitingTicks: 0,
    isSpare: false,
    immediateAppends: 0,
    pendingSnapshot: 0,
    installing: false,
    recentActive: false,
    silentTicks: 0,
    isDisconnected: false,
    paused: false,
    mayRetry: true,
    inflights: createInflights(window),
    due: "no",
    awaitedFrom: 0,
    ackedRound: 0,
    sentRound: 0,
    isReadSpare: false,
    hasReplaced: false,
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

/** The snapshot has arrived. Replication resumes with the response to it or to the next heartbeat. */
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

/** Records an acknowledgement. Returns false if it is not new. */
export function advanceMatch(progress: Progress, matchIndex: LogIndex): boolean {
  if (matchIndex <= progress.matchIndex) return false;
  progress.matchIndex = matchIndex;
  progress.nextIndex = Math.max(progress.nextIndex, matchIndex + 1);
  progress.paused = false;
  return true;
}

/**
 * Records the rejection of the append after `prevLogIndex`. Returns false if the rejection is stale. The logs can match
 * no later than at `probeIndex` (§5.3, and the optimisation at its end).
 */
export function stepBack(progress: Progress, prevLogIndex: LogIndex, probeIndex: LogIndex): boolean {
  // No append is sent during a snapshot, and `nextIndex` must stay: it determines which entries are kept for the
  // member.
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

/** Records a sent append of `entries` entries and `bytes` bytes, starting at `nextIndex`. */
export function recordSent(progress: Progress, entries: number, bytes: number): void {
  if (progress.kind === "probe") {
    if (entries > 0) progress.paused = true;
    return;
  }
  if (entries > 0) {
    progress.nextIndex += entries;
    progress.immediateAppends = Math.max(0, progress.immediateAppends - 1);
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
