/**
 * @module
 * Packs many rows into few buffers. A large command holds 100 000 rows, and separate objects would cost the garbage
 * collector more than all the work on them.
 *
 * All buffers but the first are resizable. V8 maps those itself, and shrinking one returns its memory to the system at
 * once. An ordinary buffer would wait for a full garbage collection, and then stay with malloc.
 *
 * Row layout: key length and value length (4 bytes each), then key and value. A value that is null or too large to copy
 * has the maximum length, and lies in a list instead.
 */

import { copyOf, pieceBytesMax } from "./bytes.ts";
import type { RowChange, RowChanges } from "./row.ts";

const firstBlockBytes = 65_536;
const blockBytesMin = 1024 * 1024;
const headerBytes = 8;
const unpackedLength = 2 ** 32 - 1;

interface Block {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly view: DataView;
  readonly unpacked: (Uint8Array | null)[];
  used: number;
}

/** Iterates in insertion order. */
export class PackedRows<Packed extends RowChange = RowChange> implements RowChanges {
  readonly #blocks: Block[] = [];
  #length = 0;
  #isReleased = false;
  readonly #copiedBytesMax: number;

  /** Larger values are not copied, and must not change: they leave too little garbage to trigger its collection. */
  constructor(copiedBytesMax: number = pieceBytesMax) {
    this.#copiedBytesMax = copiedBytesMax;
  }

  get length(): number {
    return this.#length;
  }

  add(key: Uint8Array, value: Packed["value"]): void {
    const valueAt = headerBytes + key.length;
    const isCopied = value !== null && value.length <= this.#copiedBytesMax;
    const size = valueAt + (isCopied ? value.length : 0);
    const block = this.#blockFor(size);
    const { bytes, view, used } = block;
    view.setUint32(used, key.length);
    view.setUint32(used + 4, isCopied ? value.length : unpackedLength);
    bytes.set(key, used + headerBytes);
    if (isCopied) bytes.set(value, used + valueAt);
    else block.unpacked.push(value);
    block.used += size;
    this.#length++;
  }

  /** Keys and values are views of the buffers, and valid until those are released. */
  *[Symbol.iterator](): Generator<Packed> {
    this.#assertNotReleased();
    for (const block of this.#blocks) yield* rowsOf<Packed>(block);
  }

  *consume(): Generator<Packed> {
    this.#assertNotReleased();
    this.#isReleased = true;
    for (const block of this.#blocks) {
      yield* rowsOf<Packed>(block);
      releaseBlock(block);
    }
  }

  /** Like `consume`, but the rows stay valid. */
  *drain(): Generator<Packed> {
    for (const { key, value } of this.consume()) {
      const isView = value !== null && value.length <= this.#copiedBytesMax;
      yield { key: copyOf(key), value: isView ? copyOf(value) : value } as Packed;
    }
  }

  release(): void {
    this.#isReleased = true;
    for (const block of this.#blocks) releaseBlock(block);
  }

  #assertNotReleased(): void {
    if (this.#isReleased) throw new Error("packed rows are read after their release");
  }

  #blockFor(size: number): Block {
    const last = this.#blocks.at(-1);
    if (last !== undefined && last.used + size <= last.bytes.length) return last;
    const isSmall = last === undefined && size <= firstBlockBytes;
    const length = isSmall ? firstBlockBytes : Math.max(blockBytesMin, size);
    const buffer = isSmall ? new ArrayBuffer(length) : new ArrayBuffer(length, { maxByteLength: length });
    const block = { bytes: new Uint8Array(buffer, 0, length), view: new DataView(buffer), unpacked: [], used: 0 };
    this.#blocks.push(block);
    return block;
  }
}

function* rowsOf<Packed extends RowChange>({ bytes: { buffer }, view, unpacked, used }: Block): Generator<Packed> {
  for (let at = 0, next = 0; at < used;) {
    // The constructor takes about half the time of `subarray`.
    const key = new Uint8Array(buffer, at + headerBytes, view.getUint32(at));
    const length = view.getUint32(at + 4);
    at += headerBytes + key.length;
    const isCopied = length !== unpackedLength;
    yield { key, value: isCopied ? new Uint8Array(buffer, at, length) : unpacked[next++] } as Packed;
    if (isCopied) at += length;
  }
}

function releaseBlock({ bytes: { buffer }, unpacked }: Block): void {
  unpacked.length = 0;
  if (buffer.resizable) buffer.resize(0);
}
