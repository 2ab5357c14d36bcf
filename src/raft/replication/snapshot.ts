/**
 * @module
 * The core's part of log compaction and InstallSnapshot (§7, Figure 13). Snapshot bytes are streamed outside the core,
 * which only decides when log and state are reset to a snapshot.
 */

import { resetApplying } from "../apply.ts";
import { assert } from "../assert.ts";
import { compactLog, resetLog } from "../log/log.ts";
import { indexWithin } from "../log/log-weight.ts";
import { termAt } from "../log/term-runs.ts";
import { uncoverPendingWrites } from "../log/writes.ts";
import { switchConfiguration } from "../members/membership.ts";
import type { InstallSnapshotRequest } from "../message.ts";
import { note } from "../outbox.ts";
import type { RaftState } from "../state.ts";
import type { LogIndex, NodeId, SnapshotMetadata } from "../types.ts";
import { acknowledge, acknowledgeSnapshot, noneAcknowledged } from "./acknowledge.ts";
import { onLeaderContact } from "./append-entries.ts";
import { isSnapshotCheaper } from "./catch-up.ts";
import { followCommit, progressOfMember } from "./commit.ts";
import { becomeInstalling, becomeProbe, makeDue } from "./progress.ts";
import { sendSnapshot } from "./replication.ts";

/** A leader's snapshot has arrived completely. It is installed unless the log already covers it. */
export function onInstallSnapshotRequest(state: RaftState, { from, snapshot }: InstallSnapshotRequest): void {
  onLeaderContact(state, from);
  if (state.installing !== null) return;
  const { log } = state;
  const { lastIncludedIndex, lastIncludedTerm } = snapshot;
  // Figure 13, receiver 6: a matching log that extends beyond the snapshot keeps its entries.
  if (termAt(log, lastIncludedIndex) === lastIncludedTerm) followCommit(state, lastIncludedIndex);
  if (lastIncludedIndex <= log.commitIndex) return acknowledgeSnapshot(state, from);
  state.installing = snapshot;
  state.outbox.installSnapshot = snapshot;
}

/** Log and state have been durably reset to the snapshot (Figure 13, receiver 7 and 8). */
export function onSnapshotInstalled(state: RaftState, snapshot: SnapshotMetadata): void {
  assert(
    state.installing?.lastIncludedIndex === snapshot.lastIncludedIndex,
    "only the snapshot that the core requested is installed",
  );
  state.installing = null;
  state.snapshot = snapshot;
  state.membership.bootScan = null;
  uncoverPendingWrites(state, 0);
  resetApplying(state);
  resetLog(state.log, snapshot);
  state.acknowledged = noneAcknowledged();
  switchConfiguration(state, snapshot.configuration);
  if (state.leaderId !== null) acknowledge(state, state.leaderId, snapshot.lastIncludedIndex);
}

/**
 * Compacts the log after a local snapshot, except for entries that lagging followers may need. If disk space is scarce,
 * or the log is too large for the disk, none are kept, and those followers get the snapshot.
 */
export function onSnapshotTaken(
  state: RaftState,
  snapshot: SnapshotMetadata,
  isLogTooLarge = false,
  dropsPrevious = false,
): void {
  const { log } = state;
  // A newer snapshot may have been installed in the meantime.
  if (snapshot.lastIncludedIndex <= state.snapshot.lastIncludedIndex || state.installing !== null) return;
  assert(snapshot.lastIncludedIndex <= log.appliedIndex, "a snapshot holds what is applied");
  const trailingFrom = dropsPrevious ? state.snapshot.lastIncludedIndex + 1 : 0;
  state.snapshot = snapshot;
  const retains = state.disk.freeSpace === "ample" && !isLogTooLarge;
  const compactTo = retains
    ? compactionIndex(state, snapshot.lastIncludedIndex, trailingFrom)
    : snapshot.lastIncludedIndex;
  if (compactTo <= log.startIndex) return;
  compactLog(log, compactTo);
  state.outbox.compactTo = compactTo;
}

/** Ends the wait for a new snapshot. If there is none, members continue with what is there, and do not wait again. */
export function onSnapshotAttempted(state: RaftState): void {
  for (const progress of state.progress) {
    if (progress.catchUp !== "awaitsSnapshot") continue;
    progress.catchUp = "decided";
    if (isSnapshotCheaper(state, progress)) sendSnapshot(state, progress);
    else makeDue(progress, "always");
  }
}

/** A member that responded within this many milliseconds is expected to catch up. */
const laggardMs = 60_000;

/**
 * Returns the index to compact to, given a snapshot up to `index`. A follower that lags or is installing a snapshot
 * needs the later entries. Without them it would need one snapshot after another. Entries up to `trailingFrom` are
 * retained only for such a follower.
 */
function compactionIndex({ id, options, log, progress }: RaftState, index: LogIndex, trailingFrom: LogIndex): LogIndex {
  const { tickMs, trailingEntries, trailingBytesMax, laggardBytesMax } = options;
  const usual = Math.max(trailingFrom, index - trailingEntries, indexWithin(log.weight, index, trailingBytesMax));
  let needed = index;
  for (const member of progress) {
    if (member.id === id || member.silentTicks * tickMs > laggardMs) continue;
    // While a member installs a snapshot, or after its progress was reset, `matchIndex` is below where it will resume.
    const reached = member.matchIndex >= log.startIndex ? member.matchIndex : member.nextIndex - 1;
    // A member behind the start of the log needs the next snapshot anyway.
    if (reached >= log.startIndex) needed = Math.min(needed, reached);
  }
  return Math.min(usual, Math.max(needed, indexWithin(log.weight, index, laggardBytesMax)));
}

/** Sending a snapshot has succeeded or failed. Replication resumes with the response to it or to the next heartbeat. */
export function onSnapshotSent(state: RaftState, to: NodeId, delivered: boolean): void {
  const progress = progressOfMember(state, to);
  if (progress === undefined || progress.kind !== "snapshot") return;
  if (delivered) {
    note(state, `probes the log of ${to}: the snapshot has arrived`);
    becomeInstalling(progress);
  } else {
    note(state, `probes the log of ${to}: the snapshot has not arrived`);
    progress.pendingSnapshot = 0;
    becomeProbe(progress);
  }
  progress.paused = true;
  progress.due = "no";
}
