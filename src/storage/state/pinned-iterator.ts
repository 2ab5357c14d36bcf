/**
 * @module
 * Iterators that hold no LevelDB snapshot.
 *
 * classic-level bundles LevelDB 1.20, which can bring back an overwritten or deleted row after it has merged tables while
 * a snapshot was open (https://github.com/google/leveldb/issues/320). The merge keeps several versions of a key and may
 * split them between two tables. A later merge then moves the newer version below the older one.
 *
 * classic-level holds a snapshot for as long as an iterator is open. LevelDB needs it only to create the iterator, which
 * then pins the tables that it reads.
 */

import type { Level } from "level";

export type LevelSnapshot = ReturnType<Level["snapshot"]>;

/** The `snapshot` option for an iterator that outlives the snapshot. The iterator does not check that it is open. */
export function outlived(snapshot: LevelSnapshot): LevelSnapshot {
  const ignored = { value: () => undefined };
  return Object.create(snapshot, { ref: ignored, unref: ignored });
}

/** Calls `release` once the current callback and its microtasks have run, so before this thread waits for anything. */
export function beforeWaiting(release: () => void): void {
  queueMicrotask(() => process.nextTick(release));
}
