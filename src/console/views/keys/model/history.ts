/**
 * @module
 * Reads a key and its past changes.
 */

import type { PastChange } from "../../../../client/api/history.ts";
import type { Item } from "../../../../client/api/item.ts";
import type { ReadOptions } from "../../../../client/call/range.ts";
import { isSame } from "../../../../client/inspect/key-bytes.ts";
import type { KeyClient } from "../../../../client/key-client.ts";
import type { ConsoleClient } from "../../../api/console-client.ts";
import type { ScanOptions } from "./browse.ts";
import { kindOfChange, type LoggedChange } from "./change-log.ts";

export interface HistoryRow {
  /** `earlier` is the version that the oldest change replaced. Its own change is compacted. */
  readonly kind: LoggedChange["kind"] | "earlier";
  readonly revision: number;
  readonly ageMs?: number | undefined;
  /** The version that was put, or the one that was deleted. */
  readonly version: Item | undefined;
  /** The values before and after the change; undefined where the key was absent. */
  readonly lines?: { readonly before: Uint8Array | undefined; readonly after: Uint8Array | undefined };
}

export interface KeyHistory {
  /** Newest first. */
  readonly rows: readonly HistoryRow[];
  /** The changes up to this revision are compacted. */
  readonly since: number;
  readonly hasMore: boolean;
}

const pageChanges = 10;
const requestChangesMax = 1_000;

type Reader = Pick<KeyClient, "listPage">;

/** Reads through a listing, because a browser cannot send the keys `.` and `..` in a path. */
export async function readItem(client: Reader, key: Uint8Array, options: ReadOptions): Promise<Item | undefined> {
  const [item] = (await client.listPage({ prefix: key }, { ...options, limit: 1 })).items;
  return item !== undefined && isSame(item.key, key) ? item : undefined;
}

/**
 * Reads the newest `pages` of 10 changes at one revision, in at most as many requests of 4 MiB. It keeps no cursor
 * between calls, so neither a compaction nor a new change can leave a gap.
 */
export async function readKeyHistory(
  client: Pick<ConsoleClient, "historyPage">,
  key: Uint8Array,
  pages: number,
  options: ScanOptions,
): Promise<KeyHistory> {
  const changes: PastChange[] = [];
  let cursor: string | undefined;
  for (let requests = 1; ; requests++) {
    const limit = Math.min(pages * pageChanges - changes.length, requestChangesMax);
    const page = await client.historyPage({ ...options, key, limit, cursor });
    changes.push(...page.changes);
    cursor = page.cursor;
    const hasMore = cursor !== undefined;
    if (hasMore && requests < pages && changes.length < pages * pageChanges) continue;
    const rows = changes.map(rowOf);
    const oldest = changes.at(-1);
    if (!hasMore && oldest?.kind === "put" && oldest.previous !== undefined)
      rows.push({ kind: "earlier", revision: oldest.previous.modRevision, version: oldest.previous });
    return { rows, since: page.since, hasMore };
  }
}

function rowOf(change: PastChange): HistoryRow {
  const { revision, ageMs, previous } = change;
  const item = change.kind === "put" ? change.item : undefined;
  const lines = { before: previous?.value, after: item?.value };
  return { kind: kindOfChange(change), revision, ageMs, version: item ?? previous, lines };
}
