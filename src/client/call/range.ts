/**
 * @module
 * Key ranges in byte order, read options, and their encoding in requests.
 */

import { bytesOf, compareBytes, type KeyLike } from "../../base/bytes.ts";
import { afterPrefix } from "../inspect/key-bytes.ts";
import { jsonField, queryPair } from "../support/bytes.ts";
import type { CallOptions } from "./call.ts";

/** The keys with a prefix (`""` matches all), or those in `[start, end)`. A missing bound leaves that side open. */
export type KeyRange =
  | { readonly prefix: KeyLike; readonly start?: never; readonly end?: never }
  | { readonly start: KeyLike; readonly end?: KeyLike | undefined; readonly prefix?: never }
  | { readonly end: KeyLike; readonly start?: undefined; readonly prefix?: never };

export type Order = "asc" | "desc";

/** In order of falling cost. docs/reference/http.md describes the guarantees of each. */
export type ReadLevel = "linearizable" | "lease" | "stale";

export interface ReadOptions extends CallOptions {
  /** Default `linearizable`. */
  readonly level?: ReadLevel | undefined;
  /** Only with `stale`: fails with `TOO_STALE` if the node's state is older than this. */
  readonly maxAgeMs?: number | undefined;
  /**
   * Waits until the node has applied this revision. Fails with `TOO_STALE` if it does not within the call's timeout.
   */
  readonly minRevision?: number | undefined;
  /**
   * Reads at this revision. Fails with `COMPACTED` if it is compacted, and with `BAD_REQUEST` if it is in the future.
   */
  readonly revision?: number | undefined;
}

/** A range as the keys in `[start, end)`. It has copies of the bounds, since a program may reuse its buffers. */
export class Bounds {
  /** As it was given. */
  readonly range: KeyRange;
  /** The same for equal bounds, and never a key's path. */
  readonly path: string;
  readonly #start: Uint8Array;
  readonly #end: Uint8Array | undefined;

  constructor(range: KeyRange) {
    const copyOf = (bound: KeyLike): Uint8Array => new Uint8Array(bytesOf(bound));
    const start = copyOf(range.prefix ?? range.start ?? "");
    const end = range.end === undefined ? undefined : copyOf(range.end);
    this.range = range.prefix === undefined ? { start, end } : { prefix: start };
    this.#start = start;
    this.#end = range.prefix === undefined ? end : afterPrefix(start);
    this.path = formatQuery("/keys", rangePairs({ start, end: this.#end }));
  }

  has(key: Uint8Array): boolean {
    return compareBytes(key, this.#start) >= 0 && (this.#end === undefined || compareBytes(key, this.#end) < 0);
  }
}

const names = ["prefix", "start", "end"] as const;

export function rangePairs(range: KeyRange): string[] {
  return names.flatMap((name) => {
    const bound = range[name];
    return bound === undefined ? [] : [queryPair(name, bound)];
  });
}

export function rangeFields(range: KeyRange): Record<string, string> {
  const fields: Record<string, string> = {};
  for (const name of names) {
    const bound = range[name];
    if (bound !== undefined) Object.assign(fields, jsonField(name, bound));
  }
  return fields;
}

export function levelPairs({ level, maxAgeMs, revision }: ReadOptions): string[] {
  const pairs = [`level=${level ?? "linearizable"}`];
  if (maxAgeMs !== undefined) pairs.push(`max-age=${Math.ceil(maxAgeMs)}ms`);
  if (revision !== undefined) pairs.push(`revision=${revision}`);
  return pairs;
}

export function formatQuery(path: string, pairs: readonly string[]): string {
  return pairs.length === 0 ? path : `${path}?${pairs.join("&")}`;
}
