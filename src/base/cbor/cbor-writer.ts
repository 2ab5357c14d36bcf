/**
 * @module
 * Writes CBOR item by item (RFC 8949), with the same bytes as `encode`. It serves the few formats on the hot path,
 * where a general encoder would have to inspect the type of every value.
 */

import { assert } from "../errors/assert.ts";
import { majorTypes, simpleValues } from "./cbor-reader.ts";
import { writeFloat64 } from "./float64.ts";

const simpleHead = majorTypes.simple << 5;
const headBytesMax = 5;

/** The size of an item's head for an argument below 2^32. */
export function headSize(argument: number): number {
  if (argument < 24) return 1;
  if (argument < 0x100) return 2;
  return argument < 0x1_0000 ? 3 : 5;
}

/** The encoded size of an integer from 0 to 2^53 - 1. From 2^32 on it is a double. */
export function uintSize(value: number): number {
  return value < 0x1_0000_0000 ? headSize(value) : 9;
}

/** A cursor over a buffer that grows as needed. */
export class CborWriter {
  #bytes: Uint8Array;
  #offset: number;
  #end: number;

  /** Writes into `bytes`, as long as the content fits. */
  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#offset = 0;
    this.#end = bytes.length;
  }

  /** The size of the content. */
  get offset(): number {
    return this.#offset;
  }

  /** Copies the content into a pooled buffer: cheap, but never to be transferred. */
  copyPooled(): Buffer {
    const own = Buffer.allocUnsafe(this.#offset);
    own.set(this.#bytes.subarray(0, this.#offset));
    return own;
  }

  /** Leaves the next bytes unchanged. */
  skip(byteLength: number): void {
    this.#reserve(byteLength);
    this.#offset += byteLength;
  }

  /** Starts again at the beginning of the same buffer. */
  rewind(): void {
    this.#offset = 0;
  }

  writeArrayLength(length: number): void {
    this.#writeHead(majorTypes.array, length);
  }

  /** Writes an integer from 0 to 2^53 - 1. Any other number could not be read back correctly. */
  writeUint(value: number): void {
    if (value >>> 0 === value) {
      this.#writeHead(majorTypes.unsigned, value);
      return;
    }
    assert(Number.isSafeInteger(value) && value > 0, "what is written as a whole number is one");
    this.#reserve(9);
    this.#bytes[this.#offset] = simpleHead | simpleValues.float64;
    writeFloat64(this.#bytes, this.#offset + 1, value);
    this.#offset += 9;
  }

  writeBytes(content: Uint8Array): void {
    const { length } = content;
    this.#writeHead(majorTypes.bytes, length);
    this.#reserve(length);
    this.#bytes.set(content, this.#offset);
    this.#offset += length;
  }

  /** Writes only the head of a byte string, for a caller that sends its content separately. */
  writeBytesLength(length: number): void {
    this.#writeHead(majorTypes.bytes, length);
  }

  /** Writes an item that is already encoded. */
  writeEncoded(item: Uint8Array): void {
    this.#reserve(item.length);
    this.#bytes.set(item, this.#offset);
    this.#offset += item.length;
  }

  writeBoolean(value: boolean): void {
    this.#writeSimple(value ? simpleValues.true : simpleValues.false);
  }

  writeNull(): void {
    this.#writeSimple(simpleValues.null);
  }

  #writeSimple(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#offset++] = simpleHead | value;
  }

  #writeHead(major: number, argument: number): void {
    if (this.#offset + headBytesMax > this.#end) this.#reserve(headSize(argument));
    const bytes = this.#bytes;
    const initial = major << 5;
    if (argument < 24) {
      bytes[this.#offset++] = initial | argument;
    } else if (argument < 0x100) {
      bytes[this.#offset++] = initial | 24;
      bytes[this.#offset++] = argument;
    } else if (argument < 0x1_0000) {
      bytes[this.#offset++] = initial | 25;
      bytes[this.#offset++] = argument >>> 8;
      bytes[this.#offset++] = argument;
    } else {
      bytes[this.#offset++] = initial | 26;
      bytes[this.#offset++] = argument >>> 24;
      bytes[this.#offset++] = argument >>> 16;
      bytes[this.#offset++] = argument >>> 8;
      bytes[this.#offset++] = argument;
    }
  }

  /** Ensures capacity for `byteLength` more bytes. */
  #reserve(byteLength: number): void {
    const needed = this.#offset + byteLength;
    if (needed <= this.#end) return;
    const grown = new Uint8Array(Math.max(needed, 2 * this.#end));
    grown.set(this.#bytes.subarray(0, this.#offset));
    this.#bytes = grown;
    this.#end = grown.length;
  }
}
