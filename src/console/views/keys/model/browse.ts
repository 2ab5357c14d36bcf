/**
 * @module
 * Pages of keys and folders. Each takes one request.
 */

import { headOf } from "../../../../client/api/item.ts";
import { pageOf } from "../../../../client/api/listing.ts";
import { expectJson } from "../../../../client/call/cluster-link.ts";
import type { Order } from "../../../../client/call/range.ts";
import { type Row, rowsOf } from "../../../../client/inspect/folder-rows.ts";
import { afterPrefix } from "../../../../client/inspect/key-bytes.ts";
import { queryPair } from "../../../../client/support/bytes.ts";
import type { ConsoleClient } from "../../../api/console-client.ts";

export type { Row };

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

type Lister = Pick<ConsoleClient, "read">;

export const pageRows = 50;

export async function readPage(client: Lister, position: PagePosition, options: ScanOptions): Promise<RowPage> {
  const bounds = { start: position.from };
  const { rows, revision } = await scan(client, position, bounds, "asc", options);
  return { rows: rows.slice(0, pageRows), next: rows[pageRows]?.name, revision };
}

/** The `from` of the page before this one; undefined if that is the first page. */
export async function previousFrom(
  client: Lister,
  position: PagePosition,
  options: ScanOptions,
): Promise<Uint8Array | undefined> {
  const bounds = { end: position.from ?? position.prefix };
  const { rows } = await scan(client, position, bounds, "desc", options);
  return rows.length > pageRows ? rows[pageRows - 1]?.name : undefined;
}

interface Bounds {
  readonly start?: Uint8Array | undefined;
  readonly end?: Uint8Array | undefined;
}

/** Reads a page and one more row, if there are as many. `keysPage` takes no bounds beside a prefix. */
async function scan(
  client: Lister,
  { prefix, isFlat }: PagePosition,
  { start, end }: Bounds,
  order: Order,
  options: ScanOptions,
): Promise<{ rows: Row[]; revision: number }> {
  const pairs = ["values=false", `order=${order}`, `limit=${pageRows + 1}`];
  if (!isFlat) pairs.push(queryPair("prefix", prefix), queryPair("delimiter", "/"));
  // Bounds that repeat the prefix would make the URL of a long one too long.
  const bounds = isFlat ? { start: start ?? prefix, end: end ?? afterPrefix(prefix) } : { start, end };
  for (const [name, bound] of Object.entries(bounds)) if (bound !== undefined) pairs.push(queryPair(name, bound));
  const page = pageOf(expectJson(await client.read("/keys", pairs, options)), headOf);
  return { rows: rowsOf(page, order), revision: page.revision };
}
