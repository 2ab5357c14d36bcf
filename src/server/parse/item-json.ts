/**
 * @module
 * Keys and their records as JSON. Bytes are text if they are valid UTF-8, and otherwise base64 under a name that ends
 * in `Base64`.
 */

import { isUtf8 } from "node:buffer";
import type { KeyRecord } from "../../kv/rows/record.ts";

const quote = 0x22;
const backslash = 0x5c;

type ItemRecord = Omit<KeyRecord, "value"> & { readonly value: Uint8Array | null };

/** Omits the value if it is null. */
export function itemObject(key: Uint8Array, record: ItemRecord): object {
  const { value, createRevision, modRevision, version, leaseId, expiresAt } = record;
  // Spreads would take longer than all the rest.
  return Object.assign(
    textOrBase64("key", key),
    value && textOrBase64("value", value),
    { createRevision, modRevision, version, lease: leaseId === 0 ? null : String(leaseId) },
    expiresAt === undefined ? null : { expires: new Date(expiresAt).toISOString() },
  );
}

/** `JSON.stringify` of `itemObject`, but faster where bytes are plain text: listings encode many items. */
export function itemText(key: Uint8Array, record: ItemRecord): string {
  const { value, createRevision, modRevision, version, leaseId, expiresAt } = record;
  const expires = expiresAt === undefined ? "" : `,"expires":"${new Date(expiresAt).toISOString()}"`;
  const valueText = value === null ? "" : `,${memberText("value", value)}`;
  const lease = leaseId === 0 ? "null" : `"${leaseId}"`;
  return `{${memberText("key", key)}${valueText},"createRevision":${createRevision},"modRevision":${modRevision},"version":${version},"lease":${lease}${expires}}`;
}

function memberText(name: string, bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (needsNoEscaping(bytes)) return `"${name}":"${buffer.toString("latin1")}"`;
  return isUtf8(buffer)
    ? `"${name}":${JSON.stringify(buffer.toString("utf8"))}`
    : `"${name}Base64":"${buffer.toString("base64")}"`;
}

/** Whether the bytes need no escaping in a JSON string: printable ASCII without quotes and backslashes. */
function needsNoEscaping(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0;
    if (byte < 0x20 || byte > 0x7e || byte === quote || byte === backslash) return false;
  }
  return true;
}

/** `{name: text}`, or `{nameBase64: base64}`. */
export function textOrBase64(name: string, bytes: Uint8Array): Record<string, string> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return isUtf8(buffer) ? { [name]: buffer.toString("utf8") } : { [`${name}Base64`]: buffer.toString("base64") };
}
