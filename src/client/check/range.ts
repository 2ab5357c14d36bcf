/**
 * @module
 * Validates key ranges: a mistyped range could list or delete more than intended.
 */

import { nearest } from "../../base/errors/nearest.ts";
import { bytesOf, type KeyLike } from "../support/bytes.ts";
import { refusal, shown } from "../support/refusal.ts";
import { warnOnce } from "../support/warn.ts";
import { checkBytes, checkKey } from "./value.ts";

const names = ["prefix", "start", "end"] as const;
const allKeys = 'prefix: "" names all keys';

export interface RangeUse {
  /** Whether the range is deleted. */
  readonly deletes: boolean;
  /** Other fields that are allowed next to the bounds. */
  readonly beside?: readonly string[];
}

export function checkRange(what: string, range: unknown, { deletes, beside = [] }: RangeUse): void {
  const fields = fieldsOf(range);
  const given = names.filter((name) => fields[name] !== undefined);
  for (const name of given) checkBytes(name, fields[name]);
  checkUnknown(what, fields, { deletes, beside });
  if (given.length === 0) {
    if (!deletes && isUnbounded(fields, beside)) return;
    // For compatibility, an empty object means the whole store. An undefined prefix is a mistake.
    if (deletes || Object.keys(fields).length > 0) throw refusal(`the range ${shown(range)} names no keys; ${allKeys}`);
    return warnOnce(`${what}({}) reads the whole store; make that explicit with { prefix: "" }`);
  }
  if (given.length > 1 && given[0] === "prefix") throw refusal("the range has prefix beside start or end");
  const { start, end } = fields as Readonly<Record<string, KeyLike | undefined>>;
  if (start !== undefined && end !== undefined && isBefore(bytesOf(end), bytesOf(start)))
    throw refusal("the end of the range lies before its start");
}

/** Whether it is a range by `start` and `end` with both left open. `fields` has no defined bound. */
function isUnbounded(fields: Readonly<Record<string, unknown>>, beside: readonly string[]): boolean {
  const bounds = Object.keys(fields).filter((name) => !beside.includes(name));
  return bounds.length > 0 && bounds.every((name) => name === "start" || name === "end");
}

/** Validates a watch's key or range. */
export function checkWatched(watched: unknown): void {
  const { key, ...range } = fieldsOf(watched);
  if (key === undefined) {
    if (names.every((name) => range[name] === undefined)) throw refusal(`${shown(watched)} names no keys; ${allKeys}`);
    return checkRange("watch", range, { deletes: false });
  }
  checkKey(key);
  if (names.some((name) => range[name] !== undefined)) throw refusal("a watch takes a key or a range, and not both");
}

export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value === "string")
    throw refusal(`the range is the string ${shown(value)}; use { prefix: ${shown(value)} }`);
  if (Object.prototype.toString.call(value) === "[object Object]") return value as Readonly<Record<string, unknown>>;
  throw refusal(`the range is ${shown(value)}, and has to be an object such as { prefix: "a/" }`);
}

function checkUnknown(
  what: string,
  fields: Readonly<Record<string, unknown>>,
  { deletes, beside = [] }: RangeUse,
): void {
  const known: readonly string[] = [...names, ...beside];
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined || known.includes(name)) continue;
    const complaint = `the range of ${what} has the field ${name}, which is unknown; it takes prefix, or start and end`;
    // The intended field might have narrowed the range.
    if (deletes || misspells(name)) throw refusal(complaint);
    warnOnce(complaint);
  }
}

/** Compares by bytes, as the store orders keys. */
function isBefore(one: Uint8Array, other: Uint8Array): boolean {
  const differs = one.findIndex((byte, at) => byte !== other[at]);
  return differs < 0 ? one.length < other.length : (one[differs] ?? 0) < (other[differs] ?? -1);
}

function misspells(name: string): boolean {
  return nearest(name, names) !== undefined;
}
