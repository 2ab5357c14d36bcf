/**
 * @module
 * Checks whether the value of `balsa put` is JSON. Messages never quote the value, which may be a secret.
 */

import { isUtf8 } from "node:buffer";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { findSyntaxError, formatPosition } from "../../../base/json/parse.ts";
import { type KeyLike, textOf } from "../../../client/support/bytes.ts";

/** Throws BAD_REQUEST. */
export function requireJson(value: KeyLike): void {
  const text = utf8TextOf(value);
  const fault = text === undefined ? "it is not UTF-8" : faultOf(text);
  if (fault !== undefined) throw new BalsaError("BAD_REQUEST", `the value is not valid JSON: ${fault}`);
}

/** A hint for a broken object or array. Undefined for other values. */
export function adviceOnJson(value: KeyLike): string | undefined {
  const text = utf8TextOf(value);
  const fault = text !== undefined && /^\s*[[{]/.test(text) ? faultOf(text) : undefined;
  return fault && `the value was stored, but is not valid JSON: ${fault}; --require-json rejects such a value`;
}

function utf8TextOf(value: KeyLike): string | undefined {
  if (typeof value === "string") return value;
  return isUtf8(value) ? textOf(value) : undefined;
}

function faultOf(text: string): string | undefined {
  if (text === "") return "it is empty";
  if (text.startsWith("\ufeff")) return "it begins with a byte order mark";
  const fault = findSyntaxError(text);
  return fault && `see ${formatPosition(text, fault.at)}`;
}
