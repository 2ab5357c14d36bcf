/**
 * @module
 * Searches the names and values below a prefix, by filtering listings.
 */

import type { KeyHead } from "../../../../client/api/item.ts";
import { rangeAfter } from "../../../../client/api/listing.ts";
import { TextSearch } from "../../../../client/inspect/search.ts";
import type { KeyClient } from "../../../../client/key-client.ts";
import type { ScanOptions } from "./browse.ts";
import { type Excerpt, excerptOf, startOf } from "./value-text.ts";

export interface Match {
  readonly kind: "key";
  readonly name: Uint8Array;
  readonly head: KeyHead;
  /** The start of the value. */
  readonly start: Uint8Array;
  /** Undefined if only the name matches. */
  readonly excerpt: Excerpt | undefined;
}

export interface Progress {
  readonly matches: readonly Match[];
  /** The keys and bytes that were searched. */
  readonly keys: number;
  readonly bytes: number;
  /** The last key that was searched. Unlike a cursor, it outlasts compaction. */
  readonly last?: Uint8Array | undefined;
  readonly isComplete: boolean;
}

export const noProgress: Progress = { matches: [], keys: 0, bytes: 0, isComplete: false };

const roundKeys = 10_000;
const roundBytes = 16 * 1024 * 1024;
const pageKeys = 1_000;

/** Continues a search for 10 000 keys or 16 MiB, and yields its progress after each request. */
export async function* searchRound(
  client: Pick<KeyClient, "listPage">,
  { prefix, text }: { readonly prefix: Uint8Array; readonly text: string },
  from: Progress,
  options: ScanOptions,
): AsyncGenerator<Progress, void, void> {
  const search = new TextSearch(text);
  let { matches, keys, bytes, last, isComplete } = from;
  const isSpent = (): boolean => keys - from.keys >= roundKeys || bytes - from.bytes >= roundBytes;
  while (!isComplete && !isSpent()) {
    const range = last === undefined ? { prefix } : rangeAfter(last, { prefix }, "asc");
    const { items, cursor } = await client.listPage(range, { ...options, limit: pageKeys });
    const found: Match[] = [];
    for (const item of items) {
      if (isSpent()) break;
      const { value, ...head } = item;
      const matchAt = search.indexIn(value);
      const excerpt = matchAt < 0 ? undefined : excerptOf(value, matchAt);
      if (excerpt !== undefined || search.isIn(head.key))
        found.push({ kind: "key", name: head.key, head, start: startOf(value), excerpt });
      keys++;
      bytes += head.key.length + value.length;
      last = head.key;
    }
    matches = matches.concat(found);
    isComplete = cursor === undefined && (items.length === 0 || last === items.at(-1)?.key);
    yield { matches, keys, bytes, last, isComplete };
  }
}
