/**
 * @module
 * Packs many rows into few buffers. A large command holds 100 000 rows, and separate objects would cost the garbage
 * collector more than all the work on them.
 *
 * Row layout: key length and value length (4 bytes each), then key and value.
 */

import { putUint32, uint32At } from "./keys.ts";
import type { Row } from "./row.ts";

const blockBytesMin = 65_536;
const headerBytes = 8;

interface Block {
  readonly bytes: Uint8Array;
  used: number;
}

/** Iterates in insertion order. */
export class PackedRows implements Iterable<Row> {
  readonly #blocks: Block[] = [];
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Copies key and value. */
  add(key: Uint8Array, value: Uint8Array): void {
    const valueAt = headerBytes + key.length;
    const block = this.#blockFor(valueAt + value.length);
    const { bytes, used } = block;
    putUint32(bytes, used, key.length);
    putUint32(bytes, used + 4, value.length);
    bytes.set(key, used + headerBytes);
    bytes.set(value, used + valueAt);
    block.used += valueAt + value.length;
    this.#length++;
  }

  /** Keys and values are views of the buffers. */
  *[Symbol.iterator](): Generator<Row> {
    for (const { bytes, used } of this.#blocks) {
      // The constructor takes about half the time of `subarray`.
      const { buffer } = bytes;
      for (let at = 0; at < used; ) {
        const key = new Uint8Array(buffer, at + headerBytes, uint32At(bytes, at));
        const value = new Uint8Array(buffer, at + headerBytes + key.length, uint32At(bytes, at + 4));
        yield { key, value };
        at += headerBytes + key.length + value.length;
      }
    }
  }

  #blockFor(size: number): Block {
    const last = this.#blocks.at(-1);
    if (last !== undefined && last.used + size <= last.bytes.length) return last;
    const bytes = new Uint8Array(Math.max(blockBytesMin, size));
    const block = { bytes, used: 0 };
    this.#blocks.push(block);
    return block;
  }
}
