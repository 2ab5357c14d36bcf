/**
 * @module
 * Keeps the instance's picture of the destination: starts the listings, writes and deletions that are needed, and
 * records their results. Callers state what they need in every step, so a failed request is simply needed again.
 */

import { parseBackupName, shortHash } from "../decide/backup-name.ts";
import { isAboutChanges } from "./changes/names.ts";
import { type Assessment, assess } from "./history/assess.ts";
import type { BackupListing } from "./history/listing.ts";
import { estimateSpanMs } from "./history/recent-states.ts";
import type { BackupsConfig, BackupsContext, BackupsState, BackupsStep, FileRequest, FilesState } from "./state.ts";

const retryMs = 1_000;
const markRetryMsMax = 5_000;
/** After this many failures, each followed by a successful listing, a deletion is reported, and tried less often. */
const denialsMax = 3;
/** How many keep-alive files a node adds while it can delete none. That takes 5 minutes of successful writes. */
export const undeletedMax = 30;
const deniedRetryMs = 60_000;
const deniedRetryMsMax = 3_600_000;
/** A keep-alive file or a founding's origin marker that is listed for this long was left behind. */
const staleMs = 30_000;

/** Returns whether the last listing has started after `afterMs`. Otherwise it starts one when that time has come. */
export function ensureListedAfter(
  { state, nowMs, node, effects }: BackupsStep,
  afterMs: number,
  pauseMs: number = retryMs,
): boolean {
  const { files } = state;
  if (files.listedFromMs > afterMs) return true;
  const isPausing = files.listFailure !== null && nowMs - files.listEndedAtMs < pauseMs;
  if (files.listingSinceMs !== null || isPausing || nowMs <= afterMs) return false;
  files.listingSinceMs = nowMs;
  files.changes.clear();
  effects.push({ kind: "list", clusterId: node?.clusterId ?? null });
  return false;
}

export function onListed(files: FilesState, { names, ...listing }: BackupListing, nowMs: number): void {
  files.listedFromMs = files.listingSinceMs ?? nowMs;
  files.listedAtMs = nowMs;
  files.firstListedAtMs ??= nowMs;
  files.listing = listing;
  // The same set, so that its change files are not parsed again (changes/chain.ts).
  files.names.clear();
  for (const name of names) files.names.add(name);
  files.assessed = null;
  onListEnded(files, null, nowMs);
  for (const [name, change] of files.changes) recordFileChange(files, name, change);
  files.seenAtMs = new Map([...files.names].map((name) => [name, files.seenAtMs.get(name) ?? nowMs]));
  for (const [name, { kind, isInFlight }] of files.attempts)
    if (!isInFlight && isListed(files, name) === (kind === "mark")) files.attempts.delete(name);
}

export function onListEnded(files: FilesState, failure: string | null, nowMs: number): void {
  files.listingSinceMs = null;
  files.listEndedAtMs = nowMs;
  files.listFailure = failure;
}

export function isListed({ listing, names }: FilesState, name: string): boolean {
  return listing !== null && (names.has(name) || listing.ownOlder.includes(name));
}

/** Records a file that this instance has written or deleted. */
export function recordFileChange(files: FilesState, name: string, change: "added" | "removed"): void {
  const { listing } = files;
  if (files.listingSinceMs !== null) files.changes.set(name, change);
  if (listing === null) return;
  const without = (names: readonly string[]): string[] => names.filter((other) => other !== name);
  files.listing = { ...listing, older: without(listing.older), ownOlder: without(listing.ownOlder) };
  if (change === "added") files.names.add(name);
  else files.names.delete(name);
  // No assessment depends on these files, and one arrives each second.
  if (isAboutChanges(name)) return;
  // An assessment after each of many deletions would take quadratic time. None of them makes another one wrong.
  const expired = files.assessed?.assessment.member?.expired ?? [];
  if (change === "added" || expired.findLast((other) => isListed(files, other)) === undefined) files.assessed = null;
}

/**
 * Returns whether these empty files exist, and otherwise writes them. A retry follows a listing, because another voter may
 * have written the file, and a bucket may reject a second write, or keep it as another version.
 */
export function ensureMarkers(step: BackupsStep, names: readonly string[]): boolean {
  const { files } = step.state;
  const missing = names.filter((name) => !isListed(files, name));
  for (const name of missing) {
    const attempt = files.attempts.get(name);
    if (attempt === undefined || (!attempt.isInFlight && ensureListedAfter(step, attempt.retryAtMs)))
      begin(step, "mark", name);
  }
  return missing.length === 0;
}

/** Deletes these files, one at a time. */
export function prune(step: BackupsStep, names: readonly string[]): void {
  const { files } = step.state;
  const { attempts, listedFromMs } = files;
  if ([...attempts.values()].some(({ kind, isInFlight }) => kind === "delete" && isInFlight)) return;
  const next = names.find((name) => {
    const attempt = attempts.get(name);
    if (attempt === undefined) return isListed(files, name);
    if (attempt.isInFlight) return false;
    return attempt.failures < denialsMax
      ? ensureListedAfter(step, attempt.retryAtMs)
      : listedFromMs > attempt.retryAtMs;
  });
  if (next !== undefined) begin(step, "delete", next);
}

function begin({ state, effects, nowMs }: BackupsStep, kind: FileRequest["kind"], name: string): void {
  const { attempts } = state.files;
  const earlier = attempts.get(name);
  const failures = earlier?.kind === kind ? earlier.failures : 0;
  attempts.set(name, { kind, isInFlight: true, failures, failure: earlier?.failure ?? null, retryAtMs: nowMs });
  effects.push({ kind, name });
}

export function onAttemptEnded({ state, effects, nowMs }: BackupsStep, name: string, failure: string | null): void {
  const { files, config } = state;
  const attempt = files.attempts.get(name);
  if (attempt === undefined) return;
  if (failure === null) {
    files.attempts.delete(name);
    if (name.endsWith(".balsa")) files.freedAtMs = nowMs;
    return recordFileChange(files, name, attempt.kind === "mark" ? "added" : "removed");
  }
  attempt.isInFlight = false;
  attempt.failure = failure;
  attempt.failures += 1;
  attempt.retryAtMs = nowMs + retryPauseMs(attempt, name);
  if (attempt.kind === "mark" || attempt.failures < denialsMax || files.hasWarnedOfLock) return;
  files.hasWarnedOfLock = true;
  const message = `cannot delete ${name} in ${config.location}: ${failure}. Old files stay until a retry succeeds`;
  effects.push({ kind: "log", level: "warn", message });
}

function retryPauseMs({ kind, failures }: FileRequest, name: string): number {
  if (kind === "mark") return Math.min(retryMs * 2 ** (failures - 1), markRetryMsMax);
  if (failures < denialsMax) return retryMs;
  if (name.endsWith(".alive")) return deniedRetryMs;
  return Math.min(deniedRetryMs * 2 ** (failures - denialsMax), deniedRetryMsMax);
}

/**
 * Whether this node has left so many keep-alive files that it adds no more. An error does not show whether it will last,
 * and a node that stops these files can be replaced while it runs.
 */
export function isLocked(step: BackupsStep): boolean {
  return step.state.saving.undeleted >= undeletedMax && deniedKeepAlive(step) !== undefined;
}

export function deniedKeepAlive(step: BackupsStep): string | undefined {
  return ownDeletions(step)[0]?.[0];
}

function ownDeletions({ state, node }: BackupsStep): [string, FileRequest][] {
  const own = `.${node?.clusterId}.${shortHash(node?.id ?? "")}.`;
  return [...state.files.attempts].filter(([name, { kind }]) => kind === "delete" && name.includes(own));
}

/** Measures this backup, unless a measurement is in flight, or has failed since the last listing. */
export function measure({ state: { files }, effects }: BackupsStep, backup: { name: string; bytesMax: number }): void {
  if (files.listedFromMs <= files.measureAtMs) return;
  files.measureAtMs = Number.POSITIVE_INFINITY;
  effects.push({ kind: "measure", ...backup });
}

export function onMeasured({ state: { files }, nowMs }: BackupsStep, name: string, bytes: number | null): void {
  files.measureAtMs = bytes === null ? nowMs : Number.NEGATIVE_INFINITY;
  if (bytes !== null) noteSize(files, name, bytes);
}

export function noteSize(files: FilesState, name: string, bytes: number): void {
  const timeMs = parseBackupName(name)?.timeMs ?? 0;
  for (const [other, size] of files.sizes) if (size.timeMs < timeMs - estimateSpanMs) files.sizes.delete(other);
  files.sizes.set(name, { timeMs, bytes });
  files.assessed = null;
}

/** Whether the cluster saves a backup in each minute with changes. */
export function savesEachMinute({ restore, hasInterval }: BackupsConfig): boolean {
  return restore && !hasInterval;
}

/** What follows from the current picture; null before the first listing. */
export function assessmentOf(state: BackupsState, { situation, node, voter }: BackupsContext): Assessment | null {
  const { files, config, saving } = state;
  if (files.listing === null) return null;
  const { stage } = situation.record;
  const foundingId = stage.kind === "empty" ? null : (stage.founding?.clusterId ?? null);
  const voters = voter?.voters ?? [];
  const alive = saving.alive?.name ?? null;
  const key = [foundingId, node?.id, node?.clusterId, node?.lineage?.generation, alive, ...voters].join();
  if (files.assessed?.key === key) return files.assessed.assessment;
  const stale = [...files.seenAtMs].flatMap(([name, atMs]) => (files.listedFromMs - atMs >= staleMs ? [name] : []));
  const recent = {
    bytes: savesEachMinute(config) ? config.recentBytes : 0,
    sizes: files.sizes,
    isShortOfSpace: files.listing.isShortOfSpace === true && files.listedFromMs > files.freedAtMs,
  };
  const member = node && { ...node, nodeId: node.id, voters, alive, stale: new Set(stale), recent };
  const listing = { ...files.listing, names: [...files.names] };
  files.assessed = { key, assessment: assess(listing, { ...config, foundingId, member }) };
  return files.assessed.assessment;
}
