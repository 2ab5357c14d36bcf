/**
 * @module
 * Decodes percent-encoding (RFC 3986 §2.1), exactly once.
 */

import { invalidRequest } from "./fields.ts";

const percent = 0x25;

/**
 * Decodes `text`, whose characters are bytes (latin1), as node:http provides them. Returns undefined if a `%` is not
 * followed by two hexadecimal digits.
 */
export function percentDecode(text: string): Buffer | undefined {
  const raw = Buffer.from(text, "latin1");
  if (!text.includes("%")) return raw;
  let length = 0;
  for (let at = 0; at < raw.length; at++) {
    let byte = raw[at] ?? 0;
    if (byte === percent) {
      byte = (hexDigit(raw[at + 1]) << 4) | hexDigit(raw[at + 2]);
      if (byte < 0) return undefined;
      at += 2;
    }
    raw[length++] = byte;
  }
  return raw.subarray(0, length);
}

/** Decodes a part of a path. Throws BAD_REQUEST if it is malformed. */
export function decodePath(text: string, encoding: "utf8" | "latin1" = "utf8"): string {
  const bytes = percentDecode(text);
  if (bytes === undefined) throw invalidRequest("a % in the path is not followed by two hexadecimal digits");
  return bytes.toString(encoding);
}

/** Returns -1 for anything but a hexadecimal digit. */
function hexDigit(code: number | undefined): number {
  if (code === undefined) return -1;
  if (code >= 0x30 && code <= 0x39) return code - 0x30;
  const lower = code | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x61 + 10 : -1;
}
