/**
 * @module
 * When an instance folds change files into a backup: before a founding, and as the leader of a cluster that lacks them
 * (docs/architecture/auto.md, "Folding"). A fold is an ordinary periodic backup, so the rules for those do the rest.
 *
 * The fold keeps the base's revoked ids and idempotency records. A fold by 0.14 drops them, so the two have different
 * names: founders that load one name must get the same content.
 *
 * A founding's fold does not restart its wait for a quiet destination, and during a conflict nothing is folded. After a
 * wrong hash, the founding logs an error, and plans again without the chain's files. If the base is damaged, it waits
 * if that is the best backup, and otherwise restores the best. After a failed download or upload, it lists, and tries
 * again after 10 s.
 *
 * The leader folds abandoned files, and an earlier cluster's files beyond the included position. It waits until none
 * has arrived for 30 s. Without a base, it logs an error.
 *
 * For abandoned files, the base is an abandoned periodic backup that they continue. Otherwise the base, and the
 * unmarked files after it, must end by the start of the first abandoned file: later ones belong to the new history. The
 * fold's `.abandoned` marker is written first, because the bounds may miss the fold.
 */

import { abandonedSuffix } from "../../decide/backup-name.ts";
import { quietMsMin } from "../../decide/restore.ts";
import { assessmentOf, ensureListedAfter, ensureMarkers, recordFileChange } from "../files.ts";
import type { Assessment } from "../history/assess.ts";
import type { BackupsInput, BackupsState, BackupsStep } from "../state.ts";
import type { Chain } from "./chain.ts";
import { damagedError, describeFold, foldedNotice, mismatchError, strandedError } from "./fold-messages.ts";
import { chainAhead, foldOf, type LackedChanges, lackedChanges } from "./fold-plan.ts";
import type { CachedPlan } from "./fold-state.ts";

const retryMs = 10_000;
/** A running cluster does not depend on its fold, and each attempt downloads a whole backup. */
const lackedRetryMsMax = 3_600_000;

/** Change files come and go without a new assessment, so the number of names counts too. */
function cached<Plan>(
  state: BackupsState,
  assessment: Assessment,
  last: CachedPlan<Plan> | undefined,
  makePlan: () => Plan,
): CachedPlan<Plan> {
  const nameCount = state.files.names.size;
  const unusableCount = state.folding.unusable.size;
  if (last?.assessment === assessment && last.nameCount === nameCount && last.unusableCount === unusableCount)
    return last;
  return { assessment, nameCount, unusableCount, plan: makePlan() };
}

/** What a founding has to fold first. An open conflict is the caller's concern. */
export function chainBeforeFounding(state: BackupsState, assessment: Assessment): Chain | null {
  const { plans, unusable, isSettled } = state.folding;
  const { parent, isBorrowed } = assessment.founding;
  if (isSettled || parent === undefined || isBorrowed) return null;
  plans.founding = cached(state, assessment, plans.founding, () => chainAhead(state.files.names, parent, unusable));
  return plans.founding.plan;
}

/** Starts the fold when that is due. A retry follows a listing, which may show that another instance has uploaded it. */
export function ensureFolded(step: BackupsStep, chain: Chain, pauseMs: number = retryMs): void {
  const { running, failed } = step.state.folding;
  if (running !== null && foldOf(running) === foldOf(chain)) return;
  if (failed === null || ensureListedAfter(step, failed.atMs + pauseMs)) startFold(step, chain, false);
}

/** It replaces a fold in flight. */
export function startFold(step: BackupsStep, chain: Chain, isForRecovery: boolean): void {
  cancelFold(step);
  step.state.folding.running = chain;
  const files = { name: foldOf(chain), base: chain.base.name, changes: chain.files.map(({ name }) => name) };
  step.effects.push({ kind: "fold", ...files, ...(isForRecovery && { isForRecovery }) });
}

/** That also removes a downloaded backup. */
export function cancelFold({ state, effects }: BackupsStep): void {
  const folding = state.folding;
  if (folding.running === null) return;
  folding.running = null;
  state.restoring.fetch = null;
  effects.push({ kind: "discard" });
}

export function onFolded(step: BackupsStep, { name, result }: Extract<BackupsInput, { kind: "folded" }>): void {
  const { state, effects } = step;
  const { config, files } = state;
  const folding = state.folding;
  const chain = folding.running;
  if (chain === null || foldOf(chain) !== name) return;
  folding.running = null;
  if (result.kind === "failed") return onFoldFailed(step, chain, result.failure);
  // The founding cannot start from that backup either. If an operator replaces the file, its changes must still follow.
  if (result.kind === "damaged" && !folding.isSettled && result.file === bestName(step))
    return onFoldFailed(step, chain, `that backup is damaged: ${result.reason}. Replace it, or move it away`);
  folding.failed = null;
  if (result.kind === "written") {
    recordFileChange(files, name, "added");
    effects.push({ kind: "log", level: "info", message: foldedNotice(config, chain) });
  } else if (result.kind === "damaged") {
    folding.unusable.add(result.file);
    effects.push({ kind: "log", level: "error", message: damagedError(config, result.file, result.reason) });
  } else {
    // An abandoned base may be from another rollback than the files, which then continue another backup.
    const isBaseInDoubt = files.names.has(chain.base.name + abandonedSuffix);
    for (const file of isBaseInDoubt ? [chain.base] : chain.files) folding.unusable.add(file.name);
    effects.push({ kind: "log", level: "error", message: mismatchError(config, chain) });
  }
}

function bestName(step: BackupsStep): string | undefined {
  return assessmentOf(step.state, step)?.founding.parent?.backups[0]?.name;
}

/** A founding shows the failure as its obstacle. */
function onFoldFailed({ state, effects, nowMs }: BackupsStep, chain: Chain, failure: string): void {
  const folding = state.folding;
  const count = folding.failed !== null && foldOf(folding.failed.chain) === foldOf(chain) ? folding.failed.count : 0;
  folding.failed = { chain, failure, atMs: nowMs, count: count + 1 };
  if (folding.isSettled)
    effects.push({
      kind: "log",
      level: "warn",
      message: `cannot fold ${describeFold(state.config, chain)}: ${failure}`,
    });
}

function lackedOf(step: BackupsStep): readonly LackedChanges[] {
  const { state } = step;
  const { plans, unusable } = state.folding;
  const assessment = assessmentOf(state, step);
  if (assessment === null || assessment.member === null) return [];
  const { history, member } = assessment;
  plans.lacked = cached(state, assessment, plans.lacked, () =>
    lackedChanges({ ...history, names: state.files.names }, member.cluster, unusable),
  );
  return plans.lacked.plan;
}

/** The next fold of files that the cluster lacks, even if it is not due yet. No voter may delete a file of it. */
export function pendingFold(step: BackupsStep): Chain | null {
  return lackedOf(step).find(({ chain }) => chain !== null)?.chain ?? null;
}

/**
 * The leader turns the files that its cluster lacks into a backup, which `unrestored-backup` then names. Call it in each
 * tick of a voter, once all abandoned files are marked.
 */
export function foldLacked(step: BackupsStep): void {
  const { state, effects } = step;
  const { running, failed, reported } = state.folding;
  const assessment = assessmentOf(state, step);
  if (step.shipper?.role !== "leader" || running !== null || assessment?.conflict !== null) return;
  for (const { files, chain, isAbandoned, isReached } of lackedOf(step)) {
    const lastName = files.at(-1)?.name ?? "";
    if (chain === null && (isReached || reported.has(lastName))) continue;
    const { seenAtMs, listedAtMs } = state.files;
    const newestMs = files.reduce((max, { name }) => Math.max(max, seenAtMs.get(name) ?? listedAtMs), -Infinity);
    if (!ensureListedAfter(step, newestMs + quietMsMin)) return;
    if (chain !== null) {
      // The bounds may miss the fold, and a founding would then restore it.
      if (isAbandoned && !ensureMarkers(step, [foldOf(chain) + abandonedSuffix])) return;
      return ensureFolded(step, chain, Math.min(retryMs * 2 ** ((failed?.count ?? 1) - 1), lackedRetryMsMax));
    }
    reported.add(lastName);
    effects.push({ kind: "log", level: "error", message: strandedError(state.config, files) });
  }
}
