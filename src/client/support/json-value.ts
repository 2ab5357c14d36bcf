/**
 * @module
 * Converts between JavaScript values and the JSON text in which they are stored.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { textOf } from "./bytes.ts";
import { badRequest, classOf, formatValue } from "./call-error.ts";
import { warnOnce } from "./warn.ts";

/**
 * Like `JSON.stringify`, but a Set becomes an array, and a Map an object. Throws BAD_REQUEST for a value that JSON
 * cannot hold, such as undefined, NaN, a promise, a BigInt or a cycle. Warns of parts that lose their content.
 */
export function encodeJson(value: unknown): string {
  let text: string | undefined;
  try {
    text = stringify(value);
  } catch (cause) {
    throw badRequest(`the value cannot be stored as JSON: ${messageOf(cause)}`);
  }
  if (text !== undefined && (typeof value !== "number" || Number.isFinite(value))) return text;
  throw badRequest(`the value is ${formatValue(value)}, which JSON cannot hold`);
}

/** Throws BAD_REQUEST. The message does not quote the value, which may be a secret. */
export function decodeJson<T>(json: Uint8Array | string): T {
  try {
    return JSON.parse(typeof json === "string" ? json : textOf(json)) as T;
  } catch {
    throw badRequest("the stored value is not JSON");
  }
}

function stringify(value: unknown): string | undefined {
  if (typeof (value as { then?: unknown } | null | undefined)?.then === "function")
    throw new TypeError("it is a promise; await it first");
  if (isCollection(value)) return stringifyCollections(value);
  // A replacer is slow, and only a text with an empty object can have lost a collection.
  const text: string | undefined = JSON.stringify(value);
  if (text === undefined || !text.includes("{}")) return text;
  try {
    return stringifyCollections(value);
  } catch (cause) {
    warnOnce(`a value's Sets and Maps are stored as {}, since JSON cannot hold their content: ${messageOf(cause)}`);
    return text;
  }
}

function stringifyCollections(whole: unknown): string | undefined {
  // With one copy per collection, `JSON.stringify` finds the cycles.
  const copies = new Map<object, object>();
  return JSON.stringify(whole, (_, value: unknown) => {
    if (typeof value !== "object" || value === null) return value;
    const copy = copies.get(value) ?? (isCollection(value) ? copyCollection(value) : undefined);
    if (copy !== undefined) return copies.set(value, copy).get(value);
    if (value === whole && isCollection(value)) throw new TypeError("a Map needs distinct strings or numbers as keys");
    if (!plainClasses.has(classOf(value)) && Object.keys(value).length === 0)
      warnOnce(`a value holds ${formatValue(value)}, which is stored as {}: JSON cannot hold its content`);
    return value;
  });
}

/** Undefined for a Map whose keys cannot be the names of an object. */
function copyCollection(collection: Set<unknown> | Map<unknown, unknown>): object | undefined {
  if (classOf(collection) === "Set") return [...collection];
  const map = collection as Map<unknown, unknown>;
  if (![...map.keys()].every((key) => ["string", "number", "bigint"].includes(typeof key))) return undefined;
  const copy: object = Object.fromEntries(map as Map<string, unknown>);
  return Object.keys(copy).length === map.size ? copy : undefined;
}

const plainClasses: ReadonlySet<string> = new Set(["Object", "Array", "String", "Number", "Boolean", "Uint8Array"]);

function isCollection(value: unknown): value is Set<unknown> | Map<unknown, unknown> {
  return typeof value === "object" && ["Set", "Map"].includes(classOf(value));
}
