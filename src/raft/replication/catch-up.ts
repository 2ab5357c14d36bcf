/**
 * @module
 * Chooses how a member that joins or returns catches up: from the log, from the newest snapshot, or from a new one
 * (docs/architecture/storage.md, "Snapshots"). A leader may send a snapshot at any time, so only speed depends on the
 * estimates. Their unit is the work of writing or installing one byte of a snapshot.
 *
 * The cost of replay depends on how many keys the entries change. A node counts those keys as it applies entries. For
 * the entries from before its start, it takes the average of a few revisions of the history
 * (`src/server/changes-per-entry.ts`).
 *
 * The leader decides once for each member, and replaces a damaged snapshot file.
 */

import type { Input } from "../input.ts";
import { addWeight, bytesBetween } from "../log/log-weight.ts";
import { isVoter } from "../members/configuration.ts";
import { note } from "../outbox.ts";
import type { RaftState } from "../state.ts";
import type { LogIndex } from "../types.ts";
import { hasCommittedInTerm } from "./commit.ts";
import { makeDue, type Progress } from "./progress.ts";

/** The cost of replaying an entry, in addition to its size. */
const entryCost = 2048;
/** The cost of each key that an entry changes beyond its first. */
const changeCost = 512;

/** Updates `progress.catchUp`. Returns true if the newest snapshot is to be sent now. */
export function chooseCatchUp(state: RaftState, progress: Progress): boolean {
  const { log, snapshot, snapshotCost, newestSnapshotCost } = state;
  if (progress.catchUp !== "undecided") return false;
  if (progress.kind === "replicate" && progress.nextIndex > log.appliedIndex) {
    progress.catchUp = "decided";
    return false;
  }
  if (snapshotCost === 0 || !progress.recentActive) return false;
  // A new leader may need this voter's log for its first commit, and a log fills faster than a state.
  if (isVoter(state.configuration, progress.id) && !hasCommittedInTerm(state)) return false;

  const reached = progress.nextIndex - 1;
  if (awaitCompaction(state, progress)) return false;
  // The whole log also rebuilds what the state has dropped since.
  const droppedCost = reached === 0 ? newestSnapshotCost - snapshotCost : 0;
  const byLog =
    reached < log.startIndex ? Number.POSITIVE_INFINITY : droppedCost + replayCost(state, reached, log.appliedIndex);
  const byNewest = newestSnapshotCost + replayCost(state, snapshot.lastIncludedIndex, log.appliedIndex);
  // A new snapshot is written, then installed.
  if (2 * snapshotCost >= Math.min(byLog, byNewest)) return isSnapshotCheaper(state, progress, newestSnapshotCost);
  note(state, `waits for a new snapshot for ${progress.id}: it lacks ${log.appliedIndex - reached} applied entries`);
  progress.catchUp = "awaitsSnapshot";
  return false;
}

/** Returns true if the member is a newcomer, and now waits for a shorter history. */
function awaitCompaction(state: RaftState, progress: Progress): boolean {
  if (!state.newcomersWait || progress.nextIndex > 1 || isVoter(state.configuration, progress.id)) return false;
  note(state, `waits for a shorter history for ${progress.id}: its log is empty`);
  progress.catchUp = "awaitsCompaction";
  return true;
}

/** Whether installing the newest snapshot costs less than replaying the entries that it covers, if the log has them. */
export function isSnapshotCheaper(
  state: RaftState,
  { nextIndex }: Progress,
  cost: number = state.snapshotCost,
): boolean {
  const { log, snapshot } = state;
  if (cost === 0 || nextIndex <= log.startIndex) return false;
  return replayCost(state, nextIndex - 1, snapshot.lastIncludedIndex) > cost;
}

export function onSnapshotCost(state: RaftState, input: Extract<Input, { kind: "snapshotCost" }>): void {
  state.snapshotCost = input.cost;
  state.newestSnapshotCost = input.newestCost ?? input.cost;
  state.newcomersWait = input.newcomersWait ?? false;
  state.changesPerEntry = input.changesPerEntry ?? 0;
  for (const progress of state.progress) {
    // A voter may start to leave while a snapshot with the long history is being made.
    if (progress.catchUp === "awaitsSnapshot") awaitCompaction(state, progress);
    if (state.newcomersWait || progress.catchUp !== "awaitsCompaction") continue;
    progress.catchUp = "undecided";
    makeDue(progress, "always");
  }
}

/** If true, the owner compacts the history, and then clears `newcomersWait`. */
export function isCompactionAwaited({ progress }: RaftState): boolean {
  return progress.some(({ catchUp }) => catchUp === "awaitsCompaction");
}

/** If true, the owner takes a snapshot, and steps `snapshotAttempted` when that has succeeded or failed. */
export function isSnapshotAwaited({ progress }: RaftState): boolean {
  return progress.some(({ catchUp }) => catchUp === "awaitsSnapshot");
}

/**
 * On a leader, once per tick. Only silence allows another choice. A member that responds and lags would otherwise get
 * one snapshot after the other while others write.
 */
export function tickCatchUp({ progress, options }: RaftState): void {
  for (const member of progress) {
    if (member.kind === "snapshot" || member.catchUp === "awaitsSnapshot") continue;
    if (member.silentTicks >= options.electionTimeoutTicks) member.catchUp = "undecided";
  }
}

/** Call it before the entries up to `index` count as applied. Their size does not show how many keys they change. */
export function recordReplayCost({ log }: RaftState, index: LogIndex, changes: number): void {
  const entries = index - log.appliedIndex;
  if (entries > 0) addWeight(log.changeCosts, index, Math.max(0, changes - entries) * changeCost);
}

/** The cost of replaying the entries in (from, to]. */
function replayCost({ log, changesPerEntry }: RaftState, from: LogIndex, to: LogIndex): number {
  const entries = Math.max(0, to - from);
  const unrecorded = Math.max(0, Math.min(to, log.changeCosts[0]?.index ?? 0) - from);
  const ofChanges =
    unrecorded * Math.max(0, changesPerEntry - 1) * changeCost + bytesBetween(log.changeCosts, from, to);
  return entries * entryCost + bytesBetween(log.weight, from, to) + ofChanges;
}
