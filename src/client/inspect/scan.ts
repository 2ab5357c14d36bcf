/**
 * @module
 * Finds the names of a recipe, or other things that keys belong to, in pages of bounded cost.
 */

import { bytesOf, compareBytes, type KeyLike, startsWith, textOf } from "../../base/bytes.ts";
import type { Item, KeyHead } from "../api/item.ts";
import { itemIn } from "../api/transaction.ts";
import type { KeyClient } from "../key-client.ts";
import type { QueueControls } from "../recipes/queue/work-queue.ts";
import { kindPrefixOf } from "../tasks/options.ts";
import { afterPrefix, folderBelow, outermost } from "./key-bytes.ts";

export type Recipe = "lock" | "election" | "singleton" | "schedule" | "queue";

/** The key prefixes that a token may read. */
export interface ReadAccess {
  readonly read: readonly Uint8Array[];
}

/** What one load works with. */
export interface Reader {
  readonly client: KeyClient & { queue(name: string): QueueControls };
  readonly identity: ReadAccess;
  readonly signal: AbortSignal;
}

export interface PageRequest<Position = Uint8Array> {
  /** The start of the names or keys to find. */
  readonly filter: string;
  /** The `next` of the previous page. */
  readonly from: Position | undefined;
  readonly size: number;
}

export interface RowPage<Row, Position = Uint8Array> {
  readonly rows: readonly Row[];
  /** Undefined on the last page. A page before it may be short, or empty. */
  readonly next: Position | undefined;
}

export interface Named {
  readonly name: string;
  readonly prefix: string;
}

interface Scan {
  /** Prefixes that do not overlap. */
  readonly roots: readonly Uint8Array[];
  readonly keysPerRequest: number;
  /** The scan ends early after this many requests that did not reach the end of a root. */
  readonly requestsMax: number;
  /** What a key belongs to; undefined if nothing. */
  readonly idOf: (head: KeyHead) => string | undefined;
  /** The prefix of the further keys that need not be read after this one. */
  readonly skipOf?: (key: Uint8Array) => Uint8Array | undefined;
}

/** Leaves most of a browser's six connections to others. */
const concurrentLoads = 3;

/** Returns distinct ids in the order of their first keys. */
export async function scan(
  { client, signal }: Reader,
  { from, size }: PageRequest,
  { roots, keysPerRequest, requestsMax, idOf, skipOf }: Scan,
): Promise<RowPage<string>> {
  const ids = new Set<string>();
  let requests = 0;
  for (const root of roots.toSorted(compareBytes)) {
    const end = afterPrefix(root);
    let start = from !== undefined && compareBytes(from, root) > 0 ? from : root;
    while (end === undefined || compareBytes(start, end) < 0) {
      if (requests === requestsMax) return { rows: [...ids], next: start };
      const { items, cursor } = await client.keysPage({ start, end }, { limit: keysPerRequest, signal });
      for (const head of items) {
        const id = idOf(head);
        if (id === undefined || ids.has(id)) continue;
        if (ids.size === size) return { rows: [...ids], next: head.key };
        ids.add(id);
      }
      const last = items.at(-1)?.key;
      if (cursor === undefined || last === undefined) break;
      const skipped = skipOf?.(last);
      // Reads the last key again, because its successor may exceed the size limit of a bound.
      start = (skipped && afterPrefix(skipped)) ?? last;
      requests += 1;
    }
  }
  return { rows: [...ids], next: undefined };
}

/** The parts of a prefix that the token may read. A listing beyond them would be rejected as a whole. */
export function readableParts(identity: ReadAccess, prefix: Uint8Array): Uint8Array[] {
  if (identity.read.some((part) => startsWith(prefix, part))) return [prefix];
  return outermost(identity.read).filter((part) => startsWith(part, prefix));
}

/** The readable prefixes that cover whole names. A part of a name's keys would give a wrong picture. */
export function nameRoots(identity: ReadAccess, recipe: Recipe, filter = ""): Uint8Array[] {
  const base = bytesOf(kindPrefixOf(recipe));
  return readableParts(identity, bytesOf(namedOf(recipe, filter).prefix.slice(0, -1))).filter(
    (root) => (folderBelow(base, root) ?? root).length === root.length,
  );
}

export function namedOf(recipe: Recipe, name: string): Named {
  // encodeURIComponent throws on a lone surrogate, which a text field can hold.
  return { name, prefix: `${kindPrefixOf(recipe)}${encodeURIComponent(textOf(bytesOf(name)))}/` };
}

/** Loads a row for each name of a page. It omits a name whose row is undefined: its keys were deleted meanwhile. */
export async function loadNamed<Row>(
  reader: Reader,
  recipe: Recipe,
  request: PageRequest,
  load: (reader: Reader, named: Named) => Promise<Row | undefined>,
): Promise<RowPage<Row>> {
  const base = bytesOf(kindPrefixOf(recipe));
  const { rows: names, next } = await scan(reader, request, {
    roots: nameRoots(reader.identity, recipe, request.filter),
    keysPerRequest: 100,
    requestsMax: request.size + 1,
    idOf: ({ key }) => nameIn(recipe, folderBelow(base, key)),
    skipOf: (key) => folderBelow(base, key),
  });
  return { rows: await loadEach(names, (name) => load(reader, namedOf(recipe, name))), next };
}

/** Keeps the order, and omits undefined results. */
export async function loadEach<T, Row>(all: readonly T[], load: (one: T) => Promise<Row | undefined>): Promise<Row[]> {
  const rows: (Row | undefined)[] = [];
  for (let at = 0; at < all.length; at += concurrentLoads)
    rows.push(...(await Promise.all(all.slice(at, at + concurrentLoads).map(load))));
  return rows.filter((row) => row !== undefined);
}

/** Reads at one revision. A transaction also reaches keys such as `a/..`, which a browser would change in a URL. */
export async function readKeys({ client, signal }: Reader, keys: readonly KeyLike[]): Promise<(Item | undefined)[]> {
  const { results } = await client.txn({ then: keys.map((key) => ({ get: { key } })) }, { signal });
  return (results ?? []).map(itemIn);
}

/** Undefined for a prefix that no client would use. */
export function nameIn(recipe: Recipe, folder: Uint8Array | undefined): string | undefined {
  if (folder === undefined) return undefined;
  try {
    const prefix = textOf(folder);
    const name = decodeURIComponent(prefix.slice(kindPrefixOf(recipe).length, -1));
    return name !== "" && namedOf(recipe, name).prefix === prefix ? name : undefined;
  } catch {
    return undefined;
  }
}
