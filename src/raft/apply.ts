/**
 * @module
 * Passes committed entries to the state machine, in order and once each (§5.3), with a limit on the bytes in flight.
 */

import { assert, itemAt } from "./assert.ts";
import { appliableIndex, measureEntries, sliceLog } from "./log/log.ts";
import { termAt } from "./log/term-runs.ts";
import { onConfigurationApplied } from "./members/membership.ts";
import { requestEntries } from "./outbox.ts";
import { savePeerRecords } from "./rollback/peer-records.ts";
import type { RaftState } from "./state.ts";
import type { Entry, LogIndex } from "./types.ts";

const nothing: readonly Entry[] = [];

/** A deferrable apply waits for more entries while fewer than this many are ready. */
const deferredEntriesMax = 128;
/** The same limit during a log write: on a shared processor, the write that a leader waits for has priority. */
const deferredWhileWritingMax = 512;

/**
 * Returns the next entries to apply: committed, durable on this node, and within the limit on bytes in flight.
 *
 * Each non-empty result costs the state machine a batch. So a deferrable call returns nothing while fewer than 128
 * entries are ready, or fewer than 512 during a log write. It defers only if another commit is expected (there is a
 * leader, and the log extends beyond these entries), the in-memory tail has capacity for them, and no read granted on
 * this node needs them.
 *
 * If the next commit does not come, the caller must call again without `deferrable`. No commit comes without a leader,
 * and a campaign may have to wait until the committed entries are applied.
 */
export function takeApply(state: RaftState, deferrable: boolean): readonly Entry[] {
  const { log, applying, options } = state;
  const end = applyEndForChanges(state, appliableIndex(log) + 1);
  const from = log.emittedIndex + 1;
  if (state.installing !== null || from >= end || applying.bytes >= options.applyingBytesMax) return nothing;
  const isCommitDue = end <= log.lastIndex && state.leaderId !== null;
  const heldMax = state.writes.pending.length > 0 ? deferredWhileWritingMax : deferredEntriesMax;
  // If deferred any longer, entries would drop out of the tail and have to be read back from disk.
  const isTailFull = from <= log.tailFirst && log.tailBytes > options.tailBytesMax / 2;
  const isAwaited = from <= state.reads.grantedIndex;
  if (deferrable && !isAwaited && isCommitDue && !isTailFull && end - from < heldMax) return nothing;
  const entries = readyEntries(state, from, end);
  if (entries.length === 0) return nothing;

  const lastIndex = from + entries.length - 1;
  const bytes = measureEntries(entries);
  log.emittedIndex = lastIndex;
  applying.chunks.push({ lastIndex, bytes });
  applying.bytes += bytes;
  for (const entry of entries) if (entry.kind === "configuration") applying.changes.push(entry);
  return entries;
}

/**
 * Returns the end of the range that may be applied now. A membership change is applied only after this node has durably
 * recorded that it is committed. So a node that uses the new configuration can still tell the others after a restart.
 */
function applyEndForChanges(state: RaftState, end: LogIndex): LogIndex {
  const { log } = state;
  const { bootScan } = state.membership;
  const { start } = state.rollback;
  // The usual case is that no change is pending. Start number 0 means that this node stores no peer records.
  if (start.number === 0 || (bootScan === null && (log.changes.at(-1)?.index ?? 0) <= log.emittedIndex)) return end;
  const [found, knownEnd] = bootScan === null ? [nothing, end] : [bootScan.found, Math.min(end, bootScan.nextIndex)];
  const changes = [...found, ...log.changes].filter(({ index }) => index > log.emittedIndex && index < knownEnd);
  const first = changes[0];
  const last = changes.at(-1);
  if (first === undefined || last === undefined) return knownEnd;
  if (last.index > (state.rollback.committedChange?.index ?? 0)) {
    state.rollback.committedChange = { term: last.term, index: last.index };
    state.rollback.changeRecordId = savePeerRecords(state);
  }
  return state.rollback.changeRecordId > 0 ? first.index : knownEnd;
}

/**
 * Whether applicable entries are still waiting, because of the in-flight limit or because they are being read from
 * disk.
 */
export function hasMoreToApply({ log }: RaftState): boolean {
  return log.emittedIndex < appliableIndex(log);
}

/** Accepts entries that were read back from disk, if they are the next to apply. */
export function onReadForApply(state: RaftState, from: LogIndex, entries: readonly Entry[]): void {
  const { log, applying } = state;
  if (applying.awaitedFrom !== from) return;
  applying.awaitedFrom = 0;
  if (from === log.emittedIndex + 1) applying.read = entries;
}

/** The state machine has applied everything up to `index`. Membership changes take effect here. */
export function onApplied(state: RaftState, index: LogIndex): void {
  const { log, applying } = state;
  // An installed snapshot may have overtaken the entries that were still being applied.
  if (index <= log.appliedIndex) return;
  assert(index <= log.emittedIndex, "only emitted entries are applied");
  log.appliedIndex = index;
  while (applying.chunks.length > 0 && itemAt(applying.chunks, 0).lastIndex <= index) {
    const { bytes } = itemAt(applying.chunks, 0);
    applying.chunks.shift();
    applying.bytes -= bytes;
    // Entries of older terms were never added to this counter, so it is clamped at 0.
    state.leadership.uncommittedBytes = Math.max(0, state.leadership.uncommittedBytes - bytes);
  }
  while (applying.changes.length > 0 && itemAt(applying.changes, 0).index <= index) {
    const { change } = itemAt(applying.changes, 0);
    applying.changes.shift();
    onConfigurationApplied(state, change);
  }
}

/** Discards the entries that were emitted or read back, because a snapshot has replaced them. */
export function resetApplying(state: RaftState): void {
  Object.assign(state.applying, { chunks: [], bytes: 0, changes: [], awaitedFrom: 0, read: [] });
}

function readyEntries(state: RaftState, from: LogIndex, end: LogIndex): readonly Entry[] {
  const { log, applying, options } = state;
  const { read } = applying;
  applying.read = nothing;
  if (from >= log.tailFirst) return sliceLog(log, from, end, options.applyingBytesMax - applying.bytes);
  if (read.length > 0) {
    assert(itemAt(read, 0).index === from, "the entries read back are the next to apply");
    const ready = from + read.length <= end ? read : read.slice(0, end - from);
    // While the apply was deferred, a leader may have overwritten the last entries, which were uncommitted then.
    const last = itemAt(ready, ready.length - 1);
    if (termAt(log, last.index) === last.term) return ready;
  }
  if (applying.awaitedFrom !== from) {
    applying.awaitedFrom = from;
    requestEntries(state, from, Math.min(log.tailFirst, end));
  }
  return nothing;
}
