/**
 * @module
 * Parses a body that may be anything.
 */

import { isObject, type JsonObject } from "./object.ts";

const decoder = new TextDecoder("utf-8", { fatal: true });

/** Returns undefined if the bytes are not JSON; each caller reports its own error. */
export function parseJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(decoder.decode(body));
  } catch {
    return undefined;
  }
}

/** Like `parseJson`, for a text that is already decoded. */
export function parseJsonLine(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}

/** The fields of a JSON object. Empty for any other text. */
export function parseJsonFields(text: string): JsonObject {
  const value = parseJsonLine(text);
  return isObject(value) ? value : {};
}
