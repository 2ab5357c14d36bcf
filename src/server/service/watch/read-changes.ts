/**
 * @module
 * Reads one batch of changes through its own read view. Nothing stays open between two reads.
 */

import { type ChangesQuery, type ChangesRead, type ReadView, ReadViewClosedError } from "../../../kv/state-view.ts";
import type { Backend } from "../backend.ts";
import { isRevisionEnd, type WatchOptions } from "./watcher.ts";

/** `compacted`: some of the requested changes are gone. `replaced`: a snapshot replaced the state, so read again. */
export type WatchRead =
  ({ readonly kind: "changes" } & ChangesRead) | { readonly kind: "compacted" } | { readonly kind: "replaced" };

/**
 * Where the readable history begins. `stored`: with whatever this node still stores, even if it was just compacted; for
 * live watches. `atCompacted`: with the compacted revision, if it is stored. `afterCompacted`: with the next one.
 */
export type HistoryStart = "stored" | "atCompacted" | "afterCompacted";

export function historyStartOf({ includesCompacted }: WatchOptions): HistoryStart {
  return includesCompacted === true ? "atCompacted" : "afterCompacted";
}

/** The changes above this revision can be read. */
export function historyFloor({ historyFrom, compactedRevision }: ReadView, start: HistoryStart): number {
  if (start === "stored") return historyFrom;
  return start === "atCompacted" ? Math.max(historyFrom, compactedRevision - 1) : compactedRevision;
}

/** Rejects with a StorageError. */
export async function readAfter(
  backend: Pick<Backend, "view">,
  query: ChangesQuery,
  start: HistoryStart,
): Promise<WatchRead> {
  let readView: ReadView | undefined;
  try {
    readView = backend.view()?.readView();
    if (readView === undefined) return { kind: "replaced" };
    if (isBelow(query.after, historyFloor(readView, start))) return { kind: "compacted" };
    return { kind: "changes", ...(await readView.changes(query)) };
  } catch (error) {
    if (error instanceof ReadViewClosedError) return { kind: "replaced" };
    throw error;
  } finally {
    await readView?.close();
  }
}

/**
 * Whether changes after the position are missing if only those above `revision` remain. For a position within a
 * revision, the rest of that revision counts.
 */
export function isBelow(after: ChangesQuery["after"], revision: number): boolean {
  return (isRevisionEnd(after) ? after.revision : after.revision - 1) < revision;
}
