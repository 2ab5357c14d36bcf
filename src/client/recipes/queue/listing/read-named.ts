/**
 * @module
 * Reads many keys of one folder. Neighbours cost the nodes much less as a range than one by one.
 */

import { bytesOf, compareBytes, textOf } from "../../../../base/bytes.ts";
import type { Item } from "../../../api/item.ts";
import { type GroupReader, readGroups } from "./read-groups.ts";

const pageSizeMax = 1_000;

/** The existing keys with these names, by name. They may be read at different revisions. The names are ASCII. */
export async function readNamed(
  source: GroupReader,
  folder: string,
  names: readonly string[],
): Promise<Map<string, Item>> {
  const found = new Map<string, Item>();
  const sorted = names.toSorted();
  if (sorted.length === 0) return found;
  const range = { start: folder + sorted[0], end: `${folder}${sorted.at(-1)}\0` };
  const limit = Math.min(sorted.length, pageSizeMax);
  const { items, cursor } = await source.client.listPage(range, { limit, signal: source.signal });
  const wanted = new Set(names);
  for (const item of items) {
    const name = textOf(item.key).slice(folder.length);
    if (wanted.has(name)) found.set(name, item);
  }
  if (cursor === undefined) return found;
  const last = items.at(-1)?.key ?? bytesOf(folder);
  const unread = sorted.filter((name) => !found.has(name) && compareBytes(bytesOf(folder + name), last) > 0);
  const groups = unread.map((name) => ({ name, keys: [folder + name] }));
  for await (const [{ name }, [item]] of readGroups(source, groups)) if (item !== undefined) found.set(name, item);
  return found;
}
