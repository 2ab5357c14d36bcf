/**
 * @module
 * The value of a counter: a safe integer as decimal text. Each number has one form, without `+`, spaces or leading
 * zeros. All nodes must agree on it, so accepting another form needs a new cluster version.
 */

const countPattern = /^(?:0|-?[1-9]\d*)$/;
const countBytesMax = String(Number.MIN_SAFE_INTEGER).length;

/** Undefined if the text is not a count. */
export function parseCount(text: string): number | undefined {
  const count = countPattern.test(text) ? Number(text) : Number.NaN;
  return Number.isSafeInteger(count) ? count : undefined;
}

/** Undefined if the value is not a count. */
export function decodeCount(value: Uint8Array): number | undefined {
  return value.length > countBytesMax ? undefined : parseCount(String.fromCharCode(...value));
}

export function encodeCount(count: number): Uint8Array {
  return Uint8Array.from(String(count), (character) => character.charCodeAt(0));
}
