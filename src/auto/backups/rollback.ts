/**
 * @module
 * Finds the backups of a node's own cluster that the cluster lacks, because all its disks were replaced by older copies
 * (docs/architecture/auto.md, "Rollbacks"). No marker shows that, and the cluster may use the same terms and indexes
 * again.
 *
 * A backup precedes the node's start if the node listed it before starting. If the first listing arrives only after the
 * start, a backup in it counts if the time in its name is before the start.
 *
 * After a rollback, a node may stop before the destination has responded. Its final backup may then have a lower
 * position than an earlier backup. The next founding restores the earlier backup, and reports the final backup as late.
 *
 * A rollback of a few seconds may show only in change files:
 *
 * 1. Each file beyond a bound gets an `.abandoned` marker, 16 at a time, the least advanced first.
 * 2. Until all markers are written, the node neither ships, saves nor prunes.
 * 3. The node then saves a backup, since an abandoned file may also hold writes from before the rollback.
 *
 * A voter that stays behind a listed file for 5 s saves a backup too. That backup is a bound, and so shows whether the
 * file is abandoned.
 *
 * A false alarm is possible if a leader commits nothing, and its successor ships older entries before the first of its
 * own. The former leader may then mark that file, and `unrestored-backup` names its fold.
 *
 * If a second rollback comes before the first one's files are folded, the alarm may name only the later writes.
 */

import { abandonedSuffix, type NamedBackup } from "../decide/backup-name.ts";
import { peersOf } from "../decide/survey.ts";
import { changesOf } from "./changes/chain.ts";
import { changesSuffix, type NamedChanges } from "./changes/names.ts";
import { assessmentOf, ensureListedAfter, ensureMarkers } from "./files.ts";
import type { MemberAssessment } from "./history/assess.ts";
import { backupsBeyond, type LogBound } from "./history/descent.ts";
import { type ClusterHistory, latestPeriodic } from "./history/history.ts";
import type { BackupsStep, NodeRun, VoterView } from "./state.ts";

/** The pause after a listing that has failed. */
const relistMs = 10_000;
/** A voter that has caught up has applied a peer's backup within this time, and a leader has committed its entries. */
const settleMs = 5_000;
/** How many change files are marked at once. */
const markersMax = 16;

interface Bound extends LogBound {
  /** The bound of a voter that has caught up may rest on clocks. With a file each second, a slight skew would matter. */
  readonly holdsForChanges: boolean;
}

type Candidates = Pick<MemberAssessment, "cluster" | "expired">;

/** Call it in every step. Returns whether all abandoned backups that the node can tell are marked. */
export function ensureAbandonedMarked(step: BackupsStep): boolean {
  const { state, node, voter } = step;
  const { run } = state;
  if (run === null) return true;
  if (voter !== null && node !== null)
    run.caughtUp ??= { clusterId: node.clusterId, term: voter.term, index: voter.appliedIndex };
  if (!ensureListedAfter(step, Number.NEGATIVE_INFINITY, relistMs)) return false;
  const cluster = assessmentOf(state, step)?.member?.cluster;
  if (cluster === undefined) return false;
  const bounds = boundsOf(step, run);
  const backups = markersOf(bounds.flatMap((bound) => backupsBeyond(cluster, bound)));
  const changes = markersOf(
    changesBeyond(
      step,
      cluster,
      bounds.filter(({ holdsForChanges }) => holdsForChanges),
    ),
  );
  run.abandoned = [...backups, ...changes];
  run.isRolledBack ||= run.abandoned.length > 0;
  const isMarked = ensureMarkers(step, [...backups, ...changes.slice(0, markersMax)]);
  run.hasCompared ||= isMarked && voter !== null;
  return isMarked;
}

function markersOf(files: readonly NamedBackup[]): string[] {
  return [...new Set(files.map(({ name }) => name + abandonedSuffix))];
}

/** The unmarked change files that contradict a bound, the least advanced first. Each holds only committed entries. */
function changesBeyond(
  { state }: BackupsStep,
  { clusterId }: ClusterHistory,
  bounds: readonly LogBound[],
): NamedChanges[] {
  return changesOf(state.files.names, clusterId).files.filter((file) =>
    bounds.some(({ end, covers }) => (file.term > end.term || file.index > end.index) && covers(file)),
  );
}

/** What the node knows about the end of its cluster's log at earlier times. These facts never become outdated. */
function boundsOf(step: BackupsStep, run: NodeRun): Bound[] {
  const { state, election, node } = step;
  const { caughtUp } = run;
  const saved = state.saving.last;
  const bounds: Bound[] = [];
  const isEarlier = (backup: NamedBackup): boolean => precedesStart(step, run, backup);
  // A leader has every entry that was committed before its election (§5.4), and has led its term alone. The bound is
  // exact, so it shows even a single lost write, however many writes have followed.
  if (election !== null) {
    const covers = (backup: NamedBackup): boolean => backup.term < election.term || isEarlier(backup);
    bounds.push({ end: election.inherited, unusedTerm: election.term, covers, holdsForChanges: true });
  }
  // A follower may have a destination of its own.
  if (caughtUp !== null && caughtUp.clusterId === node?.clusterId)
    bounds.push({ end: caughtUp, unusedTerm: caughtUp.term + 1, covers: isEarlier, holdsForChanges: false });
  // A periodic backup is linearizable. This bound needs no clock, and also covers a backup that has arrived late.
  if (saved !== null && saved.clusterId === node?.clusterId) {
    const covers = (backup: NamedBackup): boolean => wasListedBy(step, backup, saved.atMs - settleMs);
    bounds.push({ end: saved, unusedTerm: saved.term, covers, holdsForChanges: true });
  }
  return bounds;
}

/**
 * A listing from before the node's start proves it. If the store responded only later, the first listing may also have
 * backups that peers have saved since. Only then does the time in the name decide.
 */
function precedesStart(step: BackupsStep, run: NodeRun, backup: NamedBackup): boolean {
  if (wasListedBy(step, backup, run.startedAtMs)) return true;
  return wasInFirstListing(step, backup) && backup.timeMs < run.startedWallMs;
}

function wasListedBy({ state }: BackupsStep, { name }: Pick<NamedBackup, "name">, atMs: number): boolean {
  return (state.files.seenAtMs.get(name) ?? Number.POSITIVE_INFINITY) <= atMs;
}

function wasInFirstListing(step: BackupsStep, backup: Pick<NamedBackup, "name">): boolean {
  return wasListedBy(step, backup, step.state.files.firstListedAtMs ?? Number.NEGATIVE_INFINITY);
}

/**
 * Whether a rollback calls for a backup.
 *
 * No founding restores the abandoned backups, and the latest other one may be far older than the disks.
 *
 * A backup that stays ahead of this voter may be an abandoned one that no bound has shown yet. A founding would prefer it
 * to all that the cluster saves. The voter may only be behind its leader, and finds out by saving a backup.
 */
export function needsBackupForRollback(step: BackupsStep, voter: VoterView, cluster: ClusterHistory): boolean {
  const latest = latestPeriodic(cluster);
  if (step.state.run?.isRolledBack === true && latest !== undefined && wasInFirstListing(step, latest)) return true;
  return isBehind(step, voter, cluster, (backup) => wasListedBy(step, backup, step.nowMs - settleMs));
}

function isBehind(step: BackupsStep, voter: VoterView, cluster: ClusterHistory, covers: LogBound["covers"]): boolean {
  const bound = { end: { term: voter.term, index: voter.appliedIndex }, unusedTerm: voter.term, covers };
  return backupsBeyond(cluster, bound).length > 0 || changesBeyond(step, cluster, [bound]).length > 0;
}

/**
 * Only the first leader after a rollback may be able to tell the abandoned backups, and the store may respond to it later
 * than to this voter. Returns whether all other voters have compared the backups of the first listing, and a later
 * listing has shown their markers. Starts that listing if one of these backups has expired.
 */
export function ensureAllCompared(step: BackupsStep, voter: VoterView, { cluster, expired }: Candidates): boolean {
  const { state, situation, nowMs } = step;
  const { run } = state;
  if (run === null || voter.voters.length === 1) return true;
  if (isBehind(step, voter, cluster, () => true)) return false;
  const isWaiting = peersOf(situation).some(
    ({ node, isComparing }) => isComparing && voter.voters.includes(node?.id ?? ""),
  );
  run.allComparedAtMs = isWaiting ? null : (run.allComparedAtMs ?? nowMs);
  if (run.allComparedAtMs === null || !expired.some((name) => awaitsComparison(step, cluster, name))) return false;
  return ensureListedAfter(step, run.allComparedAtMs, relistMs);
}

/**
 * The expired files that the voter may delete now, although a rollback may still come to light.
 *
 * A backup that is ahead of the voter may turn out to be abandoned. Until that is clear, it replaces no other backup.
 */
export function deletableFiles(
  step: BackupsStep,
  voter: VoterView,
  { cluster, expired }: Candidates,
  haveAllCompared: boolean,
): readonly string[] {
  if (isBehind(step, voter, cluster, () => true)) return expired.filter((name) => !holdsData(name));
  return haveAllCompared ? expired : expired.filter((name) => !awaitsComparison(step, cluster, name));
}

/** A change file also waits for the backup that replaces it, which may be from before a rollback. */
function awaitsComparison(step: BackupsStep, cluster: ClusterHistory, name: string): boolean {
  if (holdsData(name) && wasInFirstListing(step, { name })) return true;
  const latest = name.endsWith(changesSuffix) ? latestPeriodic(cluster) : undefined;
  return latest !== undefined && wasInFirstListing(step, latest);
}

function holdsData(name: string): boolean {
  return name.endsWith(".balsa") || name.endsWith(changesSuffix);
}
