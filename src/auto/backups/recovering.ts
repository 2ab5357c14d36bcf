/**
 * @module
 * The last step of `balsa recover --endpoints` before the conversion: with `restore`, it looks for a backup of the
 * cluster that is ahead of the instance's log, and downloads it (docs/architecture/auto.md, "Recovering"). Change files
 * are folded into such a backup first.
 *
 * The instance lists only its own destination. Abandoned and dismissed backups do not count. The best few of the others
 * are tried in turn. If a fold fails, the recovery continues with a note.
 *
 * The conditions of the recovery are checked again during the download, and a restart withdraws the attempt. The backup
 * is copied to `recovery/` before the new identity is written, so an interrupted recovery can finish without the
 * destination.
 *
 * The new cluster keeps the instance's policy, and the revoked ids of both the instance and the backup. It has the
 * cluster version of the node's log, or a higher version if the backup's content needs it.
 */

import { abandonedSuffix, type NamedBackup } from "../decide/backup-name.ts";
import { comparePositions, type LogPosition } from "../decide/types.ts";
import { type Wait, wait } from "../decide/waits.ts";
import { silenceMsOf } from "./attempts.ts";
import { type Chain, endOf } from "./changes/chain.ts";
import { describeFiles, describeFold } from "./changes/fold-messages.ts";
import { chainAhead, changesBeyond } from "./changes/fold-plan.ts";
import { cancelFold, startFold } from "./changes/folding.ts";
import { assessmentOf, ensureListedAfter } from "./files.ts";
import { isDismissed } from "./history/history.ts";
import type { BackupsState, BackupsStep } from "./state.ts";

/** How long a recovery waits for a listing, and for each part of a download. */
export const recoverySilenceMsMax = 10_000;

/** A bucket's store repeats a silent upload. The repeat needs time, and slows the first request on a thin link. */
export function recoveryUploadMsMax(bytes: number): number {
  return silenceMsOf(bytes) + recoverySilenceMsMax;
}
/** Each voter saves a final backup, so another file often has the writes of a damaged one. */
const downloadsMax = 3;

export interface BackupSearch {
  readonly sinceMs: number;
  /** Whether the listing has ended or is given up. */
  isListed: boolean;
  /** The last fold that it has started. */
  fold: Chain | null;
  /** The backups that are still to be tried, the best first. Null until folding has ended too. */
  candidates: NamedBackup[] | null;
  /** What could not be checked. */
  readonly problems: string[];
}

export type SearchResult =
  | Wait
  /** `backup` is downloaded and verified; null if the log counts. `notes` are for the operator. */
  | { readonly kind: "done"; readonly backup: NamedBackup | null; readonly notes: readonly string[] };

export function newSearch(nowMs: number): BackupSearch {
  return { sinceMs: nowMs, isListed: false, fold: null, candidates: null, problems: [] };
}

/** Call it in every step until it is done. `logEnd` is that of the stopped node. */
export function searchBackup(step: BackupsStep, search: BackupSearch, logEnd: LogPosition): SearchResult {
  const { files, restoring, config } = step.state;
  if (!search.isListed && !ensureListedAfter(step, search.sinceMs)) {
    if (step.nowMs - search.sinceMs < recoverySilenceMsMax)
      return wait("recovering", `recovering: listing the backups in ${config.location}`);
    const failure = files.listFailure ?? `no response within ${recoverySilenceMsMax / 1_000} s`;
    search.problems.push(`could not check whether ${config.location} has a later backup: ${failure}`);
  }
  search.isListed = true;
  if (search.candidates === null) {
    // After a failure, an earlier listing may still show something.
    const chain = continueFolding(step, search, logEnd);
    if (chain !== null) return wait("recovering", `recovering: folding ${describeFold(config, chain)}`);
    search.candidates = backupsAhead(step, logEnd).slice(0, downloadsMax);
    noteUnfolded(step, search, search.candidates[0] ?? logEnd);
  }
  for (const backup of [...search.candidates]) {
    const { name } = backup;
    if (restoring.fetch?.name !== name) {
      restoring.fetch = { name, state: "running", failure: null, retryAtMs: step.nowMs };
      step.effects.push({ kind: "fetch", name, isForRecovery: true });
    }
    const { state, failure } = restoring.fetch;
    if (failure === null && state === "running") return wait("recovering", `recovering: fetching the backup ${name}`);
    if (failure === null) return { kind: "done", backup, notes: [...search.problems, choiceNote(backup, logEnd)] };
    search.problems.push(`could not check the backup ${name}, which is ahead of this instance's log: ${failure}`);
    search.candidates.shift();
  }
  const fallback =
    "the recovery continues from this instance's log. If a backup has writes that the log lacks, it is kept, and " +
    "raises the alarm unrestored-backup";
  return { kind: "done", backup: null, notes: search.problems.length === 0 ? [] : [...search.problems, fallback] };
}

/** Returns the chain that is being folded; null once none is left, or a fold has failed. */
function continueFolding(step: BackupsStep, search: BackupSearch, logEnd: LogPosition): Chain | null {
  const { running, failed } = step.state.folding;
  if (search.fold !== null && running === search.fold) return running;
  if (search.fold !== null && failed?.chain === search.fold) {
    search.problems.push(`could not fold ${describeFold(step.state.config, failed.chain)}: ${failed.failure}`);
    return null;
  }
  search.fold = chainBeyond(step, logEnd);
  if (search.fold === null) cancelFold(step);
  else startFold(step, search.fold, true);
  return search.fold;
}

function chainBeyond(step: BackupsStep, logEnd: LogPosition): Chain | null {
  const { state } = step;
  const assessment = assessmentOf(state, step);
  if (assessment === null || assessment.member === null) return null;
  const { cluster } = assessment.member;
  const names = namesWithMarkers(state);
  const backups = cluster.backups.filter(({ name }) => !names.has(name + abandonedSuffix));
  const chain = chainAhead(names, { ...cluster, backups }, state.folding.unusable);
  if (chain === null || isDismissed(assessment.history, endOf(chain))) return null;
  return comparePositions(endOf(chain), logEnd) > 0 ? chain : null;
}

/** Includes the `.abandoned` markers that are yet to be written. */
function namesWithMarkers({ files, run }: BackupsState): Set<string> {
  return new Set([...files.names, ...(run?.abandoned ?? [])]);
}

function noteUnfolded({ state, node }: BackupsStep, { problems }: BackupSearch, end: LogPosition): void {
  const beyond = changesBeyond(namesWithMarkers(state), node?.clusterId ?? "", end);
  if (beyond.length > 0) problems.push(`the recovery lacks the writes in ${describeFiles(beyond)}`);
}

/** The next tick cancels the download, and removes its file. */
export function endSearch({ restoring }: BackupsState): void {
  restoring.fetch = null;
  restoring.mayHaveDownload = true;
}

/** The best first. A cluster's `backups` leave out those that are marked as abandoned. */
function backupsAhead(step: BackupsStep, logEnd: LogPosition): NamedBackup[] {
  const assessment = assessmentOf(step.state, step);
  if (assessment === null || assessment.member === null) return [];
  const unmarked = step.state.run?.abandoned ?? [];
  return assessment.member.cluster.backups
    .filter((backup) => comparePositions(backup, logEnd) > 0)
    .filter((backup) => !isDismissed(assessment.history, backup) && !unmarked.includes(backup.name + abandonedSuffix));
}

function choiceNote({ name, term, index }: NamedBackup, logEnd: LogPosition): string {
  const ends = `term ${term}, index ${index}; the log ends at term ${logEnd.term}, index ${logEnd.index}`;
  return `the recovery continues from the backup ${name}, which is ahead of this instance's log (${ends})`;
}
