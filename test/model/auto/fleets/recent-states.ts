/**
 * @module
 * The check of the promise that recent states stay. It uses what was saved and when, and knows nothing of checkpoints.
 */

import type { StoredBackup } from "../deploys/store.ts";

const [minuteMs, hourMs] = [60_000, 3_600_000];

/** For the times of each age, how many milliseconds of writes the best remaining backup may lack. */
const promises = [
  { ageMs: 2 * hourMs, lackMs: 10 * minuteMs },
  { ageMs: 24 * hourMs, lackMs: hourMs },
] as const;

/**
 * Describes a time to which one can no longer go back; null if there is none. `saved` are all backups that the cluster
 * includes, also the pruned ones. Each was the best one for the times until the next.
 */
export function brokenPromise(
  saved: readonly StoredBackup[],
  isPruned: (backup: StoredBackup) => boolean,
  wallMs: number,
): string | null {
  const rising = saved.toSorted((a, b) => a.wallMs - b.wallMs || Number(isPruned(b)) - Number(isPruned(a)));
  let kept: StoredBackup | undefined;
  let firstPruned: StoredBackup | undefined;
  for (const [at, backup] of rising.entries()) {
    if (!isPruned(backup)) {
      [kept, firstPruned] = [backup, undefined];
      continue;
    }
    firstPruned ??= backup;
    const untilMs = rising[at + 1]?.wallMs ?? wallMs;
    const promise = promises.find(({ ageMs }) => wallMs - untilMs < ageMs);
    if (promise === undefined || untilMs === backup.wallMs) continue;
    if (kept === undefined) return `no backup from before ${backup.name} stays`;
    const isBroken =
      wallMs - untilMs < 10 * minuteMs
        ? untilMs - kept.wallMs > minuteMs
        : backup.wallMs - firstPruned.wallMs > promise.lackMs;
    if (isBroken) return `${backup.name} has gone, and the last backup before it is ${kept.name}`;
  }
  return null;
}
