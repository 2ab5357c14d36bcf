/**
 * @module
 * Converts between text and bytes, and compares and joins bytes, on any platform.
 */

/** A key or value. Strings are encoded as UTF-8. */
export type KeyLike = string | Uint8Array;

const printableAscii = /^[ -~]*$/;
/** V8 keeps an array of up to this size on its heap, which is several times cheaper than a buffer. */
const heapBytesMax = 64;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Encoding into this and copying the result is faster than `encode`. */
const scratch = new Uint8Array(12 * 1024);

/** The bytes of a string fill a buffer of their own, so callers may use or transfer their `buffer`. */
export function bytesOf(value: KeyLike): Uint8Array {
  if (typeof value !== "string") return value;
  // A UTF-16 code unit takes at most three bytes.
  if (3 * value.length > scratch.length) return encoder.encode(value);
  return shortAsciiOf(value) ?? scratch.slice(0, encoder.encodeInto(value, scratch).written);
}

function shortAsciiOf(text: string): Uint8Array | undefined {
  if (text.length > heapBytesMax) return undefined;
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code >= 0x80) return undefined;
    bytes[at] = code;
  }
  return bytes;
}

/** The length of a text as UTF-8. */
export function utf8Length(text: string): number {
  return printableAscii.test(text) ? text.length : bytesOf(text).length;
}

/**
 * Decodes a key or value as text. Throws a TypeError if the bytes are not UTF-8.
 *
 * @example
 * for await (const item of client.list({ prefix: "users/" })) console.log(textOf(item.key));
 */
export function textOf(bytes: Uint8Array): string {
  if (bytes === undefined)
    throw new TypeError(
      "textOf(undefined): is a key missing, or a field misspelt? The value of a change is item.value",
    );
  return decoder.decode(bytes);
}

/** Undefined if the bytes are not UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

export function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return prefix.every((byte, at) => key[at] === byte);
}

/** Compares in the order of keys. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const at = a.findIndex((byte, index) => byte !== b[index]);
  return at < 0 ? a.length - b.length : (a[at] ?? 0) - (b[at] ?? -1);
}

/** Always returns a copy. */
export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}
