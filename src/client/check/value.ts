/**
 * @module
 * Validates single arguments before anything is sent: text, bytes, numbers and durations.
 */

import type { KeyLike } from "../../base/bytes.ts";
import { formatValue, isBytes } from "../../base/errors/format-value.ts";
import { type Duration, isDuration, toDurationMs } from "../../base/json/duration.ts";
import { timeMsMax, toInstantMs } from "../../base/json/time.ts";
import { badRequest } from "../support/call-error.ts";

/** Accepts a string or bytes, even empty ones. `name` is the argument's name in messages. */
export function checkBytes(name: string, value: unknown): asserts value is KeyLike {
  if (typeof value === "string") {
    if (!value.isWellFormed()) throw badRequest(`${name} holds half a surrogate pair, which is no text`);
  } else if (!isBytes(value)) {
    throw badRequest(`${name} is ${formatValue(value)}, and has to be a string or a Uint8Array`);
  }
}

export function checkKey(key: unknown): asserts key is KeyLike {
  checkBytes("the key", key);
  if (key.length === 0) throw badRequest("the key is empty");
}

/** Accepts a non-negative integer, also as a string, or undefined. */
export function checkWholeNumber(name: string, value: unknown): void {
  if (value === undefined || isWholeNumber(value)) return;
  throw badRequest(`${name} is ${formatValue(value)}, and has to be a whole number`);
}

/** Like `checkWholeNumber`, but a number may have a fraction, which is rounded up when it is sent. */
export function checkMilliseconds(name: string, value: unknown): void {
  checkWholeNumber(name, typeof value === "number" && value > 0 ? Math.ceil(value) : value);
}

/** Like `checkWholeNumber`, but the value is required. */
export function checkRevision(revision: unknown): void {
  if (!isWholeNumber(revision))
    throw badRequest(`the revision is ${formatValue(revision)}, and has to be a whole number`);
}

export function isWholeNumber(value: unknown): boolean {
  return ["number", "string", "bigint"].includes(typeof value) && /^\d{1,16}$/.test(String(value));
}

/** Converts a number that is given as text, as from `process.env`. Returns any other value unchanged. */
export function numeric<Value>(value: Value): Value | number {
  return typeof value === "string" && /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : value;
}

/** Only `true` turns a flag on, so a value such as 1 or "false" would be misread. */
export function checkFlag(name: string, value: unknown): void {
  if (value && value !== true) throw badRequest(`${name} is ${formatValue(value)}, and takes true or false`);
}

/** Accepts one of the choices, undefined or null. */
export function checkChoice(name: string, value: unknown, choices: readonly string[]): void {
  if (value === undefined || value === null || choices.some((choice) => choice === value)) return;
  throw badRequest(
    `${name} is ${formatValue(value)}, and takes ${choices.map((choice) => JSON.stringify(choice)).join(", ")}`,
  );
}

/** Accepts an id or a name: a non-empty string, or a whole number. */
export function checkName(name: string, value: unknown): void {
  if ((typeof value === "string" && value !== "") || isWholeNumber(value)) return;
  throw badRequest(`${name} is ${formatValue(value)}, and has to be a string that is not empty`);
}

export interface TtlOptions {
  /** The time to live, as `"30s"`, `"1h30m"` or `"30 seconds"`: 1 s to a year. Excludes `ttlMs`. */
  readonly ttl?: Duration | undefined;
  /** Like `ttl`, in milliseconds. */
  readonly ttlMs?: number | undefined;
}

const ttlMsMin = 1_000;
export const ttlMsMax: number = 365 * 86_400_000;

/** The time to live in milliseconds; undefined if neither option is given. */
export function ttlMsOfOptions({ ttl, ttlMs }: TtlOptions): number | undefined {
  if (ttl !== undefined && ttlMs !== undefined) throw badRequest("ttl and ttlMs exclude each other");
  return ttl === undefined ? millisecondsOf(ttlMs) : parseDurationOption("ttl", ttl);
}

/**
 * Makes `expires` a Date: for a duration, the time at which it ends. A call does this once, so that its retries are the
 * same request. It leaves an invalid type for `formatExpires` to reject.
 */
export function withExpiryTime<Options extends { readonly expires?: unknown }>(
  options: Options,
  nowMs: number,
): Options & { readonly expires?: Date | undefined } {
  const { expires } = options;
  if (expires === undefined) return options as Options & { readonly expires?: Date };
  const ms = isDuration(expires) ? nowMs + expiresMsOf(expires) : toInstantMs(expires);
  return { ...options, expires: ms === undefined ? (expires as Date) : new Date(ms) };
}

/** Accepts an instant, a duration or undefined. */
export function checkExpires(expires: unknown): void {
  if (isDuration(expires)) expiresMsOf(expires);
  else formatExpires(expires);
}

function expiresMsOf(duration: Duration): number {
  const ms = toDurationMs(duration);
  if (ms === undefined) throw invalidExpires(duration);
  if (ms > timeMsMax) throw badRequest("expires is after the year 9999");
  return ms;
}

function invalidExpires(expires: unknown): Error {
  return badRequest(`expires is ${formatValue(expires)}, and takes a Date, or a duration such as "10m"`);
}

/** Returns the option `expires` in RFC 3339. A time before 1970 counts as 1970. */
export function formatExpires(expires: unknown): string | undefined {
  if (expires === undefined) return undefined;
  const ms = toInstantMs(expires);
  if (ms === undefined) throw invalidExpires(expires);
  if (ms <= timeMsMax) return new Date(Math.max(0, ms)).toISOString();
  throw badRequest(`expires is ${Number.isNaN(ms) ? "an invalid Date" : "after the year 9999"}`);
}

/** Parses a time to live that is given in milliseconds or as a duration such as `"30s"`. */
export function parseTtlMs(ttl: number | Duration): number {
  const hasUnit = isDuration(ttl) && !isWholeNumber(ttl);
  const ms = hasUnit ? parseDurationOption("the time to live", ttl) : millisecondsOf(ttl, "the time to live");
  if (ms === undefined) throw badRequest('the time to live is missing; it takes milliseconds, or text such as "30s"');
  return ms;
}

/** Parses a duration such as `"30s"`, of at most a year. */
export function parseDurationOption(name: string, value: unknown, msMin: number = ttlMsMin): number {
  const ms = toDurationMs(value);
  if (ms !== undefined && ms >= msMin && ms <= ttlMsMax) return ms;
  const least = msMin % 1000 === 0 ? `${msMin / 1000}s` : `${msMin}ms`;
  throw badRequest(
    `${name} is ${formatValue(value)}, and takes a duration from "${least}" to "365d", such as "30s" or "5m"`,
  );
}

function millisecondsOf(value: unknown, name = "ttlMs"): number | undefined {
  if (value === undefined) return undefined;
  const ms = typeof value === "number" || isWholeNumber(value) ? Math.ceil(Number(value)) : Number.NaN;
  if (ms >= ttlMsMin && ms <= ttlMsMax) return ms;
  throw badRequest(
    `${name} is ${formatValue(value)}, and takes milliseconds from ${ttlMsMin} (1 s) to ${ttlMsMax} (a year)`,
  );
}

/** Checks an object of keys and values. JSON would silently drop a value that is not a string. */
export function checkPairs(pairs: unknown): void {
  const isObject = typeof pairs === "object" && pairs !== null && !Array.isArray(pairs);
  if (!isObject || Symbol.iterator in pairs)
    throw badRequest(`the pairs are ${formatValue(pairs)}, and have to be an object such as { key: "value" }`);
  const entries = Object.entries(pairs);
  if (entries.length === 0) throw badRequest("the pairs name no key");
  for (const [key, value] of entries) {
    checkKey(key);
    if (typeof value !== "string")
      throw badRequest(`the value of ${formatValue(key)} is ${formatValue(value)}, and has to be a string`);
    checkBytes(`the value of ${formatValue(key)}`, value);
  }
}
