/**
 * @module
 * Frees a large buffer at once.
 *
 * V8 counts dead buffers towards the limit of the old generation. A node's heaps are small, so under large writes
 * Node.js 24 marks a thread's whole heap for about every 10 MB of them, which costs more than to write them.
 */

/// <reference lib="es2024.arraybuffer" />

/** A smaller buffer is left to the garbage collector. */
export const freedBytesMin = 8192;

/**
 * Nothing may use the bytes afterwards, nor any other view of them: all become empty. Does nothing to a part of a
 * buffer, such as a piece of a pool, nor on Node.js 20, which lacks `transfer`.
 */
export function free(bytes: Uint8Array): void {
  if (bytes.length < freedBytesMin) return;
  const { buffer } = bytes;
  if (bytes.length === buffer.byteLength && "transfer" in buffer) buffer.transfer(0);
}
