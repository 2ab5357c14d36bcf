/**
 * @module
 * Checks whether a value to be stored is JSON. Messages never quote the value, which may be a secret.
 */

import { isUtf8 } from "node:buffer";
import { type KeyLike, textOf } from "../../base/bytes.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { parseJsonText } from "../../base/json/parse.ts";

/** Throws BAD_REQUEST. */
export function requireJson(value: KeyLike): void {
  const fault = jsonFaultOf(value);
  if (fault !== undefined) throw new BalsaError("BAD_REQUEST", `the value is not valid JSON: ${fault}`);
}

/** A hint for a broken object or array. Undefined for other values. */
export function adviceOnJson(value: KeyLike): string | undefined {
  const fault = beginsLikeJson(value) ? jsonFaultOf(value) : undefined;
  return fault && `the value was stored, but is not valid JSON: ${fault}; --require-json rejects such a value`;
}

/** Whether the value is text that begins like an object or an array. */
export function beginsLikeJson(value: KeyLike): boolean {
  return /^\s*[[{]/.test(utf8TextOf(value) ?? "");
}

function utf8TextOf(value: KeyLike): string | undefined {
  if (typeof value === "string") return value;
  return isUtf8(value) ? textOf(value) : undefined;
}

/** Why the value is not JSON. Undefined if it is. */
export function jsonFaultOf(value: KeyLike): string | undefined {
  const text = utf8TextOf(value);
  if (text === undefined) return "it is not UTF-8";
  if (text === "") return "it is empty";
  if (text.startsWith("\ufeff")) return "it begins with a byte order mark";
  const parsed = parseJsonText(text);
  return parsed.kind === "fault" ? parsed.why : undefined;
}
