/**
 * @module
 * Byte strings: how to recognize and how to allocate them.
 */

/** Whether it is a `Uint8Array`, of this realm or another: test runners may give a program globals of its own. */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Partial<Uint8Array>)[Symbol.toStringTag] === "Uint8Array";
}

// Small buffers are cut from larger ones. A buffer is memory outside the heap, counted, registered and freed separately.
// So a 300-byte row with its own buffer costs the garbage collector more than all other work on it.

const blockBytes = 65_536;
/** What is larger gets a buffer of its own, so that it keeps no block alive. */
const pieceBytesMax = 8_192;

let block = new ArrayBuffer(blockBytes);
let used = 0;

/** That many bytes, all zero, that nobody else has. They keep their whole block alive: for what is soon let go. */
export function allocate(bytes: number): Uint8Array {
  if (bytes > pieceBytesMax) return new Uint8Array(bytes);
  if (used + bytes > blockBytes) {
    block = new ArrayBuffer(blockBytes);
    used = 0;
  }
  const piece = new Uint8Array(block, used, bytes);
  used += bytes;
  return piece;
}
