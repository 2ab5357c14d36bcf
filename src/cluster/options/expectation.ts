/**
 * @module
 * Validators for option values. Each describes what it expects.
 */

import { parseAddress } from "../../base/address/address.ts";
import { originUrl } from "../../base/cache/group-rules.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { classOf, formatValue } from "../../base/errors/format-value.ts";
import { quoted } from "../../base/errors/secret.ts";
import { isDuration } from "../../base/json/duration.ts";

/** Returns null for a valid value. Otherwise returns what is expected, as text that follows "has to be". */
export type Expectation = (value: unknown) => string | null;

/** Formats an invalid value for an error message. */
export function describeValue(value: unknown): string {
  if (typeof value === "string") return quoted(value, 60);
  if (typeof value === "function") return "a function";
  if (Array.isArray(value)) return value.length === 0 ? "an empty list" : "a list";
  if (typeof value === "object" && value !== null && !isDuration(value)) return "an object";
  return formatValue(value);
}

export function oneOf(expected: string, isValid: (value: unknown) => boolean): Expectation {
  return (value) => (isValid(value) ? null : expected);
}

export const aBoolean: Expectation = oneOf("true or false", (value) => typeof value === "boolean");

export const aFunction: Expectation = oneOf("a function", (value) => typeof value === "function");

export const aSignal: Expectation = oneOf(
  "an AbortSignal, as the `signal` of an AbortController",
  (value) => typeof value === "object" && value !== null && "aborted" in value && "addEventListener" in value,
);

export const anAddress: Expectation = oneOf(
  'host:port, as "127.0.0.1:8091"',
  (value) => typeof value === "string" && parseAddress(value) !== null,
);

export const aUrl: Expectation = oneOf('the URL of a node, as "http://127.0.0.1:8091"', isUrl);

export const urls: Expectation = oneOf('a list of URLs, as ["http://127.0.0.1:8091"]', (value) =>
  isListOf(value, isUrl),
);

export const folderUrls: Expectation = oneOf(
  'a list of URLs that end in /, as ["http://127.0.0.1:3000/images/"]',
  (value) => isListOf(value, (item) => typeof item === "string" && originUrl(item) !== null),
);

/** Expects a list of strings. `example` is one item, for the message. */
export function stringsLike(example: string): Expectation {
  return oneOf(`a list of strings, as ["${example}"]`, isStringList);
}

/** Both bounds are inclusive. */
export function aNumber(min: number, max: number): Expectation {
  const expected = max === Number.POSITIVE_INFINITY ? `a number from ${min} up` : `a number from ${min} to ${max}`;
  return oneOf(expected, (value) => typeof value === "number" && value >= min && value <= max);
}

export function anInteger(min: number, max: number): Expectation {
  const isValid = (value: unknown): boolean => Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
  return oneOf(`a whole number from ${min} to ${max}`, isValid);
}

/** The number that a text such as `"250"` stands for. Any other value is returned as it is. */
export function numberOfText<Value>(value: Value): Value | number {
  return typeof value === "string" && /^\s*\d+(?:\.\d+)?\s*$/.test(value) ? Number(value) : value;
}

/** A copy in which `numberOfText` has converted these fields. */
export function withNumbers<Options extends object>(options: Options, names: readonly (keyof Options)[]): Options {
  const texts = names.filter((name) => typeof options[name] === "string");
  return { ...options, ...Object.fromEntries(texts.map((name) => [name, numberOfText(options[name])])) };
}

/** Whether the value's fields can be options. A module's namespace counts, but a promise or a map does not. */
export function isRecord(value: unknown): boolean {
  return ["Object", "Module"].includes(classOf(value));
}

export function isStringList(value: unknown): value is readonly string[] {
  return isListOf(value, (item) => typeof item === "string");
}

function isListOf(value: unknown, isValid: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(isValid);
}

function isUrl(value: unknown): boolean {
  return typeof value === "string" && /^https?:$/.test(URL.canParse(value) ? new URL(value).protocol : "");
}

export const startError = (message: string): StartError => new StartError(message);

export function rejectOption(name: string, value: unknown, expected: string): never {
  throw new StartError(`${name} is ${describeValue(value)}, and has to be ${expected}`);
}

/** Throws a StartError that names the first invalid field, after `prefix`. Undefined fields count as omitted. */
export function checkValues(
  prefix: string,
  options: object,
  expectations: Readonly<Record<string, Expectation>>,
): void {
  for (const [name, value] of Object.entries(options)) {
    const expected = value === undefined ? null : expectations[name]?.(value);
    if (typeof expected === "string") rejectOption(`${prefix}${name}`, value, expected);
  }
}

/** Empty for a value that is no object. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? (value as Readonly<Record<string, unknown>>) : {};
}
