/**
 * @module
 * Shortens a listing that has grown because nothing was deleted, such as that of a bucket's replica. The rules then run
 * in a short time on the app's thread. A hidden file is not deleted, and appears once others have gone.
 *
 * Most files that a later one supersedes are hidden. An instance also reads a listing in slices, between which the
 * event loop runs. The time of one assessment still grows with the number of clusters, and of hours since the oldest
 * backup.
 */

import { abandonedSuffix, lateSuffix, type NamedBackup, parseBackupName, seriesOf } from "../../decide/backup-name.ts";
import { comparePositions } from "../../decide/types.ts";
import { changesSuffix, type NamedChanges, parseChangesName } from "../changes/names.ts";
import { type BackupListing, sortListing } from "./listing.ts";
import { parseMarker } from "./markers.ts";

export interface CondenseOptions {
  readonly name: string;
  readonly isAlone: boolean;
  readonly keep: number;
  readonly everyMs: number;
  /** How many superseded files are shown, and so can be pruned after one listing. */
  readonly supersededMax?: number;
}

/** A computation that yields after each `namesPerSlice` names, so that its caller can let the event loop run. */
export type Sliced<Result> = Generator<void, Result, void>;

export const namesPerSlice = 1_000;
const supersededDefault = 1_000;
/** More than the number of files at which shipping stops, so that hiding does not keep it going. */
const coveredChangesMax = 4_000;
const hourMs = 3_600_000;

/**
 * A keep-alive file or a periodic backup. A later file of the same writer and period supersedes it. A period is an
 * hour, or less if `everyMs` is short.
 */
interface Version {
  readonly name: string;
  readonly timeMs: number;
  readonly period: string;
  readonly backup: NamedBackup | null;
}

export function* condensedListing(
  files: readonly string[],
  options: CondenseOptions,
): Sliced<Omit<BackupListing, "ownOlder">> {
  const { name, isAlone, keep, everyMs, supersededMax = supersededDefault } = options;
  // The periods of `keep` backups must not hold so many files that they never all appear.
  const periodMs = Math.min(hourMs, everyMs * Math.ceil(supersededMax / keep));
  const prefix = `${seriesOf(name, isAlone)}.`;
  const own: string[] = [];
  const others: string[] = [];
  yield* inSlices(files, (file) => (file.startsWith(prefix) ? own : others).push(file));
  const ownShown = yield* condense(yield* withoutOldChanges(own), periodMs, supersededMax);
  const othersShown = yield* condense(yield* withoutOldChanges(others), periodMs, supersededMax);
  return { ...sortListing([...ownShown, ...othersShown], name, isAlone), hidden: own.length - ownShown.length };
}

/**
 * Hides all but the newest of the superseded files. The result does not depend on the order of the names, since a
 * founding compares listings.
 *
 * Some backups are never hidden: the most advanced of each cluster, those that are marked as late, and all of a cluster
 * that was rolled back. Each abandoned backup needs its marker, or a founding could restore it once it appears.
 */
function* condense(names: readonly string[], periodMs: number, supersededMax: number): Sliced<readonly string[]> {
  if (names.length <= supersededMax) return names;
  const shown = new Set<string>();
  const latestOfPeriod = new Map<string, Version>();
  const bestOfCluster = new Map<string, NamedBackup>();
  const superseded: { readonly name: string; readonly timeMs: number; readonly backupOf: string | null }[] = [];
  yield* inSlices(names, (name) => {
    const version = versionOf(name, periodMs);
    if (version === null) return void shown.add(name);
    const { period, backup } = version;
    const other = latestOfPeriod.get(period);
    const [latest, earlier] = other === undefined || isLater(version, other) ? [version, other] : [other, version];
    latestOfPeriod.set(period, latest);
    if (earlier !== undefined)
      superseded.push({ name: earlier.name, timeMs: earlier.timeMs, backupOf: earlier.backup?.clusterId ?? null });
    if (backup !== null && isAhead(backup, bestOfCluster.get(backup.clusterId)))
      bestOfCluster.set(backup.clusterId, backup);
  });
  if (superseded.length <= supersededMax) return names;
  const times = new Float64Array(superseded.length);
  yield* inSlices(superseded, ({ timeMs }, at) => void (times[at] = timeMs));
  const fromMs = times.sort().at(-supersededMax) ?? 0;
  yield;
  const needed = new Set([...bestOfCluster.values(), ...markedBackups(shown, lateSuffix)].map(({ name }) => name));
  const rolledBack = new Set(markedBackups(shown, abandonedSuffix).map(({ clusterId }) => clusterId));
  yield* inSlices(superseded, ({ name, timeMs, backupOf }) => {
    if (timeMs >= fromMs || (backupOf !== null && (needed.has(name) || rolledBack.has(backupOf)))) shown.add(name);
  });
  return [...shown, ...[...latestOfPeriod.values()].map(({ name }) => name)];
}

/** Hides all but the newest of the change files that a periodic backup covers, unless their cluster was rolled back. */
function* withoutOldChanges(names: readonly string[]): Sliced<readonly string[]> {
  if (names.length <= coveredChangesMax || !names.some((name) => name.endsWith(changesSuffix))) return names;
  const files: NamedChanges[] = [];
  const bestOfCluster = new Map<string, NamedBackup>();
  const rolledBack = new Set<string | undefined>();
  yield* inSlices(names, (name) => {
    const marked = name.endsWith(abandonedSuffix) ? name.slice(0, -abandonedSuffix.length) : null;
    if (marked !== null) rolledBack.add((parseChangesName(marked) ?? parseBackupName(marked))?.clusterId);
    const [file, backup] = [parseChangesName(name), parseBackupName(name)];
    if (file !== null) files.push(file);
    if (backup?.final === null && isAhead(backup, bestOfCluster.get(backup.clusterId)))
      bestOfCluster.set(backup.clusterId, backup);
  });
  const covered: NamedChanges[] = [];
  yield* inSlices(files, (file) => {
    const best = rolledBack.has(file.clusterId) ? undefined : bestOfCluster.get(file.clusterId);
    if (best !== undefined && comparePositions(file, best) <= 0) covered.push(file);
  });
  const times = new Float64Array(covered.length);
  yield* inSlices(covered, ({ timeMs }, at) => void (times[at] = timeMs));
  const fromMs = times.sort().at(-coveredChangesMax) ?? 0;
  const hidden = new Set<string>();
  yield* inSlices(covered, ({ name, timeMs }) => {
    if (timeMs < fromMs) hidden.add(name);
  });
  const shown: string[] = [];
  yield* inSlices(names, (name) => {
    if (!hidden.has(name)) shown.push(name);
  });
  return shown;
}

function versionOf(name: string, periodMs: number): Version | null {
  const marker = name.endsWith(".alive") ? parseMarker(name) : null;
  if (marker?.kind === "alive") {
    const { clusterId, node, count: timeMs } = marker;
    return { name, timeMs, period: `${clusterId} ${node} ${Math.floor(timeMs / hourMs)}`, backup: null };
  }
  const backup = parseBackupName(name);
  if (backup === null || backup.final !== null) return null;
  return { name, timeMs: backup.timeMs, period: `${backup.clusterId} ${Math.floor(backup.timeMs / periodMs)}`, backup };
}

function isLater(a: Version, b: Version): boolean {
  return a.timeMs === b.timeMs ? a.name > b.name : a.timeMs > b.timeMs;
}

function isAhead(backup: NamedBackup, other: NamedBackup | undefined): boolean {
  if (other === undefined) return true;
  const order = comparePositions(backup, other);
  return order === 0 ? backup.name > other.name : order > 0;
}

function markedBackups(names: ReadonlySet<string>, suffix: string): NamedBackup[] {
  return [...names].flatMap((name) => (name.endsWith(suffix) && parseBackupName(name.slice(0, -suffix.length))) || []);
}

function* inSlices<Item>(items: readonly Item[], visit: (item: Item, at: number) => void): Sliced<void> {
  for (const [at, item] of items.entries()) {
    visit(item, at);
    if ((at + 1) % namesPerSlice === 0) yield;
  }
}
