/**
 * @module
 * Log replication on the leader (§5.3): appends, pipelined within a window.
 *
 * Handlers only mark an append as due, and `collect` sends it. So all proposals that arrive together go out in one
 * append per follower, in parallel with the write to the leader's own disk (dissertation §10.2.1).
 */

import { assert } from "../assert.ts";
import { measureEntries, sliceLog } from "../log/log.ts";
import { termAt } from "../log/term-runs.ts";
import type { Message } from "../message.ts";
import { note, requestEntries, send } from "../outbox.ts";
import type { RaftState } from "../state.ts";
import type { Entry, LogIndex } from "../types.ts";
import { chooseCatchUp } from "./catch-up.ts";
import { isFull } from "./inflights.ts";
import { becomeSnapshot, isPaused, type Progress, recordSent } from "./progress.ts";
import { mayDefer } from "./thrift.ts";

/** Sends each follower its due appends, as far as its window allows. If `thrifty`, entries for spares stay due. */
export function sendDueAppends(state: RaftState, thrifty = false): void {
  for (const progress of state.progress) {
    const { due } = progress;
    if (due === "no" || (thrifty && progress.id !== state.id && mayDefer(state, progress))) continue;
    progress.due = "no";
    if (progress.id === state.id) continue;
    let sent = sendAppend(state, progress, due === "always");
    while (sent) sent = sendAppend(state, progress, false);
  }
}

/** The index up to which all active members have this node's entries. On a follower, the last index. */
export function replicatedIndex({ progress, log }: RaftState): LogIndex {
  let index = log.lastIndex;
  for (const { recentActive, matchIndex } of progress) if (recentActive) index = Math.min(index, matchIndex);
  return index;
}

/** Sends entries that were read back from disk and still follow what the member has. */
export function sendReadEntries(state: RaftState, progress: Progress, entries: readonly Entry[]): void {
  const previousTerm = termAt(state.log, progress.nextIndex - 1);
  if (isPaused(progress) || progress.installing || previousTerm === null) return;
  sendEntries(state, progress, { previousTerm, entries });
}

/** Returns false if nothing was sent: the member is up to date or must respond first, or the entries are on disk. */
function sendAppend(state: RaftState, progress: Progress, sendIfEmpty: boolean): boolean {
  const { log, options } = state;
  if (isPaused(progress)) return false;
  const prefersSnapshot = chooseCatchUp(state, progress);
  if (progress.catchUp === "awaitsSnapshot" || progress.catchUp === "awaitsCompaction") return false;
  const { nextIndex } = progress;
  const previousTerm = termAt(log, nextIndex - 1);
  if (previousTerm === null || prefersSnapshot) {
    sendSnapshot(state, progress);
    return false;
  }
  let entries: readonly Entry[] = [];
  if (nextIndex <= log.lastIndex && !progress.installing && !isWindowFull(progress)) {
    if (nextIndex < log.tailFirst) {
      if (progress.awaitedFrom !== nextIndex) {
        progress.awaitedFrom = nextIndex;
        requestEntries(state, nextIndex, log.tailFirst);
      }
      return false;
    }
    entries = sliceLog(log, nextIndex, log.lastIndex + 1, options.appendBytesMax);
  }
  if (entries.length === 0 && !sendIfEmpty) return false;
  sendEntries(state, progress, { previousTerm, entries });
  return true;
}

function sendEntries(
  state: RaftState,
  progress: Progress,
  { previousTerm, entries }: { readonly previousTerm: number; readonly entries: readonly Entry[] },
): void {
  send(state, {
    kind: "appendEntriesRequest",
    from: state.id,
    to: progress.id,
    term: state.currentTerm,
    prevLogIndex: progress.nextIndex - 1,
    prevLogTerm: previousTerm,
    entries,
    leaderCommit: state.log.commitIndex,
  });
  progress.sentCommit = state.log.commitIndex;
  recordSent(progress, entries.length, measureEntries(entries));
}

/** With a full window that is not paused, the leader may still send an empty append to learn the member's position. */
function isWindowFull(progress: Progress): boolean {
  return progress.kind === "replicate" && isFull(progress.inflights);
}

// A follower gets the leader's newest snapshot instead of entries that are compacted (§7) or cost more to replay.

/** Skips members that are not recently active, because snapshots are large. */
export function sendSnapshot(state: RaftState, progress: Progress): void {
  if (!progress.recentActive) return;
  const { snapshot, log } = state;
  assert(snapshot.lastIncludedIndex >= log.startIndex, "a durable snapshot stands for all that is compacted");
  const skipsLog = progress.nextIndex > log.startIndex;
  const cause = skipsLog ? "replaying the log would take longer" : `this log is compacted up to ${log.startIndex}`;
  const reason = `it needs entry ${progress.nextIndex}, and ${cause}`;
  note(state, `sends ${progress.id} the snapshot up to ${snapshot.lastIncludedIndex}: ${reason}`);
  progress.catchUp = skipsLog ? "skipsLog" : "decided";
  becomeSnapshot(progress, snapshot.lastIncludedIndex);
  const message: Message = {
    kind: "installSnapshotRequest",
    from: state.id,
    to: progress.id,
    term: state.currentTerm,
    snapshot,
  };
  state.outbox.sendSnapshots.push({ to: progress.id, message });
}
