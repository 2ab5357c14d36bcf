/**
 * @module
 * Reads one batch of changes through its own read view, or from the store's notice. Nothing stays open between two reads.
 */

import { assert } from "../../../base/errors/assert.ts";
import { type ChunkRow, changesOfChunk, lastRevisionOfChunk } from "../../../kv/rows/history.ts";
import { afterRevision, type ChangePosition, positionOfHistory } from "../../../kv/rows/keys.ts";
import { recordOfRow } from "../../../kv/rows/record.ts";
import {
  type ChangesQuery,
  type ChangesRead,
  type KeyChange,
  keyChangeOf,
  type ReadView,
  ReadViewClosedError,
} from "../../../kv/state-view.ts";
import type { Backend } from "../backend.ts";
import { isRevisionEnd, type WatcherOptions } from "./watcher.ts";

type FoundChanges = { readonly kind: "changes" } & ChangesRead;

/** `compacted`: some of the requested changes are gone. `replaced`: a snapshot replaced the state, so read again. */
export type WatchRead = FoundChanges | { readonly kind: "compacted" } | { readonly kind: "replaced" };

/**
 * Where the readable history begins. `stored`: with whatever this node still stores, even if it was just compacted; for
 * live watches. `atCompacted`: with the compacted revision, if it is stored. `afterCompacted`: with the next one.
 */
export type HistoryStart = "stored" | "atCompacted" | "afterCompacted";

export function historyStartOf({ includesCompacted }: WatcherOptions): HistoryStart {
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
    if (missesChanges(query.after, historyFloor(readView, start))) return { kind: "compacted" };
    return { kind: "changes", ...(await readView.changes(query)) };
  } catch (error) {
    if (error instanceof ReadViewClosedError) return { kind: "replaced" };
    throw error;
  } finally {
    await readView?.close();
  }
}

/** The wanted changes of a whole batch that the store has sent. Undefined unless it begins right after the position. */
export function readReported(
  [rowKey, row]: ChunkRow,
  after: ChangePosition,
  isWanted: (key: Uint8Array) => boolean,
): FoundChanges | undefined {
  if (!isRevisionEnd(after) || positionOfHistory(rowKey).revision !== after.revision + 1) return undefined;
  const changes: KeyChange[] = [];
  for (const { revision, ordinal, key, after: record, before } of changesOfChunk(rowKey, row)) {
    if (!isWanted(key)) continue;
    assert(record !== null, "a complete chunk omits no record");
    changes.push(
      keyChangeOf({ revision, ordinal, key, after: recordOfRow(record), before: before && recordOfRow(before) }),
    );
  }
  return { kind: "changes", changes, through: afterRevision(lastRevisionOfChunk(row)), more: false };
}

/**
 * Whether changes after the position are missing if only those above `revision` remain. For a position within a
 * revision, the rest of that revision counts.
 */
export function missesChanges(after: ChangesQuery["after"], revision: number): boolean {
  return (isRevisionEnd(after) ? after.revision : after.revision - 1) < revision;
}
