/**
 * @module
 * Log compaction and InstallSnapshot, as far as the core has a part in them (§7, Figure 13). The bytes of a
 * snapshot travel beside; the core decides when log and state stand at one.
 */

import { forgetApplying } from "../apply.ts";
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
import { hearLeader } from "./append-entries.ts";
import { followCommit, progressOfMember } from "./commit.ts";
import { becomeInstalling, becomeProbe } from "./progress.ts";

/** A leader's snapshot has arrived whole. It is installed unless the log holds all of it already. */
export function onInstallSnapshotRequest(state: RaftState, { from, snapshot }: InstallSnapshotRequest): void {
  hearLeader(state, from);
  if (state.installing !== null) return;
  const { log } = state;
  const { lastIncludedIndex, lastIncludedTerm } = snapshot;
  // Figure 13, receiver 6: a log that reaches further and agrees keeps its entries.
  if (termAt(log, lastIncludedIndex) === lastIncludedTerm) followCommit(state, lastIncludedIndex);
  if (lastIncludedIndex <= log.commitIndex) return acknowledgeSnapshot(state, from);
  state.installing = snapshot;
  state.outbox.installSnapshot = snapshot;
}

/** Log and state stand at the snapshot, durably (Figure 13, receiver 7 and 8). */
export function onSnapshotInstalled(state: RaftState, snapshot: SnapshotMetadata): void {
  assert(
    state.installing?.lastIncludedIndex === snapshot.lastIncludedIndex,
    "only the snapshot that the core asked for is installed",
  );
  state.installing = null;
  state.snapshot = snapshot;
  state.bootScan = null;
  uncoverPendingWrites(state, 0);
  forgetApplying(state);
  resetLog(state.log, snapshot);
  state.acknowledged = noneAcknowledged();
  switchConfiguration(state, snapshot.configuration);
  if (state.leaderId !== null) acknowledge(state, state.leaderId, snapshot.lastIncludedIndex);
}

/**
 * The node's own state is durable up to there: older entries go, but for what followers that lag may want. Where room is
 * scarce none stay: these followers get the snapshot.
 */
export function onSnapshotTaken(state: RaftState, snapshot: SnapshotMetadata): void {
  const { log } = state;
  // One that was installed meanwhile stands for more.
  if (snapshot.lastIncludedIndex <= state.snapshot.lastIncludedIndex || state.installing !== null) return;
  assert(snapshot.lastIncludedIndex <= log.appliedIndex, "a snapshot holds what is applied");
  state.snapshot = snapshot;
  const compactTo = state.room === "ample" ? keptAfter(state, snapshot.lastIncludedIndex) : snapshot.lastIncludedIndex;
  if (compactTo <= log.startIndex) return;
  compactLog(log, compactTo);
  state.outbox.compactTo = compactTo;
}

/** A member that was heard within so many milliseconds is about to catch up. */
const laggardMs = 60_000;

/**
 * The entries up to `index` are in a snapshot; those above what this gives stay. A follower that lags, or installs a
 * snapshot, goes on with them when it is there: otherwise it would need the next snapshot, and then the next.
 */
function keptAfter({ id, options, log, progress }: RaftState, index: LogIndex): LogIndex {
  const { tickMs, trailingEntries, trailingBytesMax, laggardBytesMax } = options;
  const usual = Math.max(index - trailingEntries, indexWithin(log.weight, index, trailingBytesMax));
  let needed = index;
  for (const member of progress) {
    if (member.id === id || member.quietTicks * tickMs > laggardMs) continue;
    // One that installs a snapshot, or is counted anew, is known to have less than it is about to go on from.
    const reached = member.matchIndex >= log.startIndex ? member.matchIndex : member.nextIndex - 1;
    // Below the log's start, it gets the next snapshot anyway.
    if (reached >= log.startIndex) needed = Math.min(needed, reached);
  }
  return Math.min(usual, Math.max(needed, indexWithin(log.weight, index, laggardBytesMax)));
}

/** A snapshot that was sent has arrived, or will not. Its answer, or the next heartbeat's, goes on from here. */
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
