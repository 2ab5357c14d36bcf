/**
 * @module
 * What a log that was found at the start says about changes of members.
 *
 * Changes count when they are applied. A node keeps on disk up to which one they are committed (`apply.ts`), but that may be
 * lost. So a node whose state fell back behind its log could campaign with voters of long ago.
 *
 * But a leader appends a change only after it has applied the one before. So all changes in a log except the last are
 * certainly committed. The last one is too if a leader's farewell follows it, since a leader appends that only after it has
 * applied its own removal. The scan finds these changes, and no campaign begins before they are applied. So the quorum that
 * counts is at most one change old.
 */

import { askEntries } from "../outbox.ts";
import { followCommit } from "../replication/commit.ts";
import { witnessLevel } from "../rollback/witness.ts";
import type { BootScan, RaftState } from "../state.ts";
import type { Entry, LogIndex } from "../types.ts";
import { isFarewell, noteChanges } from "./log.ts";

/** Asks for what is to be looked at next. Once a turn. */
export function continueBootScan(state: RaftState): void {
  const scan = state.bootScan;
  if (scan === null || state.installing !== null) return;
  if (scan.nextIndex > scan.lastIndex) return finish(state, scan);
  if (scan.awaitedFrom === scan.nextIndex) return;
  scan.awaitedFrom = scan.nextIndex;
  askEntries(state, scan.nextIndex, scan.lastIndex + 1);
}

export function scanRead(state: RaftState, from: LogIndex, entries: readonly Entry[]): void {
  const scan = state.bootScan;
  if (scan === null || from !== scan.awaitedFrom) return;
  scan.awaitedFrom = 0;
  if (from !== scan.nextIndex) return;
  for (const entry of entries) {
    if (entry.index > scan.lastIndex) break;
    if (entry.kind === "configuration") {
      scan.found.push(entry);
      // It is proposed only when all members read it.
      if ((entry.change.level ?? 0) >= witnessLevel) state.hasWitnesses = true;
    }
    if (isFarewell(state.log, entry)) {
      state.farewellIndex = entry.index;
      scan.committed = scan.found.length;
    }
    scan.nextIndex = entry.index + 1;
  }
}

/** Entries from `index` on are overwritten by a leader's: what is left was there at the start. */
export function shortenBootScan(state: RaftState, index: LogIndex): void {
  const scan = state.bootScan;
  if (scan === null || index > scan.lastIndex) return;
  scan.lastIndex = index - 1;
  scan.found = scan.found.filter((found) => found.index < index);
  scan.committed = Math.min(scan.committed, scan.found.length);
}

function finish(state: RaftState, scan: BootScan): void {
  state.bootScan = null;
  noteChanges(state.log, scan.found);
  const committed = scan.found[Math.max(scan.found.length - 1, scan.committed) - 1];
  if (committed !== undefined) followCommit(state, committed.index);
}

// While a change of members is committed and not applied, there may be newer members than those of the configuration.

/** Of a log that was found at the start, this is known only when it has been searched (`boot-scan.ts`). */
export function hasUnappliedChange({ log }: RaftState): boolean {
  return log.changes.some(({ index }) => index > log.appliedIndex && index <= log.commitIndex);
}
