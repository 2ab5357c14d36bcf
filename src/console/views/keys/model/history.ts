/**
 * @module
 * Reads a key and its earlier versions.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import type { Item } from "../../../../client/api/item.ts";
import type { ReadOptions } from "../../../../client/call/range.ts";
import { isSame } from "../../../../client/inspect/key-bytes.ts";
import type { KeyClient } from "../../../../client/key-client.ts";

export interface History {
  /** Newest first. */
  readonly items: readonly Item[];
  /** Why the items end: the last one created the key, older ones are compacted, or more can be read. */
  readonly end: "created" | "compacted" | "more";
}

type Reader = Pick<KeyClient, "listPage">;

/** Reads through a listing, because a browser cannot send the keys `.` and `..` in a path. */
export async function readItem(client: Reader, key: Uint8Array, options: ReadOptions): Promise<Item | undefined> {
  const [item] = (await client.listPage({ prefix: key }, { ...options, limit: 1 })).items;
  return item !== undefined && isSame(item.key, key) ? item : undefined;
}

/** Reads up to `count` versions, from `newest` back. Versions in `known` are not read again. */
export async function readHistory(
  client: Reader,
  newest: Item,
  { count, known, signal }: { count: number; known: readonly Item[]; signal?: AbortSignal | undefined },
): Promise<History> {
  const items = [newest];
  for (let item = newest; item.version > 1; ) {
    if (items.length >= count) return { items, end: "more" };
    const { createRevision, version, modRevision } = item;
    const older =
      known.find((other) => other.createRevision === createRevision && other.version === version - 1) ??
      (await readItem(client, newest.key, { level: "stale", revision: modRevision - 1, signal }).catch(
        unlessCompacted,
      ));
    if (older === undefined) return { items, end: "compacted" };
    items.push(older);
    item = older;
  }
  return { items, end: "created" };
}

function unlessCompacted(cause: unknown): undefined {
  if (!(cause instanceof BalsaError && cause.code === "COMPACTED")) throw cause;
}
