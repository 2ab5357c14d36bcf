/**
 * @module
 * Reads a page of one key's changes. Each change names the one before it, so the cost does not depend on the writes to
 * other keys.
 */

import type { PastKeyChange, ReadView } from "../../kv/state-view.ts";
import { invalidRequest } from "../parse/fields.ts";
import type { Call } from "./auth/access.ts";
import type { Dispatcher } from "./dispatcher.ts";
import { compactedDetail, StateError } from "./errors.ts";
import { type PageSink, type ReadFreshness, type ReadHeader, yieldToOthers } from "./reads.ts";

/** How much is read and serialized without yielding. */
const step = { changesMax: 32, bytesMax: 128 * 1024 };

/** Where a history continues. `revision` and `since` are those of its first page. */
export interface HistoryPosition {
  readonly revision: number;
  readonly since: number;
  /** The revision of the next page's first change. */
  readonly next: number;
}

export interface KeyHistoryOptions {
  readonly key: Uint8Array;
  readonly level: ReadFreshness;
  /** Undefined for the first page. */
  readonly position: HistoryPosition | undefined;
}

export interface AgedChange {
  readonly change: PastKeyChange;
  /** A lower bound on the time since the change; undefined if it is unknown. */
  readonly ageMs: number | undefined;
}

/** Valid until the callback that received it settles. */
export interface KeyHistoryReader extends ReadHeader {
  /** Exactly the changes above this revision are listed. */
  readonly since: number;
  /** Reads until the page is full. Returns the revision of the next change if more follow. */
  fill(page: PageSink<AgedChange>): Promise<number | undefined>;
}

/** Called again if the state is replaced while it reads. */
export type OnHistory = (reader: KeyHistoryReader) => Promise<void>;

interface Walk {
  readonly key: Uint8Array;
  readonly since: number;
  /** The revision of the first change; undefined for the newest. */
  readonly from: number | undefined;
}

/** Implements `KeyHistoryReader.fill`. Throws COMPACTED if a change above `since` is gone by now. */
export async function fillHistory(
  dispatcher: Dispatcher,
  { request }: Call,
  view: ReadView,
  { key, since, from }: Walk,
  page: PageSink<AgedChange>,
): Promise<number | undefined> {
  const now = nowOf(dispatcher, view);
  const after = Math.max(since, view.compactedRevision);
  let next = from ?? 0;
  let changes = 0;
  let bytes = 0;
  for await (const change of view.historyOf(key, { from, after })) {
    page.add({ change, ageMs: change.time <= now ? Math.floor(now - change.time) : undefined });
    next = change.previousRevision;
    if (page.isFull || !request.isOpen) return next > since ? next : undefined;
    bytes += (change.record?.value.length ?? 0) + (change.previous?.value.length ?? 0);
    if (++changes < step.changesMax && bytes < step.bytesMax) continue;
    [changes, bytes] = [0, 0];
    await yieldToOthers(dispatcher);
  }
  if (next <= since) return undefined;
  if (next > after) throw invalidRequest("the cursor names a change that this key does not have");
  throw new StateError("COMPACTED", compactedDetail(view.compactedRevision), view.revision);
}

/** A lower bound on the cluster time. A view may have entries that the backend's time of applying does not cover yet. */
function nowOf({ backend }: Dispatcher, view: ReadView): number {
  return view.time + (view.appliedIndex <= backend.counter("appliedIndex") ? backend.sinceAppliedMs() : 0);
}
