/**
 * @module
 * An instance with `restore` and without a cluster: it watches the destination, fetches the backup to start from, and
 * checks a founding that it has proposed (docs/architecture/auto.md, "Write, then list"). `decide/gates.ts` says
 * what it waits for.
 *
 * An origin marker without `.started` or a backup is only an intention, and raises no alarm.
 *
 * Only time with successful listings counts towards the 30 s without a change. A node that stops adds a keep-alive file
 * every 5 s, until its final backup has arrived or failed.
 *
 * If no name has a time within the last minute, and the instance has seen no file arrive, 15 s are enough. So a restart
 * does not begin the whole wait again. A wrong clock cannot shorten it further, and 15 s outlast the pause between two
 * keep-alive files.
 */

import { parseBackupName } from "../decide/backup-name.ts";
import { foundingToCheck } from "../decide/founding.ts";
import { bypassedFiles, foreignParent, obstacleInDestination, obstacleInList } from "../decide/gates.ts";
import { isClaimAbandoned, replacedClusterId } from "../decide/late-deploy.ts";
import { quietMsMin, restorePlan } from "../decide/restore.ts";
import { peersOf } from "../decide/survey.ts";
import type { BackupView, DestinationView, FoundingProposal } from "../decide/types.ts";
import type { Wait } from "../decide/waits.ts";
import { unrestoredError } from "./changes/fold-messages.ts";
import { changesBeyond } from "./changes/fold-plan.ts";
import { cancelFold, chainBeforeFounding, ensureFolded } from "./changes/folding.ts";
import { parseChangesName } from "./changes/names.ts";
import { assessmentOf, ensureListedAfter, ensureMarkers, isListed } from "./files.ts";
import { type Assessment, missingMarkers } from "./history/assess.ts";
import { parseBackupHistory } from "./history/history.ts";
import { formatMarker, parseMarker } from "./history/markers.ts";
import { isStoppingCount } from "./keep-alive.ts";
import { bypassWarning, dismissalOfLoneApp, foundingWarnings, lostBackupsError } from "./messages.ts";
import { ensureClaimed, planReplacement, type Replacement, startsAt } from "./replacing.ts";
import type { BackupsState, BackupsStep, FoundingCheck, RestoringState, StoreEffect } from "./state.ts";

const relistMs = 1_000;
/** A founding rests on no older listing, unless listings themselves take long. */
const listingAgeMsMax = 10_000;
/** A longer gap between two listings counts as this long: a store that is down keeps a running cluster silent too. */
const countedGapMsMax = 3_000;
/**
 * If no file is younger than `oldFileMs`, the shorter wait is enough, so that an app which a probe keeps restarting gets
 * through it. That wait still outlasts the pause between two keep-alive files, whatever the clocks show.
 */
const oldFileMs = 60_000;
const shortQuietMs = 15_000;
const refetchMs = 10_000;
/** How long the store may delay a founding or the start of a node. */
export const markMsMax = 5_000;
const pauseMsMin = 500;
const pauseSpreadMs = 4_096;
const noHistory = parseBackupHistory([]);

export function prepareRestore(step: BackupsStep): void {
  const { state, situation } = step;
  ensureListedAfter(step, state.files.listedAtMs + relistMs);
  const assessment = assessmentOf(state, step);
  if (assessment === null) return;
  const founding = foundingToCheck(situation);
  const replacement = replacementOf(step, assessment, founding?.replaces ?? replacedClusterId(situation));
  state.restoring.unreplaceable = typeof replacement === "string" ? replacement : null;
  state.restoring.bypassed = bypassedFiles(state, assessment.founding);
  if (founding !== null) checkFounding(step, founding, assessment, replacement);
  if (situation.record.stage.kind !== "empty") return;
  const isBypassing = state.restoring.bypassed !== null;
  const isBlocked = !isBypassing && foreignParent(state.config, assessment.founding) !== undefined;
  // A newcomer to a running cluster fetches nothing.
  if (obstacleInList(situation) !== null || isBlocked) state.restoring.quiet = null;
  else {
    watchForChange(step, assessment.founding.fingerprint);
    if (!isBypassing && ensureChangesFolded(step, assessment, replacement === null)) fetchBest(step);
  }
}

/**
 * Returns whether no change file is left to fold. A fold waits until the destination is quiet: a cluster that still runs
 * may be rolling back, and would take the fold for a backup of its own. A replacement never folds.
 */
function ensureChangesFolded(step: BackupsStep, assessment: Assessment, mayFold: boolean): boolean {
  const { restoring } = step.state;
  const chain = mayFold && assessment.conflict === null ? chainBeforeFounding(step.state, assessment) : null;
  if (chain === null || (restoring.quiet?.ms ?? 0) < quietMsMin) cancelFold(step);
  else {
    restoring.mayHaveDownload = true;
    ensureFolded(step, chain);
  }
  return chain === null;
}

/** Null for an ordinary founding. A text says why the cluster cannot be replaced. */
function replacementOf(
  { state, situation: { record } }: BackupsStep,
  assessment: Assessment,
  clusterId: string | undefined,
): Replacement | string | null {
  if (isClaimAbandoned(record)) return "the last attempt is not yet marked as withdrawn among the backups";
  return clusterId === undefined
    ? null
    : planReplacement(state, assessment, { clusterId, logs: [], claim: record.claim });
}

function watchForChange({ state: { files, restoring }, situation, nowMs }: BackupsStep, fingerprint: string): void {
  const { quiet } = restoring;
  if (quiet?.fingerprint !== fingerprint) {
    const newestMs = quiet === null ? newestTimeMs(files.names) : Number.POSITIVE_INFINITY;
    restoring.quiet = { fingerprint, newestMs, ms: 0, atMs: nowMs };
  } else if (files.listedFromMs > quiet.atMs) {
    quiet.ms += Math.min(files.listedFromMs - quiet.atMs, countedGapMsMax);
    quiet.atMs = files.listedFromMs;
    const areAllOld = situation.wallMs - quiet.newestMs >= oldFileMs;
    if (areAllOld && quiet.ms >= shortQuietMs) quiet.ms = Math.max(quiet.ms, quietMsMin);
    restoring.wasQuiet ||= quiet.ms >= quietMsMin;
  }
}

function newestTimeMs(names: ReadonlySet<string>): number {
  return names.values().reduce((newestMs, name) => Math.max(newestMs, timeMsOf(name)), 0);
}

/** When the file was written, by its writer's clock; 0 if its name does not tell. */
function timeMsOf(name: string): number {
  const marker = parseMarker(name);
  if (marker === null) return (parseBackupName(name) ?? parseChangesName(name))?.timeMs ?? 0;
  if (marker.kind === "alive") return isStoppingCount(marker.count) ? marker.count * 1_000 : marker.count;
  // A generation is about the time of the founding.
  return "generation" in marker ? marker.generation : 0;
}

function fetchBest(step: BackupsStep): void {
  const { state, situation, nowMs } = step;
  const { restoring } = state;
  const { fetch } = restoring;
  const plan = restorePlan(situation, peersOf(situation));
  const isWanted = plan?.holders.includes(situation.record.id) === true && (plan.isComplete || !isInUse(state, nowMs));
  if (!isWanted) {
    if (fetch?.failure !== null) restoring.fetch = null;
    return;
  }
  restoring.mayHaveDownload = true;
  ensureFetched(step, { kind: "fetch", name: plan.backup.name });
}

/** Starts or retries the download when that is due. A retry keeps showing the failure until it succeeds. */
export function ensureFetched(
  { state: { restoring }, effects, nowMs }: BackupsStep,
  effect: Extract<StoreEffect, { kind: "fetch" }>,
): NonNullable<RestoringState["fetch"]> {
  const { name } = effect;
  const { fetch } = restoring;
  if (fetch?.name === name && nowMs < fetch.retryAtMs) return fetch;
  const failure = fetch?.name === name ? fetch.failure : null;
  restoring.fetch = { name, state: "running", failure, retryAtMs: Number.POSITIVE_INFINITY };
  effects.push(effect);
  return restoring.fetch;
}

export function onFetched({ state, nowMs }: BackupsStep, name: string, failure: string | null): void {
  const { fetch } = state.restoring;
  if (fetch?.name !== name) return;
  fetch.failure = failure;
  if (failure === null) fetch.state = "verified";
  else fetch.retryAtMs = nowMs + refetchMs;
}

/** Each founding writes its origin marker before it lists the destination. So if two run at once, at least one sees the other. */
function checkFounding(
  step: BackupsStep,
  { clusterId, lineage }: FoundingProposal,
  assessment: Assessment,
  replacement: Replacement | string | null,
): void {
  const { state, situation, nowMs } = step;
  const { history, founding } = assessment;
  const { restoring } = state;
  if (restoring.check?.clusterId !== clusterId)
    restoring.check = {
      clusterId,
      generation: lineage?.generation ?? 0,
      sinceMs: nowMs,
      markedAtMs: null,
      outcome: null,
    };
  const own = restoring.check;
  const { claim } = situation.record;
  if (replacement !== null) {
    // A voter that has returned to the list may be unable to reach the destination.
    const isListChanged = obstacleInList(situation) !== null;
    if (isListChanged || claim === undefined || typeof replacement === "string" || !startsAt(claim, replacement))
      own.outcome = "withdrawn";
    else if (own.outcome === null && ensureClaimed(step, assessment, claim)) own.outcome = "confirmed";
    return;
  }
  if (own.markedAtMs === null) {
    const { origin } = missingMarkers(history, state.config.series, { clusterId, lineage });
    if (!ensureMarkers(step, origin) && nowMs - own.sinceMs < markMsMax) return;
    own.markedAtMs = nowMs;
  }
  if (own.outcome !== null || !ensureListedAfter(step, own.markedAtMs)) return;
  own.outcome = founding.fingerprint === lineage?.restore?.fingerprint ? "confirmed" : "withdrawn";
}

/** Call it in every step. It also runs after the instance has settled, in its own cluster or in another. */
export function concludeFounding(step: BackupsStep): void {
  const { state, situation, effects } = step;
  const { restoring, files, config } = state;
  const { stage } = situation.record;
  const clusterId = stage.kind === "promised" ? stage.founding.clusterId : stage.kind === "settled" && stage.clusterId;
  if (restoring.check !== null && restoring.check.clusterId !== clusterId) withdraw(step, restoring.check);
  restoring.withdrawals = restoring.withdrawals.filter((name) => !isListed(files, name));
  ensureMarkers(step, restoring.withdrawals);
  state.folding.isSettled = stage.kind === "settled";
  if (stage.kind !== "settled") return;
  restoring.quiet = null;
  if (stage.founding !== null && restoring.founded?.clusterId !== stage.clusterId)
    restoring.founded = { clusterId: stage.clusterId, isAnnounced: false };
  if (stage.founding === null && restoring.mayHaveDownload) {
    restoring.fetch = null;
    restoring.mayHaveDownload = false;
    state.folding.running = null;
    effects.push({ kind: "discard" });
  }
  if (restoring.founded?.isAnnounced !== false || !ensureListedAfter(step, Number.NEGATIVE_INFINITY)) return;
  restoring.founded.isAnnounced = true;
  const assessment = assessmentOf(state, step);
  if (assessment === null) return;
  for (const message of foundingWarnings(config, assessment.founding, files.listing?.older[0]))
    effects.push({ kind: "log", level: "warn", message });
  reportUnrestored(step, stage.lineage?.restore?.backup ?? "");
  if (stage.lineage?.restore?.backup !== null) return;
  if (restoring.bypassed !== null)
    return void effects.push({ kind: "log", level: "warn", message: bypassWarning(config, restoring.bypassed) });
  const trace = [...assessment.history.names].find((name) => !name.includes(stage.clusterId) && !isOnlyIntention(name));
  if (trace !== undefined) effects.push({ kind: "log", level: "error", message: lostBackupsError(config, trace) });
}

function reportUnrestored({ state: { files, config }, effects }: BackupsStep, restored: string): void {
  const backup = parseBackupName(restored);
  // An instance that runs alone may restore a backup of the other series, which it never folds.
  const names = new Set([...files.names, ...(files.listing?.otherSeries ?? [])]);
  const beyond = backup === null ? [] : changesBeyond(names, backup.clusterId, backup);
  if (beyond.length > 0)
    effects.push({ kind: "log", level: "error", message: unrestoredError(config, restored, beyond) });
}

/** Whether the file may be from a first founding that never took place. Any other shows that a cluster has run. */
function isOnlyIntention(name: string): boolean {
  const marker = parseMarker(name);
  return marker?.kind === "withdrawn" || (marker?.kind === "origin" && marker.origin.parent === null);
}

/** The pause is random, so that two foundings do not meet again. The cluster id supplies the randomness. */
function withdraw({ state, effects, nowMs }: BackupsStep, { clusterId, generation, outcome }: FoundingCheck): void {
  const { restoring, config } = state;
  restoring.check = null;
  // The founding took place, and the instance has since moved on to a later cluster.
  if (restoring.founded?.clusterId === clusterId) return;
  restoring.withdrawals.push(formatMarker(config.series, { kind: "withdrawn", generation, clusterId }));
  if (outcome !== "withdrawn") return;
  const ms = pauseMsMin + (Number.parseInt(clusterId.slice(-6), 16) % pauseSpreadMs);
  restoring.pause = { ms, untilMs: nowMs + ms };
  const message = `the founding of ${clusterId} is withdrawn, because the backups in ${config.location} have changed`;
  effects.push({ kind: "log", level: "info", message });
}

/** The counts of the keep-alive files that have appeared lately. Those of the first listing may be of any age. */
function newKeepAlives({ files }: BackupsState, nowMs: number): number[] {
  const sinceMs = Math.max(files.firstListedAtMs ?? nowMs, nowMs - quietMsMin / 2);
  const markers = [...files.seenAtMs].filter(([, atMs]) => atMs > sinceMs).map(([name]) => parseMarker(name));
  return markers.flatMap((marker) => (marker?.kind === "alive" ? [marker.count] : []));
}

function isInUse(state: BackupsState, nowMs: number): boolean {
  return newKeepAlives(state, nowMs).length > 0;
}

/** Other markers may be from a first deploy that was killed before its first backup. */
function followsBackup(name: string): boolean {
  const marker = parseMarker(name);
  return marker === null ? parseChangesName(name) !== null : marker.kind === "origin" && marker.origin.parent !== null;
}

/** What the decisions of an instance with `restore` know about its destination. */
export function viewsOf(state: BackupsState, nowMs: number): { backups: BackupView; destination: DestinationView } {
  const { files, restoring, config } = state;
  const founding = files.assessed?.assessment.founding;
  const { quiet, fetch, pause } = restoring;
  const isQuiet = quiet !== null && quiet.fingerprint === founding?.fingerprint && quiet.ms >= quietMsMin + pause.ms;
  const isBypassing = restoring.bypassed !== null;
  const restorable = isBypassing ? undefined : founding;
  const hasNoBackup = founding !== undefined && (isBypassing || founding.names.length === 0);
  const loneApp = hasNoBackup ? founding.loneApp : undefined;
  const inUse = isInUse(state, nowMs);
  const obstacle = obstacleOf(state, inUse, nowMs);
  const backups = {
    names: restorable?.names ?? [],
    resumed: restorable?.resumed ?? [],
    obstacle: obstacle?.reason ?? null,
    verified: fetch?.state === "verified" ? fetch.name : null,
    hasWaited: founding?.isEmpty === true || isQuiet || (isBypassing && founding?.mayBeInUse === false),
  };
  const destination = {
    config,
    obstacle,
    loneAppDismissal: loneApp?.isDismissed === false ? dismissalOfLoneApp(config, loneApp.backup) : undefined,
    trace: hasNoBackup ? files.names.values().find(followsBackup) : undefined,
    highestRank: founding?.highestRank ?? 0,
    parentHasOrigin: founding?.parent?.origin !== undefined,
    fingerprint: founding?.fingerprint ?? "",
    isInUse: inUse,
    check: restoring.check,
  };
  return { backups, destination };
}

function obstacleOf(state: BackupsState, inUse: boolean, nowMs: number): Wait | null {
  const { config, files, restoring, folding } = state;
  const { listedFromMs, listedAtMs } = files;
  const assessment = files.assessed?.assessment;
  // A listing stays in use while the next one runs.
  const isFresh = nowMs < listedFromMs + listingAgeMsMax + 3 * (listedAtMs - listedFromMs);
  const isBypassing = restoring.bypassed !== null;
  return obstacleInDestination({
    config,
    files,
    restoring,
    folding,
    nowMs,
    isListed: assessment !== undefined && isFresh,
    history: assessment?.history ?? noHistory,
    conflict: assessment?.conflict,
    founding: assessment?.founding,
    isBypassing,
    chain: assessment === undefined || isBypassing ? null : chainBeforeFounding(state, assessment),
    isInUse: inUse,
  });
}
