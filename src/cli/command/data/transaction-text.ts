/**
 * @module
 * The JSON of a transaction, as an argument or a file gives it.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { parseJsonText } from "../../../base/json/parse.ts";
import { decodeJsonText } from "../../../base/json/text.ts";
import { UsageError } from "../args/resolve.ts";

/**
 * Throws a UsageError for bytes that are no text, and BAD_REQUEST for a text that is no JSON: what a node would say, but
 * no node is asked.
 */
export function transactionText(given: string | Uint8Array): string {
  const text = typeof given === "string" ? given : textOf(given);
  const parsed = parseJsonText(text);
  if (parsed.kind === "fault") throw new BalsaError("BAD_REQUEST", `the transaction is not JSON: ${parsed.why}`);
  return text;
}

function textOf(bytes: Uint8Array): string {
  const decoded = decodeJsonText(bytes);
  if (decoded.kind === "text") return decoded.text;
  throw new UsageError(
    `the transaction on stdin is not UTF-8: ${decoded.why}; other bytes go into JSON as base64, under keyBase64 and so on`,
  );
}
