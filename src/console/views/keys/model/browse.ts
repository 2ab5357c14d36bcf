/**
 * @module
 * Pages of keys and folders. The store has no folders: a scan that meets one skips to its end. So the cost of a page
 * depends on its rows, not on the number of keys below them.
 */

import type { KeyHead } from "../../../../client/api/item.ts";
import type { KeyRange, Order } from "../../../../client/call/range.ts";
import { afterPrefix, folderBelow, isSame } from "../../../../client/inspect/key-bytes.ts";
import type { KeyClient } from "../../../../client/key-client.ts";

export type Row =
  | { readonly kind: "folder"; readonly name: Uint8Array }
  | { readonly kind: "key"; readonly name: Uint8Array; readonly head: KeyHead };

/** Names a page. It holds no cursor, so a link to it outlasts compaction. */
export interface PagePosition {
  readonly prefix: Uint8Array;
  /** The name of the page's first row; undefined for the first page. */
  readonly from: Uint8Array | undefined;
  /** Lists all keys with the prefix, without folders. */
  readonly isFlat: boolean;
}

export interface RowPage {
  readonly rows: readonly Row[];
  /** The `from` of the next page; undefined on the last. */
  readonly next: Uint8Array | undefined;
  /** The store revision of all rows. */
  readonly revision: number;
}

export interface ScanOptions {
  readonly level: "linearizable" | "stale";
  readonly signal?: AbortSignal | undefined;
}

type Lister = Pick<KeyClient, "keysPage">;

export const pageRows = 50;

export async function readPage(client: Lister, position: PagePosition, options: ScanOptions): Promise<RowPage> {
  const bounds = { start: position.from ?? position.prefix, end: afterPrefix(position.prefix) };
  const { rows, revision } = await scan(client, position, bounds, "asc", options);
  return { rows: rows.slice(0, pageRows), next: rows[pageRows]?.name, revision };
}

/** The `from` of the page before this one; undefined if that is the first page. */
export async function previousFrom(
  client: Lister,
  position: PagePosition,
  options: ScanOptions,
): Promise<Uint8Array | undefined> {
  const bounds = { start: position.prefix, end: position.from ?? position.prefix };
  const { rows } = await scan(client, position, bounds, "desc", options);
  return rows.length > pageRows ? rows[pageRows - 1]?.name : undefined;
}

interface Bounds {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** Reads a page and at least one more row, if there are as many. Each request adds a row. */
async function scan(
  client: Lister,
  position: PagePosition,
  bounds: Bounds,
  order: Order,
  options: ScanOptions,
): Promise<{ rows: Row[]; revision: number }> {
  const rows: Row[] = [];
  let revision: number | undefined;
  for (let rest: Bounds | undefined = bounds; rest !== undefined && !isEmpty(rest) && rows.length <= pageRows; ) {
    // The node has applied the first response's revision, so later requests need no quorum.
    const view = revision === undefined ? options : { ...options, level: "stale" as const, revision };
    const page = await client.keysPage(rangeOf(rest), { ...view, order, limit: pageRows + 1 });
    revision = page.revision;
    for (const head of page.items) {
      const row = rowOf(head, position);
      const previous = rows.at(-1);
      if (previous === undefined || !isSame(previous.name, row.name)) rows.push(row);
    }
    const last = rows.at(-1);
    rest = page.cursor === undefined || last === undefined ? undefined : boundsAfter(last, rest, order);
  }
  return { rows, revision: revision ?? 0 };
}

function rowOf(head: KeyHead, { prefix, isFlat }: PagePosition): Row {
  const folder = isFlat ? undefined : folderBelow(prefix, head.key);
  return folder === undefined ? { kind: "key", name: head.key, head } : { kind: "folder", name: folder };
}

function boundsAfter(row: Row, { start, end }: Bounds, order: Order): Bounds | undefined {
  if (order === "desc") return { start, end: row.name };
  // A key is read again, because the bound after a key of the greatest length would be too long.
  const next = row.kind === "folder" ? afterPrefix(row.name) : row.name;
  return next && { start: next, end };
}

function isEmpty({ start, end }: Bounds): boolean {
  return end !== undefined && isSame(start, end);
}

function rangeOf({ start, end }: Bounds): KeyRange {
  if (start.length > 0) return { start, end };
  return end === undefined ? { prefix: "" } : { end };
}
