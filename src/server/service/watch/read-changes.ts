/**
 * @module
 * Reads one batch of changes through its own read view. Nothing stays open between two reads.
 */

import { type ChangesQuery, type ChangesRead, type ReadView, ReadViewClosedError } from "../../../kv/state-view.ts";
import type { Backend } from "../backend.ts";
import { isRevisionEnd } from "./watcher.ts";

/** `compacted`: some of the requested changes are gone. `replaced`: a snapshot replaced the state, so read again. */
export type WatchRead =
  | ({ readonly kind: "changes" } & ChangesRead)
  | { readonly kind: "compacted" }
  | { readonly kind: "replaced" };

/**
 * `from` is the lower bound. With `stored`, a live watch may read whatever this node still stores, even if it was just
 * compacted. With `compacted`, nothing below the compacted revision is returned. Rejects with a StorageError.
 */
export async function readAfter(
  backend: Pick<Backend, "view">,
  query: ChangesQuery,
  from: "stored" | "compacted",
): Promise<WatchRead> {
  let readView: ReadView | undefined;
  try {
    readView = backend.view()?.readView();
    if (readView === undefined) return { kind: "replaced" };
    if (isBelow(query.after, from === "stored" ? readView.historyFrom : readView.compactedRevision))
      return { kind: "compacted" };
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
