/**
 * @module
 * Converts between an item's `orderingKey` and the name of its line. The name is base64url, because a take copies only
 * ASCII. The longest name just fits into `own` beside all other fields.
 */

import { checkBytes } from "../../../check/value.ts";
import { base64Of, bytesOfBase64 } from "../../../support/base64.ts";
import { bytesOf } from "../../../support/bytes.ts";
import { badRequest, formatValue } from "../../../support/call-error.ts";

const keyBytesMax = 256;
/** Never throws, even for a name that no queue wrote. */
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export function lineOf(orderingKey: unknown): string {
  const accepted = `takes a string of up to ${keyBytesMax} bytes`;
  if (typeof orderingKey !== "string") throw badRequest(`orderingKey is ${formatValue(orderingKey)}, and ${accepted}`);
  checkBytes("orderingKey", orderingKey);
  const bytes = bytesOf(orderingKey);
  if (bytes.length > keyBytesMax) throw badRequest(`orderingKey has ${bytes.length} bytes, and ${accepted}`);
  return base64Of(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** The field that users see, to be spread into an item. Undefined for an item without a line. */
export function orderingKeyIn(own: { readonly line?: unknown } | undefined): { orderingKey: string } | undefined {
  const line = own?.line;
  if (typeof line !== "string" || !/^[\w-]+$/.test(line)) return undefined;
  const base64 = line.replaceAll("-", "+").replaceAll("_", "/");
  return { orderingKey: decoder.decode(bytesOfBase64(base64.padEnd(Math.ceil(line.length / 4) * 4, "="))) };
}
