/**
 * @module
 * Group and key as they stand in a path behind `/_geecache/`, and keys as they are put into one.
 *
 * Within the caches a key is a string whose characters are its bytes (latin1): a Map finds it without a copy.
 */

import { bad } from "../parse/fields.ts";
import { percentDecode } from "../parse/percent.ts";

const prefix = "/_geecache/";
const plain = /^[A-Za-z0-9._~/-]*$/;
const dotSegment = /(?:^|\/)\.{1,2}(?:\/|$)/;

export interface CachePath {
  /** As text. */
  readonly group: string;
  readonly key: string;
}

/** Throws BAD_REQUEST for a path without group or key. `path` begins with the prefix, or is it without its last `/`. */
export function parseCachePath(path: string): CachePath {
  const slash = path.indexOf("/", prefix.length);
  if (slash < 0 || slash === prefix.length || slash === path.length - 1) throw bad("bad request");
  const [group, key] = [path.slice(prefix.length, slash), path.slice(slash + 1)];
  return path.includes("%") ? { group: groupIn(group), key: decoded(key) } : { group, key };
}

/** A group's name as one segment of a path has it. */
export function groupIn(segment: string): string {
  return Buffer.from(decoded(segment), "latin1").toString();
}

function decoded(text: string): string {
  const bytes = percentDecode(text);
  if (bytes === undefined) throw bad("a % in the path is not followed by two hexadecimal digits");
  return bytes.toString("latin1");
}

/** Every byte but the unreserved ones and `/` as %XX. */
export function escapedKey(key: string): string {
  if (plain.test(key)) return key;
  return key.replaceAll(/[^A-Za-z0-9._~/-]/g, (character) => {
    return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  });
}

/** Whether a server may take a part of the key for a way out of the folder in which it looks for it. */
export function hasDotSegment(key: string): boolean {
  return key.includes(".") && dotSegment.test(key);
}

export function keyBytes(key: string): Uint8Array {
  return Buffer.from(key, "latin1");
}
