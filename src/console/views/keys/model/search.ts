/**
 * @module
 * Searches the names and values below a prefix, by filtering listings.
 */

import { startsWith } from "../../../../base/bytes.ts";
import type { Item, KeyHead } from "../../../../client/api/item.ts";
import { rangeAfter } from "../../../../client/api/listing.ts";
import { TextSearch } from "../../../../client/inspect/search.ts";
import type { KeyClient } from "../../../../client/key-client.ts";
import type { ScanOptions } from "./browse.ts";
import { readItem } from "./history.ts";
import { type Excerpt, excerptOf, formatHex, startOf } from "./value-text.ts";
import type { OwnWrite } from "./writes.ts";

export interface Match {
  readonly kind: "key";
  readonly name: Uint8Array;
  readonly head: KeyHead;
  /** The start of the value. */
  readonly start: Uint8Array;
  /** Undefined if only the name matches. */
  readonly excerpt: Excerpt | undefined;
}

export interface SearchProgress {
  readonly matches: readonly Match[];
  /** The keys and bytes that were searched. */
  readonly keys: number;
  readonly bytes: number;
  /** The last key that was searched. Unlike a cursor, it outlasts compaction. */
  readonly last?: Uint8Array | undefined;
  readonly isComplete: boolean;
}

interface Query {
  readonly prefix: Uint8Array;
  readonly text: string;
}

export const noProgress: SearchProgress = { matches: [], keys: 0, bytes: 0, isComplete: false };

const roundKeys = 10_000;
const roundBytes = 16 * 1024 * 1024;
const pageKeys = 1_000;

/** Continues a search for 10 000 keys or 16 MiB, and yields its progress after each request. */
export async function* searchRound(
  client: Pick<KeyClient, "listPage">,
  { prefix, text }: Query,
  from: SearchProgress,
  options: ScanOptions,
): AsyncGenerator<SearchProgress, void, void> {
  const search = new TextSearch(text);
  let { matches, keys, bytes, last, isComplete } = from;
  const isSpent = (): boolean => keys - from.keys >= roundKeys || bytes - from.bytes >= roundBytes;
  while (!isComplete && !isSpent()) {
    const range = last === undefined ? { prefix } : rangeAfter(last, { prefix }, "asc");
    const { items, cursor } = await client.listPage(range, { ...options, limit: pageKeys });
    const found: Match[] = [];
    for (const item of items) {
      if (isSpent()) break;
      found.push(...matchesOf(search, item));
      keys++;
      bytes += item.key.length + item.value.length;
      last = item.key;
    }
    matches = matches.concat(found);
    isComplete = cursor === undefined && (items.length === 0 || last === items.at(-1)?.key);
    yield { matches, keys, bytes, last, isComplete };
  }
}

/** Searches a written key again, unless the search has yet to reach it. */
export async function searchAgain(
  client: Pick<KeyClient, "listPage">,
  { prefix, text }: Query,
  from: SearchProgress,
  { key, keysAdded }: OwnWrite,
  options: ScanOptions,
): Promise<SearchProgress> {
  // Hex sorts as its bytes do.
  const id = formatHex(key);
  const isReached = from.isComplete || (from.last !== undefined && id <= formatHex(from.last));
  if (!startsWith(key, prefix) || !isReached) return from;
  const item = await readItem(client, key, options);
  const matches = [
    ...from.matches.filter(({ name }) => formatHex(name) < id),
    ...(item === undefined ? [] : matchesOf(new TextSearch(text), item)),
    ...from.matches.filter(({ name }) => formatHex(name) > id),
  ];
  // Another writer may have created the key since the search passed it.
  return { ...from, matches, keys: Math.max(from.keys + keysAdded, matches.length) };
}

/** One match, or none. */
function matchesOf(search: TextSearch, { value, ...head }: Item): Match[] {
  const matchAt = search.indexIn(value);
  const excerpt = matchAt < 0 ? undefined : excerptOf(value, matchAt);
  if (excerpt === undefined && !search.isIn(head.key)) return [];
  return [{ kind: "key", name: head.key, head, start: startOf(value), excerpt }];
}
