/**
 * @module
 * The names that the commands for folders neither write nor delete.
 */

import { isUtf8 } from "node:buffer";
import type { Item } from "../../client/api/item.ts";
import { isReserved } from "../backup/comparison.ts";
import { latin1Key, quoteKey } from "../import/key-loader.ts";

const slash = 0x2f;

/** A key as it is or was stored, or as a file defines it. */
export type FolderEntry = Pick<Item, "key" | "value"> & Partial<Item>;

export interface Skip {
  readonly key: Uint8Array;
  readonly reason: "reserved" | "lease" | "expiry" | "dot" | "folder" | "binary";
}

const reasons: Readonly<Record<Skip["reason"], string>> = {
  reserved: "it is reserved for locks, queues and schedules",
  lease: "it has or had a lease",
  expiry: "it has or had an expiry",
  dot: "a part of its name begins with a dot",
  folder: "it is empty and ends in /, so it only marks a folder",
  binary: "its name is not UTF-8",
};

export function skipText({ key, reason }: Skip): string {
  return `skipped ${quoteKey(key)}: ${reasons[reason]}`;
}

export function skipOf(entry: FolderEntry | undefined): Skip | undefined {
  if (entry === undefined) return undefined;
  const { key, value, lease = null, expires } = entry;
  if (isReserved(key, [value])) return { key, reason: "reserved" };
  if (lease !== null) return { key, reason: "lease" };
  return expires === undefined ? undefined : { key, reason: "expiry" };
}

/** For the commands with files. Consul stores a folder as such a key, which no file can represent. */
export function folderSkipOf(entry: FolderEntry | undefined): Skip | undefined {
  return entry?.value.length === 0 && entry.key.at(-1) === slash ? { key: entry.key, reason: "folder" } : undefined;
}

/** For the commands with files. The folder's own name may have such a part. */
export function dotSkipOf(key: Uint8Array, folder: Uint8Array): Skip | undefined {
  return /(^|\/)\./.test(latin1Key(key.subarray(folder.length))) ? { key, reason: "dot" } : undefined;
}

/** For `exec` and `follow`, which only read, and so also take keys with a lease or an expiry. */
export function settingSkipOf(entry: FolderEntry, folder: Uint8Array): Skip | undefined {
  const { key } = entry;
  return isUtf8(key) ? (dotSkipOf(key, folder) ?? folderSkipOf(entry)) : { key, reason: "binary" };
}
