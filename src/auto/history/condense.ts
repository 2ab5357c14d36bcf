/**
 * @module
 * Shortens a listing that has grown because nothing was deleted, such as that of a bucket's replica. The rules then run
 * in a short time on the app's thread. A hidden file is not deleted, and appears once others have gone.
 */

import { abandonedSuffix, lateSuffix, type NamedBackup, parseBackupName, seriesOf } from "../decide/backup-name.ts";
import { comparePositions } from "../decide/types.ts";
import { type Listing, sortListing } from "./listing.ts";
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
const hourMs = 3_600_000;

/** A keep-alive file or a periodic backup. A later file of the same writer and period supersedes it. */
interface Version {
  readonly name: string;
  readonly timeMs: number;
  readonly period: string;
  readonly backup: NamedBackup | null;
}

export function* condensedListing(
  files: readonly string[],
  options: CondenseOptions,
): Sliced<Omit<Listing, "ownOlder">> {
  const { name, isAlone, keep, everyMs, supersededMax = supersededDefault } = options;
  // The periods of `keep` backups must not hold so many files that they never all appear.
  const periodMs = Math.min(hourMs, everyMs * Math.ceil(supersededMax / keep));
  const prefix = `${seriesOf(name, isAlone)}.`;
  const own: string[] = [];
  const others: string[] = [];
  yield* inSlices(files, (file) => (file.startsWith(prefix) ? own : others).push(file));
  const ownShown = yield* condense(own, periodMs, supersededMax);
  const othersShown = yield* condense(others, periodMs, supersededMax);
  return { ...sortListing([...ownShown, ...othersShown], name, isAlone), hidden: own.length - ownShown.length };
}

/**
 * Hides all but the newest of the superseded files. The most advanced backup of a cluster is never hidden, nor is a
 * backup that has a marker. The result does not depend on the order of the names, since a founding compares listings.
 */
function* condense(names: readonly string[], periodMs: number, supersededMax: number): Sliced<readonly string[]> {
  if (names.length <= supersededMax) return names;
  const shown = new Set<string>();
  const latestOfPeriod = new Map<string, Version>();
  const bestOfCluster = new Map<string, NamedBackup>();
  const superseded: { readonly name: string; readonly timeMs: number }[] = [];
  yield* inSlices(names, (name) => {
    const version = versionOf(name, periodMs);
    if (version === null) return void shown.add(name);
    const { period, backup } = version;
    const other = latestOfPeriod.get(period);
    const [latest, earlier] = other === undefined || isLater(version, other) ? [version, other] : [other, version];
    latestOfPeriod.set(period, latest);
    if (earlier !== undefined) superseded.push({ name: earlier.name, timeMs: earlier.timeMs });
    if (backup !== null && isAhead(backup, bestOfCluster.get(backup.clusterId)))
      bestOfCluster.set(backup.clusterId, backup);
  });
  if (superseded.length <= supersededMax) return names;
  const times = new Float64Array(superseded.length);
  yield* inSlices(superseded, ({ timeMs }, at) => void (times[at] = timeMs));
  const fromMs = times.sort().at(-supersededMax) ?? 0;
  yield;
  const best = new Set([...bestOfCluster.values()].map(({ name }) => name));
  const marked = new Set([...shown].flatMap((name) => markedBy(name) ?? []));
  yield* inSlices(superseded, ({ name, timeMs }) => {
    if (timeMs >= fromMs || best.has(name) || marked.has(name)) shown.add(name);
  });
  return [...shown, ...[...latestOfPeriod.values()].map(({ name }) => name)];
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

/** The backup that this file marks as late or abandoned; null for any other file. */
function markedBy(name: string): string | null {
  const suffix = [lateSuffix, abandonedSuffix].find((one) => name.endsWith(one));
  return suffix === undefined ? null : name.slice(0, -suffix.length);
}

function* inSlices<Item>(items: readonly Item[], visit: (item: Item, at: number) => void): Sliced<void> {
  for (const [at, item] of items.entries()) {
    visit(item, at);
    if ((at + 1) % namesPerSlice === 0) yield;
  }
}
