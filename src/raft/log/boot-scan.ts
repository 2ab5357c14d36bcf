/**
 * @module
 * Scans the log found at startup for membership changes.
 *
 * Changes take effect when they are applied. A node saves which change it knows to be committed (`apply.ts`), but that
 * record may be lost. So a node whose state fell behind its log could campaign with a long outdated set of voters.
 *
 * However, a leader appends a change only after it has applied the previous one. So all changes in a log except the
 * last are committed. The last one is too if a leave noop follows it, since a leader appends that only after applying
 * its own removal. The scan finds these changes, and no campaign starts before they are applied. So a candidate's
 * configuration is at most one change old.
 */

import { requestEntries } from "../outbox.ts";
import { followCommit } from "../replication/commit.ts";
import { peerRecordsClusterVersion } from "../rollback/peer-records.ts";
import type { BootScan, RaftState } from "../state.ts";
import type { Entry, LogIndex } from "../types.ts";
import { isLeaveNoop, recordChanges } from "./log.ts";

/** Requests the next entries to scan. Called once per `collect`. */
export function continueBootScan(state: RaftState): void {
  const scan = state.membership.bootScan;
  if (scan === null || state.installing !== null) return;
  if (scan.nextIndex > scan.lastIndex) return finish(state, scan);
  if (scan.awaitedFrom === scan.nextIndex) return;
  scan.awaitedFrom = scan.nextIndex;
  requestEntries(state, scan.nextIndex, scan.lastIndex + 1);
}

export function onReadForScan(state: RaftState, from: LogIndex, entries: readonly Entry[]): void {
  const scan = state.membership.bootScan;
  if (scan === null || from !== scan.awaitedFrom) return;
  scan.awaitedFrom = 0;
  if (from !== scan.nextIndex) return;
  for (const entry of entries) {
    if (entry.index > scan.lastIndex) break;
    if (entry.kind === "configuration") {
      scan.found.push(entry);
      // A cluster version is proposed only when all members that may connect support it.
      if ((entry.change.level ?? 0) >= peerRecordsClusterVersion) state.rollback.supportsPeerRecords = true;
    }
    if (isLeaveNoop(state.log, entry)) {
      state.membership.leaveNoopIndex = entry.index;
      scan.committed = scan.found.length;
    }
    scan.nextIndex = entry.index + 1;
  }
}

/** A leader overwrites the entries from `index` on, so the scan ends before them. */
export function shortenBootScan(state: RaftState, index: LogIndex): void {
  const scan = state.membership.bootScan;
  if (scan === null || index > scan.lastIndex) return;
  scan.lastIndex = index - 1;
  scan.found = scan.found.filter((found) => found.index < index);
  scan.committed = Math.min(scan.committed, scan.found.length);
}

function finish(state: RaftState, scan: BootScan): void {
  state.membership.bootScan = null;
  recordChanges(state.log, scan.found);
  const committed = scan.found[Math.max(scan.found.length - 1, scan.committed) - 1];
  if (committed !== undefined) followCommit(state, committed.index);
}

// While a change of members is committed and not applied, there may be newer members than those of the configuration.

/** For entries from before the start, the result is reliable only after the boot scan (`boot-scan.ts`). */
export function hasUnappliedChange({ log }: RaftState): boolean {
  return log.changes.some(({ index }) => index > log.appliedIndex && index <= log.commitIndex);
}
