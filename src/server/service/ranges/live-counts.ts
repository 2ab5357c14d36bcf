/**
 * @module
 * Counts the keys of ranges without the overdue ones. Cached counts include those, because they depend only on the
 * revision.
 */

import { endsWith, type KeyRange } from "../../../kv/rows/keys.ts";
import { isInRange } from "../../../kv/transaction.ts";
import type { RangeCounts, SteppedView } from "./counts.ts";
import type { DueKeys } from "./due-keys.ts";

export interface LiveCount {
  readonly ranges: readonly KeyRange[];
  readonly suffix: Uint8Array | undefined;
  /** Keys that expire by this time do not count. */
  readonly expiredBy: number;
}

/** The count of each range, at the view's revision. */
export async function countLive(
  source: SteppedView,
  caches: { readonly counts: RangeCounts; readonly dueKeys: DueKeys },
  { ranges, suffix, expiredBy }: LiveCount,
): Promise<number[]> {
  const { view } = source;
  const reads = [
    caches.counts.endingWith(suffix).countEach(source, ranges, view.revision),
    caches.dueKeys.expiredBy(view, expiredBy),
  ] as const;
  // Both must end before the view is closed.
  await Promise.allSettled(reads);
  const [totals, overdue] = await Promise.all(reads);
  const counts: number[] = [];
  for (const [at, range] of ranges.entries()) {
    // A backlog may be far larger than the range.
    if (overdue === undefined)
      counts.push(await view.count(range, view.revision, () => source.pause(), suffix, expiredBy));
    else
      counts.push((totals[at] ?? 0) - overdue.filter((key) => isInRange(key, range) && endsWith(key, suffix)).length);
  }
  return counts;
}
