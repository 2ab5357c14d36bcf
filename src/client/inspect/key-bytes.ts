/**
 * @module
 * Keys as bytes: their order, prefixes and folders.
 */

import { startsWith } from "../../base/bytes.ts";

export const noBytes: Uint8Array = new Uint8Array(0);

const slash = 0x2f;

export function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && startsWith(a, b);
}

/** The smallest key above all keys with this prefix; undefined if there is none. */
export function afterPrefix(prefix: Uint8Array): Uint8Array | undefined {
  const at = prefix.findLastIndex((byte) => byte < 255);
  return at < 0 ? undefined : Uint8Array.of(...prefix.subarray(0, at), (prefix[at] ?? 0) + 1);
}

/** The key up to and including its last slash. */
export function parentFolderOf(key: Uint8Array): Uint8Array {
  return key.subarray(0, key.lastIndexOf(slash) + 1);
}

/** The key up to and including its first slash after the prefix; undefined if it has none there. */
export function folderBelow(prefix: Uint8Array, key: Uint8Array): Uint8Array | undefined {
  const at = key.indexOf(slash, prefix.length);
  return at < 0 ? undefined : key.subarray(0, at + 1);
}

/** The folders that lead to a prefix, and the prefix itself: `a/`, `a/b/` and `a/b/c` for `a/b/c`. */
export function pathTo(prefix: Uint8Array): Uint8Array[] {
  const path: Uint8Array[] = [];
  for (let step = noBytes; step.length < prefix.length;) {
    step = folderBelow(step, prefix) ?? prefix;
    path.push(step);
  }
  return path;
}

/** The prefixes without repetitions, and without those that another one covers. */
export function outermost(prefixes: readonly Uint8Array[]): Uint8Array[] {
  return prefixes.filter((prefix, at) =>
    prefixes.every((other, otherAt) => !startsWith(prefix, other) || (isSame(prefix, other) && at <= otherAt)),
  );
}
