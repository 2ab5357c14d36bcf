/**
 * @module
 * Parses JSON bodies (RFC 8259), and rejects text that two parsers could interpret differently.
 */

import { isObject } from "../../base/json/object.ts";
import { parseJsonText } from "../../base/json/parse.ts";
import { inspectNames, type JsonBounds } from "../../base/json/repeated-name.ts";
import { nestsDeeperThan } from "../../base/json/scan.ts";
import { decodeText } from "../../base/text/decode.ts";
import { formatPosition } from "../../base/text/position.ts";
import { invalidRequest, quoteName } from "./fields.ts";

/** Twice what the largest valid body of any route needs. */
const bounds: JsonBounds = { marksMax: 50_000, depthMax: 128 };
/** The characters that are searched for a syntax error. A megabyte would block the thread for up to 100 ms. */
const searchedMax = 2 ** 16;

/**
 * Throws BAD_REQUEST for text that is not a JSON object, or has a duplicate field in any object. Also throws for text
 * that would block the thread: a few megabytes of braces take half a second to parse and check.
 */
export function parseJsonObject(body: Uint8Array): object {
  const text = textOf(body);
  const names = inspectNames(text, bounds);
  if (names.kind === "tooDeep")
    throw invalidRequest(`the body nests objects and lists more than ${bounds.depthMax} deep`);
  if (names.kind === "tooMany") throw invalidRequest("the body has more fields and values than any request takes");
  const parsed = parseJsonText(text, searchedMax);
  if (parsed.kind === "fault") throw invalidRequest(`the body is not JSON: ${parsed.why}`);
  const { value } = parsed;
  if (!isObject(value)) throw invalidRequest("the body is not a JSON object");
  if (names.kind === "repeated")
    throw invalidRequest(
      `the body names ${quoteName(names.name)} twice in one object, again at ${formatPosition(text, names.at)}`,
    );
  return value;
}

/**
 * The text of any JSON value, without a leading byte order mark. Throws BAD_REQUEST unless `JSON.parse` accepts it, and it
 * is nested at most `depthMax` deep.
 */
export function checkedJsonText(body: Uint8Array, depthMax: number): string {
  const text = textOf(body);
  if (nestsDeeperThan(depthMax, body))
    throw invalidRequest(`the body nests objects and lists more than ${depthMax} deep`);
  if (text === "") throw invalidRequest("the body is not JSON: it is empty");
  const parsed = parseJsonText(text, searchedMax);
  if (parsed.kind === "fault") throw invalidRequest(`the body is not JSON: ${parsed.why}`);
  return text;
}

function textOf(body: Uint8Array): string {
  const decoded = decodeText(body);
  if (decoded.kind === "fault") throw invalidRequest(`the body is not JSON: ${decoded.why}`);
  if (decoded.isUtf8) return decoded.text;
  throw invalidRequest("the body is not JSON: it is UTF-16, and JSON is sent as UTF-8");
}

export function parseFields(body: Uint8Array, allowed: readonly string[]): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (const [name, value] of Object.entries(parseJsonObject(body))) {
    if (!allowed.includes(name))
      throw invalidRequest(`the field ${quoteName(name)} is unknown here; the body takes ${allowed.join(", ")}`);
    if (typeof value !== "string") throw invalidRequest(`the field ${name} is not a string`);
    fields.set(name, value);
  }
  return fields;
}
