/**
 * @module
 * The keys directly below a prefix, named by arbitrary text. docs/reference/formats.md describes the layout.
 */

import { createHash } from "node:crypto";
import { bytesOf } from "../base/bytes.ts";
import { formatValue } from "../base/errors/format-value.ts";
import type { CallOptions } from "../client/call/call.ts";
import type { StoreClient } from "../client/store-client.ts";
import { badRequest } from "../client/support/call-error.ts";

const segmentBytesMax = 1024;
/** Half of the calls that a client sends at a time. */
const deletesAtOnce = 64;
const slash = "/".charCodeAt(0);

/**
 * Turns any text into a part of a key that has no `/` and at most 1024 bytes. Different texts give different parts.
 * Most stay readable: only `%`, `/`, `.` and `..` are escaped. Long or ill-formed text is replaced by its hash.
 */
export function encodeKeySegment(text: string): string {
  if (typeof text !== "string") throw badRequest(`the key is ${formatValue(text)}, and has to be a string`);
  const escaped = text.replace(/[%/]|^\.(?=\.?$)/g, (found) => `%${found.charCodeAt(0).toString(16).toUpperCase()}`);
  if (bytesOf(escaped).length <= segmentBytesMax && !/\p{Surrogate}/u.test(text)) return escaped;
  return `%%${hashText(text)}`;
}

/** In hexadecimal. UTF-16 keeps texts with different lone surrogates apart. */
export function hashText(text: string): string {
  return createHash("sha256").update(text, "utf16le").digest("hex");
}

/** Whether a key that starts with the prefix has no further `/`. If it has, it belongs to a longer prefix. */
export function isDirectlyBelow(prefix: string, key: Uint8Array): boolean {
  return !key.includes(slash, bytesOf(prefix).length);
}

/** Deletes the keys directly below the prefix. It is not atomic, and so has no limit on their number or size. */
export async function clearFolder(client: StoreClient, prefix: string, options: CallOptions = {}): Promise<void> {
  const batch: Uint8Array[] = [];
  const flush = (): Promise<unknown> => Promise.all(batch.splice(0).map((key) => client.delete(key, options)));
  for await (const { key } of client.keys({ prefix }, options)) {
    if (isDirectlyBelow(prefix, key)) batch.push(key);
    if (batch.length === deletesAtOnce) await flush();
  }
  await flush();
}
