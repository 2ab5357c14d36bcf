/**
 * @module
 * Pages of keys and folders. Each takes one request, and more for the starts of its values.
 */

import { type KeyHead, parseItem, parseKeyHead } from "../../../../client/api/item.ts";
import { type Page, parsePage } from "../../../../client/api/listing.ts";
import { expectJson } from "../../../../client/call/cluster-link.ts";
import type { Order, ReadOptions } from "../../../../client/call/range.ts";
import { type FolderRow as ListedRow, rowsOf } from "../../../../client/inspect/folder-rows.ts";
import { afterPrefix } from "../../../../client/inspect/key-bytes.ts";
import { queryPair } from "../../../../client/support/bytes.ts";
import type { ConsoleClient } from "../../../api/console-client.ts";
import { type Excerpt, formatHex, startOf } from "./value-text.ts";

/** `start` is the start of a key's value, if that was read. A search adds `excerpt` if the value matches. */
export type KeyRow = ListedRow & { readonly start?: Uint8Array | undefined; readonly excerpt?: Excerpt | undefined };

/** Names a page. It holds no cursor, so a link to it outlasts compaction. */
export interface PagePosition {
  readonly prefix: Uint8Array;
  /** The name of the page's first row; undefined for the first page. */
  readonly from: Uint8Array | undefined;
  /** Lists all keys with the prefix, without folders. */
  readonly isFlat: boolean;
}

export interface KeyRowPage {
  readonly rows: readonly KeyRow[];
  /** The `from` of the next page; undefined on the last. */
  readonly next: Uint8Array | undefined;
  /** The store revision of all rows. */
  readonly revision: number;
}

export interface ScanOptions {
  readonly level: "linearizable" | "stale";
  readonly signal?: AbortSignal | undefined;
}

type Lister = Pick<ConsoleClient, "read">;

export const pageRows = 50;

export async function readKeyPage(client: Lister, position: PagePosition, options: ScanOptions): Promise<KeyRowPage> {
  const page = await scan(client, position, { start: position.from }, options, parseKeyHead);
  const rows = rowsOf(page);
  return { rows: rows.slice(0, pageRows), next: rows[pageRows]?.name, revision: page.revision };
}

/** Remembers the last page, so that a page that loads again transfers only the values that have changed. */
export class PageStarts {
  #known: ReadonlyMap<string, Uint8Array | undefined> = new Map();

  async addTo(page: KeyRowPage, client: Lister, position: PagePosition, options: ScanOptions): Promise<KeyRowPage> {
    const { rows, revision } = page;
    const starts = new Map(this.#known);
    const isMissing = (row: KeyRow): boolean => row.kind === "key" && !starts.has(idOf(row.head));
    // Large values end a response early.
    for (const [at, row] of rows.entries()) {
      if (!isMissing(row)) continue;
      const part = { start: row.name, limit: rows.findLastIndex(isMissing) - at + 1, values: true };
      const { items } = await scan(client, position, part, { ...options, revision }, parseItem);
      for (const item of items) starts.set(idOf(item), startOf(item.value));
    }
    const ids = rows.map((row) => (row.kind === "key" ? idOf(row.head) : ""));
    this.#known = new Map(ids.map((id) => [id, starts.get(id)]));
    return { ...page, rows: rows.map((row, at) => ({ ...row, start: starts.get(ids[at] ?? "") })) };
  }
}

function idOf({ key, modRevision }: KeyHead): string {
  return `${modRevision} ${formatHex(key)}`;
}

/** The `from` of the page before this one; undefined if that is the first page. */
export async function previousFrom(
  client: Lister,
  position: PagePosition,
  options: ScanOptions,
): Promise<Uint8Array | undefined> {
  const part: Part = { end: position.from ?? position.prefix, order: "desc" };
  const rows = rowsOf(await scan(client, position, part, options, parseKeyHead), "desc");
  return rows.length > pageRows ? rows[pageRows - 1]?.name : undefined;
}

interface Part {
  readonly start?: Uint8Array | undefined;
  readonly end?: Uint8Array | undefined;
  readonly order?: Order;
  /** Default: a page and one more row. */
  readonly limit?: number;
  readonly values?: boolean;
}

/** `keysPage` takes no bounds beside a prefix. */
async function scan<I>(
  client: Lister,
  { prefix, isFlat }: PagePosition,
  { start, end, order = "asc", limit = pageRows + 1, values = false }: Part,
  options: ReadOptions,
  parse: (value: unknown) => I,
): Promise<Page<I>> {
  const pairs = [`values=${values}`, `order=${order}`, `limit=${limit}`];
  if (!isFlat) pairs.push(queryPair("prefix", prefix), queryPair("delimiter", "/"));
  // Bounds that repeat the prefix would make the URL of a long one too long.
  const bounds = isFlat ? { start: start ?? prefix, end: end ?? afterPrefix(prefix) } : { start, end };
  for (const [name, bound] of Object.entries(bounds)) if (bound !== undefined) pairs.push(queryPair(name, bound));
  return parsePage(expectJson(await client.read("/keys", pairs, options)), parse);
}
