/**
 * @module
 * What a byte string is.
 */

/** Whether it is a `Uint8Array`, of this realm or another: test runners may give a program globals of its own. */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Partial<Uint8Array>)[Symbol.toStringTag] === "Uint8Array";
}
