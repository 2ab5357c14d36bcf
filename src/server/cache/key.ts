/**
 * @module
 * Parses group and key from a path under `/_geecache/`, and encodes keys for such a path.
 *
 * In the caches, a key is a latin1 string with one character per byte, so a Map finds it without a copy.
 */

import { invalidRequest } from "../parse/fields.ts";
import { decodePath } from "../parse/percent.ts";

const prefix = "/_geecache/";
const plain = /^[A-Za-z0-9._~/-]*$/;
const dotSegment = /(?:^|\/)\.{1,2}(?:\/|$)/;

export interface CachePath {
  /** Decoded as UTF-8. */
  readonly group: string;
  readonly key: string;
}

/** Throws BAD_REQUEST for a path without group or key. `path` begins with the prefix, or is it without its last `/`. */
export function parseCachePath(path: string): CachePath {
  const slash = path.indexOf("/", prefix.length);
  if (slash < 0 || slash === prefix.length || slash === path.length - 1) throw invalidRequest("bad request");
  const group = path.slice(prefix.length, slash);
  const key = path.slice(slash + 1);
  return path.includes("%") ? { group: decodePath(group), key: decodePath(key, "latin1") } : { group, key };
}

/** Percent-encodes every byte except unreserved characters and `/`. */
export function escapedKey(key: string): string {
  if (plain.test(key)) return key;
  return key.replaceAll(/[^A-Za-z0-9._~/-]/g, (character) => {
    return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  });
}

/** Whether the key has a `.` or `..` segment, which could cause path traversal at a server. */
export function hasDotSegment(key: string): boolean {
  return key.includes(".") && dotSegment.test(key);
}

export function keyBytes(key: string): Uint8Array {
  return Buffer.from(key, "latin1");
}
