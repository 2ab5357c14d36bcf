/**
 * @module
 * Handles entries read back from disk: for a lagging follower, the state machine or the boot scan.
 */

import { onReadForApply } from "../apply.ts";
import { assert, itemAt } from "../assert.ts";
import { makeDue } from "../replication/progress.ts";
import { sendReadEntries } from "../replication/replication.ts";
import type { RaftState } from "../state.ts";
import type { Entry, LogIndex } from "../types.ts";
import { onReadForScan } from "./boot-scan.ts";
import { termAt } from "./term-runs.ts";

/** Empty `entries` mean that the log now starts above `from`, or is being replaced. */
export function onEntriesRead(state: RaftState, from: LogIndex, entries: readonly Entry[]): void {
  const current = areCurrent(state, from, entries) ? entries : [];
  onReadForApply(state, from, current);
  onReadForScan(state, from, current);
  for (const progress of state.progress) {
    if (progress.awaitedFrom !== from) continue;
    progress.awaitedFrom = 0;
    if (current.length > 0 && progress.nextIndex === from) sendReadEntries(state, progress, current);
    // After an empty read, the retry waits for a heartbeat response, unless a snapshot is due.
    if (current.length > 0 || from <= state.log.startIndex) makeDue(progress, "entries");
  }
}

/** Detects, by its last entry, a read from before the tail was overwritten (§5.3, Log Matching). */
function areCurrent(state: RaftState, from: LogIndex, entries: readonly Entry[]): boolean {
  if (entries.length === 0) return false;
  const last = itemAt(entries, entries.length - 1);
  assert(itemAt(entries, 0).index === from, "a read starts at the requested entry");
  assert(last.index === from + entries.length - 1, "entries follow each other without a gap");
  return termAt(state.log, last.index) === last.term && from > state.log.startIndex;
}
