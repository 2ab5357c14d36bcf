/**
 * @module
 * Parses JSON bodies (RFC 8259), and rejects text that two parsers could interpret differently.
 */

import { parseJsonText, placeOf } from "../../base/json/parse.ts";
import { inspectNames, type JsonBounds } from "../../base/json/repeated-name.ts";
import { decodeJsonText } from "../../base/json/text.ts";
import { bad, shown } from "./fields.ts";

/** Twice what the largest valid body of any route needs. */
const bounds: JsonBounds = { marksMax: 50_000, depthMax: 128 };

/**
 * Throws BAD_REQUEST for text that is not a JSON object, or has a duplicate field in any object. Also throws for text
 * that would block the thread: a few megabytes of braces take half a second to parse and check.
 */
export function parseJsonObject(body: Uint8Array): object {
  const text = textOf(body);
  const names = inspectNames(text, bounds);
  if (names.kind === "tooDeep") throw bad(`the body nests objects and lists more than ${bounds.depthMax} deep`);
  if (names.kind === "tooMany") throw bad("the body has more fields and values than any request takes");
  const parsed = parseJsonText(text);
  if (parsed.kind === "fault") throw bad(`the body is not JSON: ${parsed.why}`);
  const { value } = parsed;
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw bad("the body is not a JSON object");
  if (names.kind === "repeated")
    throw bad(`the body names ${shown(names.name)} twice in one object, again at ${placeOf(text, names.at)}`);
  return value;
}

function textOf(body: Uint8Array): string {
  const decoded = decodeJsonText(body);
  if (decoded.kind === "fault") throw bad(`the body is not JSON: ${decoded.why}`);
  if (decoded.encoding === "UTF-8") return decoded.text;
  throw bad(`the body is not JSON: it is ${decoded.encoding}, and JSON is sent as UTF-8`);
}

/** Accepts only an empty body or an empty object. */
export function parseNothing(body: Uint8Array): void {
  if (body.length > 0) parseFields(body, []);
}

export function parseFields(body: Uint8Array, allowed: readonly string[]): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (const [name, value] of Object.entries(parseJsonObject(body))) {
    if (!allowed.includes(name)) throw bad(`the field ${shown(name)} is unknown here`);
    if (typeof value !== "string") throw bad(`the field ${name} is not a string`);
    fields.set(name, value);
  }
  return fields;
}
