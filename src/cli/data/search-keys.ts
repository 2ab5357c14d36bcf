/**
 * @module
 * `balsa keys --contains`: filters an ordinary listing, and keeps no item.
 */

import type { Item, KeyHead } from "../../client/api/item.ts";
import { TextSearch } from "../../client/inspect/search.ts";

export interface SearchOptions {
  readonly text: string;
  /** The most matches. */
  readonly limit: number | undefined;
  /** Whether the matches keep their values. */
  readonly values: boolean;
  /** Called for each key, with the number of keys so far. */
  readonly onSearched: (count: number) => void;
}

export async function* searchKeys(
  items: AsyncIterable<Item>,
  { text, limit, values, onSearched }: SearchOptions,
): AsyncGenerator<KeyHead | Item, void, void> {
  const search = new TextSearch(text);
  let [searched, found] = [0, 0];
  for await (const item of items) {
    onSearched(++searched);
    if (!search.matches(item)) continue;
    const { key, createRevision, modRevision, version, lease, expires } = item;
    yield values ? item : { key, createRevision, modRevision, version, lease, ...(expires && { expires }) };
    if (++found === limit) return;
  }
}
