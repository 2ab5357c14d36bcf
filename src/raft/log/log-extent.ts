/**
 * @module
 * Which entries a verified log holds, and whether a state can have been applied from it.
 */

import type { EntryId, LogIndex, SnapshotMetadata, Term, TermRun } from "../types.ts";

export interface LogExtent {
  /** The snapshot that stands for the entries up to `logStart`, or more. Null when there has never been one. */
  readonly snapshot: SnapshotMetadata | null;
  readonly logStart: EntryId;
  readonly termRuns: readonly TermRun[];
  readonly lastIndex: LogIndex;
}

const advice = "they are from different points in time; restore both from one backup, or replace this member";

/**
 * Describes the loss if a state has applied an entry that the log lacks. Null if the log has it, or starts after it.
 *
 * No crash can cause that. An entry is applied only once it is durable in the log. The state installs a snapshot only
 * once the log starts after it. And a log never replaces committed entries. So this state was applied from another log.
 *
 * The log may then also lack later entries that this node acknowledged, and votes that it granted. Starting a new log
 * after the state would keep the state correct, but silently break those promises.
 */
export function findMismatch(log: LogExtent, applied: EntryId): string | null {
  const { index } = applied;
  if (index > log.lastIndex)
    return `the state has applied entry ${index}, but the log ends at ${log.lastIndex}: ${advice}`;
  if (index < log.logStart.index) return null;
  const term = termAt(log, index);
  if (term === applied.term) return null;
  return `the state has applied entry ${index} of term ${applied.term}, but in the log it is of term ${term}: ${advice}`;
}

/** The term of an entry in the log, or of the log's start. */
function termAt({ logStart, termRuns }: LogExtent, index: LogIndex): Term {
  if (index === logStart.index) return logStart.term;
  return termRuns.findLast(({ firstIndex }) => firstIndex <= index)?.term ?? logStart.term;
}
