/**
 * @module
 * A voter that has a leader: it shows that the cluster runs, reports other clusters, saves periodic backups, and prunes.
 * The listing determines when a backup is due, so voters that share a destination make one between them, and a restart
 * neither skips nor adds one.
 */

import { seeSymptom } from "../../base/errors/symptoms.ts";
import { type NamedBackup, shortHash } from "../decide/backup-name.ts";
import { peersOf } from "../decide/survey.ts";
import { comparePositions } from "../decide/types.ts";
import { foldLacked, pendingFold } from "./changes/folding.ts";
import { expiredChanges } from "./changes/pruning.ts";
import {
  assessmentOf,
  deniedKeepAlive,
  ensureListedAfter,
  ensureMarkers,
  isLocked,
  measure,
  noteSize,
  prune,
  recordFileChange,
  savesEachMinute,
} from "./files.ts";
import type { Assessment, MemberAssessment } from "./history/assess.ts";
import { latestPeriodic } from "./history/history.ts";
import { ensureKeepAlive, keepAliveMs } from "./keep-alive.ts";
import { lackedBackupError, thinningNotice, twoClustersAlarm } from "./messages.ts";
import { deletableFiles, ensureAllCompared, needsBackupForRollback } from "./rollback.ts";
import type { BackupsInput, BackupsStep, VoterView } from "./state.ts";

/** The longest time between two listings, and the longest pause after a failed backup. */
const listMs = 60_000;
/** The same while an alarm waits for an operator, or while a founding elsewhere cannot see this cluster. */
const alertListMs = 10_000;
/** By how much each voter lets the one before it go first. Peers see `isBackingUp` within that time. */
const turnMs = 1_500;
/** How long a voter defers to another one's backup, which may go to another destination. */
const deferMsMax = 30 * 60_000;
const minuteMs = 60_000;
/** The backups of each minute take at most this share of the time. */
const busyShareMax = 0.05;
/** The quickest of this many backups stands for their cost, so that a slow upload or two cause no pause. */
const durationsMax = 3;
/**
 * The least time between two backups that shipping calls for. If the quickest recent backup has taken over 250 ms, the
 * time is 20 times that duration (`busyShareMax`).
 */
const shippingPaceMsMin = 5_000;
/**
 * With `continuous`, the first pause after a cluster's first backup has failed. It doubles with each failure. It ends
 * at a minute, or at `everyMs` if that is less.
 */
const firstRetryMs = 5_000;

/** `isMarked` is false while abandoned backups lack their markers. The voter then neither saves nor prunes. */
export function stepVoter(step: BackupsStep, voter: VoterView, isMarked: boolean): void {
  const { state, effects, nowMs } = step;
  const { files, saving, config } = state;
  const assessment = assessmentOf(state, step);
  const member = assessment?.member ?? null;
  const locked = isLocked(step);
  const isAlert =
    locked || (assessment !== null && twoClustersAlarm(config, assessment) !== null) || member?.lacked.length;
  // A founding elsewhere may have taken a silence for the end of this cluster.
  const afterMs = saving.silenceEndedAtMs >= files.listedFromMs ? saving.silenceEndedAtMs : null;
  ensureListedAfter(
    step,
    afterMs ?? files.listedAtMs + (isAlert ? alertListMs : listMs),
    Math.min(config.everyMs, alertListMs),
  );
  if (config.restore && !locked && member !== null) ensureKeepAlive(step, nowMs - keepAliveMs + 1);
  const newestMs = member === null ? null : (latestPeriodic(member.cluster)?.timeMs ?? null);
  if (newestMs !== saving.shownNewestMs) effects.push({ kind: "showNewest", timeMs: newestMs });
  saving.shownNewestMs = newestMs;
  if (!isMarked || assessment === null || member === null) return;
  ensureMarkers(step, Object.values(member.missing).flat());
  for (const backup of member.lacked.filter(({ name }) => !saving.reported.has(name)))
    effects.push({ kind: "log", level: "error", message: `${lackedBackupError(config, backup)}. ${seeSymptom.alarm}` });
  saving.reported = new Set(member.lacked.map(({ name }) => name));
  saveIfDue(step, voter, member);
  limitRecentStates(step, member);
  foldLacked(step);
  const candidates = { cluster: member.cluster, expired: expiredFiles(step, assessment, member) };
  const haveAllCompared = ensureAllCompared(step, voter, candidates);
  const expired = deletableFiles(step, voter, candidates, haveAllCompared);
  // A store that denies deletions gathers keep-alive files, which all count as expired. Trying each would send a failing
  // request for every file. So only one of them is tried: once its deletion succeeds, the store allows deletions again.
  prune(step, locked ? expired.filter((name) => !name.endsWith(".alive") || name === deniedKeepAlive(step)) : expired);
}

/** Files go one at a time, so keep-alive files precede the many change files. A pending fold keeps all that it needs. */
function expiredFiles(step: BackupsStep, assessment: Assessment, member: MemberAssessment): string[] {
  const fold = pendingFold(step);
  const needed = new Set(fold === null ? [] : [fold.base, ...fold.files].map(({ name }) => name));
  return [...member.expired, ...expiredChanges(step, assessment)].filter((name) => !needed.has(name));
}

/** Gets what the limits of the recent states depend on, and logs once that a limit applies. */
function limitRecentStates(step: BackupsStep, { recent: { kept, thinnedBy, unmeasured } }: MemberAssessment): void {
  const { files, saving, config } = step.state;
  if (unmeasured !== null) measure(step, unmeasured);
  if (files.listing?.isShortOfSpace === true && kept.length > 0) ensureListedAfter(step, files.freedAtMs);
  if (thinnedBy === null || saving.reportedLimits.has(thinnedBy)) return;
  saving.reportedLimits.add(thinnedBy);
  step.effects.push({ kind: "log", level: "info", message: thinningNotice(config, thinnedBy) });
}

function saveIfDue(step: BackupsStep, voter: VoterView, member: MemberAssessment): void {
  const { state, effects, situation, nowMs, node } = step;
  const { saving, files } = state;
  if (saving.change?.revision !== voter.revision)
    saving.change = { revision: voter.revision, index: voter.appliedIndex };
  if (peersOf(situation).some(({ isBackingUp }) => isBackingUp === true)) saving.peerBusyAtMs = nowMs;
  const isBridge = state.shipping.wants === "bridge";
  // Nothing is shipped until a bridge is saved, so the failure of an ordinary backup does not delay one.
  const isPaused = nowMs < saving.retryAtMs && (saving.isForBridge || !isBridge);
  if (saving.savingSinceMs !== null || isPaused) return;
  const isInterval = isIntervalDue(step, voter, member);
  const isDue =
    isNeeded(step, voter, member) || isInterval || isMinuteDue(step, voter, member) || isDueForShipping(step);
  saving.dueAtMs = isDue ? (saving.dueAtMs ?? nowMs) : null;
  if (saving.dueAtMs === null) return;
  // A peer's backup is listed by the time that the peer stops showing it.
  const defers = saving.peerBusyAtMs > saving.dueAtMs - turnMs && nowMs - saving.dueAtMs < deferMsMax;
  if (!ensureListedAfter(step, defers ? Math.max(saving.dueAtMs, saving.peerBusyAtMs) : saving.dueAtMs)) return;
  // Without its origin marker, a backup would look like one of release 0.4.
  if (member.missing.origin.some((name) => files.attempts.get(name)?.failures === 0)) return;
  const { clusterId, generation, backups } = member.cluster;
  // The record of a cluster that release 0.3 has founded has no lineage.
  const line = backups[0]?.line ?? node?.lineage?.line ?? 0;
  effects.push({ kind: "save", facts: { line, generation, clusterId } });
  saving.savingSinceMs = nowMs;
  saving.isForInterval = isInterval;
  saving.isForBridge = isBridge;
  saving.dueAtMs = null;
}

function turnOf({ node }: BackupsStep, voters: readonly string[]): number {
  return voters.toSorted().indexOf(node?.id ?? "");
}

/** A backup's time may be in the future of this clock. It is at least as old as its first listing. */
function ageMsOf({ state, situation, nowMs }: BackupsStep, { name, timeMs }: NamedBackup): number {
  return Math.max(situation.wallMs - timeMs, nowMs - (state.files.seenAtMs.get(name) ?? nowMs));
}

/**
 * Whether a backup is needed regardless of the interval. A new cluster needs its first one.
 *
 * So does a node that has saved a final backup. This node runs again, so that file is outdated. It can be pruned only
 * after a periodic backup has reached its log position. Until then, a backup is needed, as soon as it would do so.
 */
function isNeeded(step: BackupsStep, voter: VoterView, member: MemberAssessment): boolean {
  const { state, node, nowMs } = step;
  const latest = latestPeriodic(member.cluster);
  const final = member.cluster.backups.find((backup) => backup.final?.node === shortHash(node?.id ?? ""));
  const isReached =
    final !== undefined && comparePositions(final, { term: voter.term, index: voter.appliedIndex }) <= 0;
  const isBehind =
    latest === undefined ||
    (isReached && comparePositions(final, latest) > 0) ||
    needsBackupForRollback(step, voter, member.cluster);
  state.saving.neededAtMs = isBehind ? (state.saving.neededAtMs ?? nowMs) : null;
  return state.saving.neededAtMs !== null && nowMs >= state.saving.neededAtMs + turnOf(step, voter.voters) * turnMs;
}

function isIntervalDue(step: BackupsStep, { voters }: VoterView, member: MemberAssessment): boolean {
  const { saving, config } = step.state;
  const { intervalStart } = member;
  if (intervalStart === undefined || latestPeriodic(member.cluster) === undefined) return false;
  const delayMs = intervalStart.name === saving.last?.name ? 0 : (turnOf(step, voters) + 1) * turnMs;
  // Without writes, a new backup does not outrank one whose time is in the future.
  return Math.min(ageMsOf(step, intervalStart), step.nowMs - saving.intervalAtMs) >= config.everyMs + delayMs;
}

/** Only one voter makes these backups, since only it knows how long they take. */
function isMinuteDue(step: BackupsStep, { healthy }: VoterView, member: MemberAssessment): boolean {
  const { saving, config } = step.state;
  const latest = latestPeriodic(member.cluster);
  if (!savesEachMinute(config) || isLocked(step) || turnOf(step, healthy) !== 0) return false;
  if (latest === undefined || (saving.change?.index ?? 0) <= latest.index) return false;
  const ageMs = Math.min(ageMsOf(step, latest), step.nowMs - (saving.last?.atMs ?? Number.NEGATIVE_INFINITY));
  return ageMs >= paceMsOf(saving.durationsMs);
}

/**
 * Nothing is shipped while a bridge waits, so only earlier bridges delay it. Other backups do not count, whether they
 * have succeeded or failed. A backup for a long chain waits after a backup of any kind.
 */
function isDueForShipping({ state: { saving, shipping }, nowMs }: BackupsStep): boolean {
  if (shipping.wants === null) return false;
  if (saving.last === null) return true;
  const lastAtMs = shipping.wants === "bridge" ? saving.bridgedAtMs : saving.last.atMs;
  return nowMs - lastAtMs >= shippingPaceMsOf(Math.min(...saving.durationsMs));
}

function shippingPaceMsOf(durationMs: number): number {
  return Math.max(shippingPaceMsMin, durationMs / busyShareMax);
}

/** The time between the backups of each minute. */
function paceMsOf(durationsMs: readonly number[]): number {
  return durationsMs.length < durationsMax ? minuteMs : Math.max(minuteMs, Math.min(...durationsMs) / busyShareMax);
}

/** Logs when the pace has slowed by half since the last such line, and when it is a minute again. */
function noteDuration({ state: { saving, config }, effects }: BackupsStep, durationMs: number): void {
  saving.durationsMs = [...saving.durationsMs, durationMs].slice(-durationsMax);
  const paceMs = paceMsOf(saving.durationsMs);
  const loggedMs = saving.loggedPaceMs ?? minuteMs;
  const isNormal = paceMs === minuteMs;
  if (!config.restore || config.hasInterval || (isNormal ? loggedMs === minuteMs : paceMs < 1.5 * loggedMs)) return;
  saving.loggedPaceMs = paceMs;
  const [takesS, paceS] = [paceMs * busyShareMax, paceMs].map((ms) => Math.round(ms / 1_000));
  const message = isNormal
    ? `changes are saved in ${config.location} each minute again`
    : `the last ${durationsMax} backups in ${config.location} each took at least ${takesS} s. So changes are saved ` +
      `only every ${paceS} s, and a crash of all instances can lose that much. backups.everyMs sets a fixed interval`;
  effects.push({ kind: "log", level: isNormal ? "info" : "warn", message });
}

export function onSaved(step: BackupsStep, { backup, failure }: Extract<BackupsInput, { kind: "saved" }>): void {
  const { state, effects, nowMs } = step;
  const { saving, files, config } = state;
  const atMs = saving.savingSinceMs ?? nowMs;
  saving.savingSinceMs = null;
  if (failure !== null) {
    saving.retryAtMs = nowMs + Math.min(config.everyMs, listMs, retryMsOf(step, nowMs - atMs));
    saving.failures += 1;
    return onSaveFailed(step, failure);
  }
  if (backup === null) return;
  saving.last = { ...backup, atMs };
  saving.failures = 0;
  if (saving.isForBridge) saving.bridgedAtMs = atMs;
  noteDuration(step, nowMs - atMs);
  if (saving.isForInterval) saving.intervalAtMs = atMs;
  recordFileChange(files, backup.name, "added");
  noteSize(files, backup.name, backup.bytes);
  const message = `a backup of revision ${backup.revision} was written to ${config.location} as ${backup.name}`;
  effects.push({ kind: "log", level: "info", message });
}

/** A backup that shipping waits for is retried sooner than others. */
function retryMsOf(step: BackupsStep, durationMs: number): number {
  const { saving, shipping, config } = step.state;
  if (shipping.wants === "bridge") return shippingPaceMsOf(durationMs);
  const cluster = assessmentOf(step.state, step)?.member?.cluster;
  const isFirst = cluster !== undefined && latestPeriodic(cluster) === undefined;
  return config.continuous === true && isFirst ? firstRetryMs * 2 ** saving.failures : listMs;
}

/** Also for a listing that has failed. It logs at most once per pause. */
export function onSaveFailed({ state: { saving, config }, effects, nowMs }: BackupsStep, failure: string): void {
  if (nowMs < saving.loggedFailureAtMs + Math.min(config.everyMs, listMs)) return;
  saving.loggedFailureAtMs = nowMs;
  effects.push({ kind: "log", level: "error", message: `no backup could be made in ${config.location}: ${failure}` });
}
