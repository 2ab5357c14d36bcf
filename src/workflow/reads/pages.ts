/**
 * @module
 * The SDK's pages. A cursor is the id of the last entry.
 */

import type { PaginatedResponse, PaginationOptions } from "@workflow/world";
import type { Item } from "../../client/api/item.ts";
import type { Operation } from "../../client/api/transaction.ts";
import { endOf } from "../keys.ts";
import { itemsIn, nameOf, type Store } from "../store.ts";

export type Page<T> = Pick<PaginatedResponse<T>, "data" | "cursor" | "hasMore">;

const limitMax = 1_000;

/** Reads the keys of a folder that follow the name `after`. */
export function readAfter(folder: string, after: string | undefined, order: "asc" | "desc", limit: number): Operation {
  const bound = after === undefined ? undefined : folder + encodeURIComponent(after);
  if (order === "desc") return { range: { start: folder, end: bound ?? endOf(folder), order, limit } };
  return { range: { start: bound === undefined ? folder : `${bound}\0`, end: endOf(folder), limit } };
}

/**
 * A page of the keys in several folders, merged by name. It reads at most a page from each, and again for the keys that
 * `load` leaves out by returning undefined.
 */
export async function pageOfKeys<T>(
  store: Store,
  folders: readonly string[],
  { limit: given = 20, cursor, sortOrder = "desc" }: PaginationOptions = {},
  load: (item: Item) => Promise<T | undefined>,
): Promise<Page<T>> {
  const limit = Math.min(given, limitMax);
  const data: T[] = [];
  // The SDK's command line passes an empty cursor.
  let last = cursor || undefined;
  let hasMore = folders.length > 0;
  while (hasMore && data.length < limit) {
    const count = limit - data.length;
    const results = await store.read(folders.map((folder) => readAfter(folder, last, sortOrder, count + 1)));
    const items = results.flatMap(itemsIn).map((item) => ({ item, name: encodeURIComponent(nameOf(item)) }));
    items.sort((a, b) => (a.name < b.name === (sortOrder === "asc") ? -1 : 1));
    hasMore = items.length > count;
    const next = items.slice(0, count).map(({ item }) => item);
    for (const entry of await Promise.all(next.map(load))) if (entry !== undefined) data.push(entry);
    last = next.map(nameOf).at(-1) ?? last;
  }
  return { data, cursor: last ?? null, hasMore };
}

/** `all` is in ascending order. */
export function pageOfList<T>(all: readonly T[], idOf: (entry: T) => string, options: PaginationOptions = {}): Page<T> {
  const { limit = 20, cursor, sortOrder = "asc" } = options;
  const sorted = sortOrder === "asc" ? all : all.toReversed();
  const rest = sorted.slice(sorted.findIndex((entry) => idOf(entry) === cursor) + 1);
  const data = rest.slice(0, limit);
  return { data, cursor: data.map(idOf).at(-1) ?? (cursor || null), hasMore: rest.length > limit };
}
