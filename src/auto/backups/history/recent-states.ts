/**
 * @module
 * The extra backups that let an operator go back to a state of the last day.
 *
 * All backups of the last 10 minutes stay, and the last one before each checkpoint. Final backups and those of included
 * clusters count too.
 *
 * Checkpoints are round times, such as full hours. They are a minute apart for the last 10 minutes, 10 minutes apart
 * for the last 2 hours, and an hour apart for the last day. These spans end at the cluster's latest periodic backup. So
 * voters agree whatever their clocks show, and an idle cluster keeps its last states until its next backup, a day
 * later.
 *
 * If space is short, the backups that serve no checkpoint are deleted first, then those of every second checkpoint in
 * all spans, and so on. Space for three backups always holds a state for each span.
 *
 * A listing has no sizes, so `recentBytes` applies to an estimate: every backup counts with the size of the smallest
 * one of the last hour.
 */

import type { NamedBackup } from "../../decide/backup-name.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

/**
 * For each span before the latest backup, the time between two checkpoints, and between two anchors. Each step divides
 * the next, and so does each `anchorMs`. An anchor is a checkpoint that a budget of 12 backups holds anyway. So the
 * three anchors are up to 40 minutes old, 40 minutes to 2 hours old, and 2 to 10 hours old.
 */
const tiers = [
  { spanMs: 10 * minuteMs, stepMs: minuteMs, anchorMs: 40 * minuteMs },
  { spanMs: 2 * hourMs, stepMs: 10 * minuteMs, anchorMs: 80 * minuteMs },
  { spanMs: 24 * hourMs, stepMs: hourMs, anchorMs: 8 * hourMs },
] as const;

/** The backups of this span show how large a backup is. */
export const estimateSpanMs: number = hourMs;

export interface RecentLimits {
  /** 0 if no recent states stay. */
  readonly bytes: number;
  /** The size of each backup that this instance has saved or measured lately, also if it has been pruned. */
  readonly sizes: ReadonlyMap<string, BackupSize>;
  /** Whether the destination is a directory whose disk is more than half full. */
  readonly isShortOfSpace: boolean;
}

export interface BackupSize {
  readonly timeMs: number;
  readonly bytes: number;
}

export interface RecentStates {
  readonly kept: readonly NamedBackup[];
  /** The limit that has left some out; null if none has. */
  readonly thinnedBy: "bytes" | "space" | null;
  /** A backup whose size the estimate needs. Only whether it is below `bytesMax` matters. */
  readonly unmeasured: { readonly name: string; readonly bytesMax: number } | null;
}

export const noRecentStates: RecentStates = { kept: [], thinnedBy: null, unmeasured: null };

/**
 * `included` has the most advanced first, and `latest` is the cluster's latest periodic backup. Ages count from its time,
 * so all voters agree whatever their clocks show. The backups in `others` stay anyway, and use none of the budget.
 */
export function recentStates(
  included: readonly NamedBackup[],
  latest: NamedBackup,
  others: ReadonlySet<NamedBackup>,
  limits: RecentLimits,
): RecentStates {
  if (limits.bytes === 0) return noRecentStates;
  const newestFirst = included.toSorted((a, b) => b.timeMs - a.timeMs);
  const wanted = wantedBackups(newestFirst, latest.timeMs).filter((backup) => !others.has(backup));
  if (wanted.length === 0) return noRecentStates;
  // One goes at a time, and the next listing shows whether that was enough.
  if (limits.isShortOfSpace) return { kept: wanted.slice(0, -1), thinnedBy: "space", unmeasured: null };
  return withinBudget(wanted, newestFirst, latest, limits);
}

/**
 * The last backup before each anchor and checkpoint, and then all others of the first tier. The most important come
 * first.
 *
 * Checkpoints are round times, not ages. So the backup for a full hour is also the one for that ten minutes and for that
 * minute, and it stays as it ages. And voters that prune at once cannot each rely on a backup that the other deletes.
 */
function wantedBackups(newestFirst: readonly NamedBackup[], nowMs: number): NamedBackup[] {
  // A checkpoint may precede all backups. The times just after it then need the oldest.
  const atCheckpoints = [...anchors(nowMs), ...checkpoints(nowMs)].flatMap(
    (atMs) => newestFirst.find(({ timeMs }) => timeMs <= atMs) ?? newestFirst.slice(-1),
  );
  const [{ spanMs, stepMs }] = tiers;
  return [...new Set([...atCheckpoints, ...newestFirst.filter(({ timeMs }) => timeMs > nowMs - spanMs - stepMs)])];
}

/**
 * One time for each tier, so that a small budget holds a state of each. A tier takes its next anchor only when the
 * previous tier gives that up. So the anchors differ in age, and each one's backup has been kept until then. The
 * anchors' backups are thinned out last, starting with the oldest anchor.
 */
function anchors(nowMs: number): number[] {
  let beforeMs = nowMs;
  return tiers.map(({ anchorMs }) => {
    const atMs = Math.floor(beforeMs / anchorMs) * anchorMs;
    beforeMs -= anchorMs;
    return atMs;
  });
}

/**
 * The multiples of each tier's step that cover its span. Those that would remain if the steps were doubled most often
 * come first, so each beginning of the list is spread evenly over all tiers.
 */
function checkpoints(nowMs: number): number[] {
  const all: { readonly atMs: number; readonly doublings: number }[] = [];
  for (const { spanMs, stepMs } of tiers)
    for (let count = Math.floor((nowMs - spanMs) / stepMs); count * stepMs <= nowMs; count++)
      all.push({ atMs: count * stepMs, doublings: trailingZeros(count) });
  return all.sort((a, b) => b.doublings - a.doublings || b.atMs - a.atMs).map(({ atMs }) => atMs);
}

function trailingZeros(count: number): number {
  return 31 - Math.clz32(count & -count);
}

/**
 * A listing has no sizes. So only the voter that has saved the latest backup applies the budget, and the others keep
 * all.
 *
 * The estimate is the smallest backup of the last hour, so that a bad deploy which inflates the data does not push out
 * the states from before it. Such a deploy also restarts the voter, which then knows only the size of its own large
 * backup. So before the budget removes anything, the voter measures the other backups of that hour. In a bucket or
 * `store`, it downloads each, up to the smallest size so far.
 */
function withinBudget(
  wanted: readonly NamedBackup[],
  newestFirst: readonly NamedBackup[],
  latest: NamedBackup,
  { bytes, sizes }: RecentLimits,
): RecentStates {
  const all = { kept: wanted, thinnedBy: null, unmeasured: null };
  if (!sizes.has(latest.name)) return all;
  const isOfLastHour = ({ timeMs }: { readonly timeMs: number }): boolean => timeMs >= latest.timeMs - estimateSpanMs;
  const smallest = [...sizes.values()].filter(isOfLastHour).reduce((min, one) => Math.min(min, one.bytes), Infinity);
  const countMax = Math.floor(bytes / smallest);
  if (countMax >= wanted.length) return all;
  const unknown = newestFirst.findLast((backup) => isOfLastHour(backup) && !sizes.has(backup.name));
  if (unknown !== undefined)
    return { ...all, unmeasured: { name: unknown.name, bytesMax: Math.min(smallest, bytes + 1) } };
  return { kept: wanted.slice(0, countMax), thinnedBy: "bytes", unmeasured: null };
}
