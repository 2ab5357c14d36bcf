/**
 * @module
 * Byte strings: how to recognize and how to allocate them.
 */

/** Whether the value is a `Uint8Array` of any realm. Test runners may give a program its own globals. */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Partial<Uint8Array>)[Symbol.toStringTag] === "Uint8Array";
}

// Small buffers are cut from larger ones. A buffer is memory outside the heap, counted, registered and freed separately.
// So a 300-byte row with its own buffer costs the garbage collector more than all other work on it.

const blockBytes = 65_536;
/** A larger allocation gets its own buffer, so that it keeps no block alive. */
export const pieceBytesMax = 8_192;

let block = new ArrayBuffer(blockBytes);
let used = 0;

/**
 * Returns zeroed bytes that no other caller gets. They keep their entire block alive, so use them only for short-lived
 * data.
 */
export function allocate(bytes: number): Uint8Array<ArrayBuffer> {
  if (bytes > pieceBytesMax) return new Uint8Array(bytes);
  if (used + bytes > blockBytes) {
    block = new ArrayBuffer(blockBytes);
    used = 0;
  }
  const piece = new Uint8Array(block, used, bytes);
  used += bytes;
  return piece;
}

/** A copy in memory from `allocate`. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = allocate(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Writes each item after its length in 2 bytes, big-endian. The first `headerBytes` of the result stay zero. */
export function joinWithLengths(items: readonly Uint8Array[], headerBytes = 0): Uint8Array {
  const joined = new Uint8Array(items.reduce((sum, item) => sum + 2 + item.length, headerBytes));
  let at = headerBytes;
  for (const item of items) {
    joined.set([item.length >>> 8, item.length], at);
    joined.set(item, at + 2);
    at += 2 + item.length;
  }
  return joined;
}

/** The inverse of `joinWithLengths`. The items are views. */
export function splitByLengths(joined: Uint8Array, headerBytes = 0): Uint8Array[] {
  const items: Uint8Array[] = [];
  for (let at = headerBytes; at < joined.length;) {
    const end = at + 2 + (((joined[at] ?? 0) << 8) | (joined[at + 1] ?? 0));
    items.push(joined.subarray(at + 2, end));
    at = end;
  }
  return items;
}
