/**
 * @module
 * Keys and ranges in requests. A key is everything after `/key/`, percent-decoded once. It is bytes, not a file path:
 * nothing is normalised, and `..` and `%2F` have no special meaning. A range is a prefix, or a start and an end.
 */

import { compareBytes, type KeyRange } from "../../../kv/rows/keys.ts";
import { rangeOfPrefix } from "../../../kv/transaction.ts";
import { checkedKey, type Fields, invalidRequest } from "../../parse/fields.ts";
import { percentDecode } from "../../parse/percent.ts";

/**
 * The key in a path that starts with `prefix`. The characters of `path` are bytes (latin1), as node:http provides them.
 *
 * Throws BAD_REQUEST for an empty or oversized key, and for a `%` that is not followed by two hexadecimal digits.
 */
export function parseKeyPath(path: string, keyBytesMax: number, prefix = "/key/"): Uint8Array {
  const key = percentDecode(path.slice(prefix.length));
  if (key === undefined) throw invalidRequest("a % in the key is not followed by two hexadecimal digits");
  if (key.length === 0) throw invalidRequest("the key is empty");
  if (key.length > keyBytesMax) {
    throw invalidRequest(`the key has ${key.length} bytes, at most ${keyBytesMax} are allowed`);
  }
  return key;
}

/** The same names are used in queries and in JSON bodies. */
export const rangeParameters: readonly string[] = [
  "prefix",
  "prefixBase64",
  "start",
  "startBase64",
  "end",
  "endBase64",
];

export function hasRange(fields: Fields): boolean {
  return rangeParameters.some((name) => fields.has(name));
}

/**
 * The range given by `prefix`, or by `start` (inclusive) and `end` (exclusive); all keys if none is given. Throws
 * BAD_REQUEST.
 */
export function parseKeyRange(fields: Fields, keyBytesMax: number): KeyRange {
  const hasBound = (fields.bytes("start") ?? fields.bytes("end")) !== undefined;
  if (hasBound && fields.bytes("prefix") !== undefined)
    throw invalidRequest(`use either prefix, or start and end, in ${fields.what}`);
  return parseBoundedPrefix(fields, keyBytesMax);
}

/** Like `parseKeyRange`, but `start` and `end` may narrow a prefix. */
export function parseBoundedPrefix(fields: Fields, keyBytesMax: number): KeyRange {
  const prefix = fields.bytes("prefix") ?? new Uint8Array(0);
  const start = fields.bytes("start") ?? new Uint8Array(0);
  const end = fields.bytes("end");
  for (const bound of [prefix, start, end]) if (bound !== undefined) checkedKey(bound, keyBytesMax);
  if (end !== undefined && compareBytes(end, start) < 0)
    throw invalidRequest(`the end in ${fields.what} lies before its start`);
  const { from, to } = rangeOfPrefix(prefix);
  const clamped = (bound: Uint8Array): Uint8Array => {
    if (compareBytes(bound, from) < 0) return from;
    return to !== null && compareBytes(bound, to) > 0 ? to : bound;
  };
  return { from: clamped(start), to: end === undefined ? to : clamped(end) };
}
