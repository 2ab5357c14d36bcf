/**
 * @module
 * Reads one batch of changes through its own read view. Nothing stays open between two reads.
 */

import { type ChangesAsk, type ChangesRead, MomentClosedError, type StateMoment } from "../../../kv/state-view.ts";
import type { Backend } from "../backend.ts";
import { isEnd } from "./watcher.ts";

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
  ask: ChangesAsk,
  from: "stored" | "compacted",
): Promise<WatchRead> {
  let moment: StateMoment | undefined;
  try {
    moment = backend.view()?.moment();
    if (moment === undefined) return { kind: "replaced" };
    if (isBelow(ask.after, from === "stored" ? moment.historyFrom : moment.compactedRevision))
      return { kind: "compacted" };
    return { kind: "changes", ...(await moment.changes(ask)) };
  } catch (error) {
    if (error instanceof MomentClosedError) return { kind: "replaced" };
    throw error;
  } finally {
    await moment?.close();
  }
}

/**
 * Whether changes after the position are missing if only those above `revision` remain. For a position within a
 * revision, the rest of that revision counts.
 */
export function isBelow(after: ChangesAsk["after"], revision: number): boolean {
  return (isEnd(after) ? after.revision : after.revision - 1) < revision;
}
