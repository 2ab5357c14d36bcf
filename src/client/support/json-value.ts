/**
 * @module
 * Converts between JavaScript values and the JSON text in which they are stored.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { textOf } from "./bytes.ts";
import { badRequest, formatValue } from "./call-error.ts";

/** Throws BAD_REQUEST for a value that JSON cannot hold, such as undefined, NaN, a BigInt or a cycle. */
export function encodeJson(value: unknown): string {
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch (cause) {
    throw badRequest(`the value cannot be stored as JSON: ${messageOf(cause)}`);
  }
  if (text !== undefined && (typeof value !== "number" || Number.isFinite(value))) return text;
  throw badRequest(`the value is ${formatValue(value)}, which JSON cannot hold`);
}

/** Throws BAD_REQUEST. The message does not quote the value, which may be a secret. */
export function decodeJson<T>(bytes: Uint8Array): T {
  try {
    return JSON.parse(textOf(bytes)) as T;
  } catch {
    throw badRequest("the stored value is not JSON");
  }
}
