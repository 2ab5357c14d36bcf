/**
 * @module
 * The keys and folders of a page as one list.
 */

import { compareBytes } from "../../base/bytes.ts";
import type { KeyHead } from "../api/item.ts";
import type { Page } from "../api/listing.ts";
import type { Order } from "../call/range.ts";

export type FolderRow<Head = KeyHead> =
  | { readonly kind: "folder"; readonly name: Uint8Array }
  | { readonly kind: "key"; readonly name: Uint8Array; readonly head: Head };

export function rowsOf<Head extends KeyHead>(
  { items, folders = [] }: Page<Head>,
  order: Order = "asc",
): FolderRow<Head>[] {
  const rows: FolderRow<Head>[] = items.map((head) => ({ kind: "key", name: head.key, head }));
  for (const name of folders) rows.push({ kind: "folder", name });
  return rows.sort((a, b) => (order === "asc" ? 1 : -1) * compareBytes(a.name, b.name));
}
