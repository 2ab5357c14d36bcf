/**
 * @module
 * A strict item-by-item reader for the subset of CBOR (RFC 8949) that this project writes.
 *
 * It rejects tags (including bignums and all extensions), indefinite lengths, `undefined` and other simple values, half
 * and single floats, and heads with a 64-bit argument. The encoder writes integers from 2^32 on as doubles, which are
 * exact up to 2^53, because cbor-x would decode 64-bit integers as bigint.
 */

import { CodecError } from "./codec-error.ts";
import { readFloat64 } from "./float64.ts";

/** Major types of RFC 8949 §3.1. */
export const majorTypes = { unsigned: 0, negative: 1, bytes: 2, text: 3, array: 4, map: 5, tag: 6, simple: 7 } as const;

/** The arguments of the supported simple values and of the double. */
export const simpleValues = { false: 20, true: 21, null: 22, float64: 27 } as const;

/**
 * A cursor over bytes. Each `read` method returns a complete item of the requested type or throws `CodecError`. The
 * `try` methods let the caller report a wrong type itself, and throw like `read` for any other error.
 */
export class CborReader {
  readonly bytes: Uint8Array;
  offset: number;
  /** The major type of the last head read. */
  major: number;
  /** The argument of the last head read: the number, the length in bytes or items, or the simple value. */
  argument: number;
  readonly #end: number;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.offset = 0;
    this.major = 0;
    this.argument = 0;
    this.#end = bytes.length;
  }

  get remaining(): number {
    return this.#end - this.offset;
  }

  /** Reads one head into `major` and `argument`. The content of a string or array follows it. */
  readHead(): void {
    const start = this.offset;
    const initial = this.bytes[start];
    if (initial === undefined) throw new CodecError("ends within an item", start);
    this.major = initial >> 5;
    const additional = initial & 0x1f;
    if (this.major === majorTypes.tag) throw new CodecError("a tag", start);
    if (this.major === majorTypes.simple) {
      this.#readSimple(additional, start);
      return;
    }
    if (additional < 24) {
      this.argument = additional;
      this.offset = start + 1;
      return;
    }
    if (additional > 26) {
      throw new CodecError(additional === 27 ? "a 64-bit head" : "an indefinite length or a reserved head", start);
    }
    const width = 1 << (additional - 24);
    if (start + 1 + width > this.#end) throw new CodecError("ends within an item", start);
    let argument = 0;
    for (let at = start + 1; at <= start + width; at += 1) argument = argument * 256 + (this.bytes[at] ?? 0);
    this.argument = argument;
    this.offset = start + 1 + width;
  }

  #readSimple(additional: number, start: number): void {
    if (additional === simpleValues.float64) {
      if (start + 9 > this.#end) throw new CodecError("ends within an item", start);
      this.offset = start + 9;
    } else if (additional >= simpleValues.false && additional <= simpleValues.null) {
      this.offset = start + 1;
    } else {
      throw new CodecError("a simple value or a float of another width", start);
    }
    this.argument = additional;
  }

  /** Reads an array's length in items, and checks that at least that many bytes remain. */
  readArrayLength(): number {
    const start = this.offset;
    const length = this.tryArrayLength();
    if (length < 0) throw new CodecError("not an array", start);
    return length;
  }

  /** Like `readArrayLength`, but returns -1 if the item is not an array. */
  tryArrayLength(): number {
    const start = this.offset;
    this.readHead();
    if (this.major !== majorTypes.array) return -1;
    if (this.offset + this.argument > this.#end) throw new CodecError("an array longer than its bytes", start);
    return this.argument;
  }

  /** Reads an integer from 0 to 2^53 - 1, even if it was written as a double. */
  readUint(): number {
    const start = this.offset;
    const value = this.tryUint();
    if (value < 0) throw new CodecError("not a whole number from 0 to 2^53 - 1", start);
    return value;
  }

  /** Like `readUint`, but returns -1 for any other item. */
  tryUint(): number {
    const initial = this.bytes[this.offset];
    if (initial !== undefined && initial < 24) {
      this.offset += 1;
      return initial;
    }
    this.readHead();
    if (this.major === majorTypes.unsigned) return this.argument;
    if (this.major === majorTypes.simple && this.argument === simpleValues.float64) {
      const value = readFloat64(this.bytes, this.offset - 8);
      if (Number.isSafeInteger(value) && value >= 0) return value;
    }
    return -1;
  }

  /** Returns a view, which keeps the entire input alive. */
  readBytes(): Uint8Array {
    const start = this.offset;
    const content = this.tryBytes();
    if (content === null) throw new CodecError("not a byte string", start);
    return content;
  }

  /** Like `readBytes`, but returns null if the item is not a byte string. */
  tryBytes(): Uint8Array | null {
    const start = this.offset;
    this.readHead();
    if (this.major !== majorTypes.bytes) return null;
    return this.bytes.subarray(this.#skip("a byte string", start), this.offset);
  }

  /** Whether the last head read is this simple value. */
  isSimple(value: number): boolean {
    return this.major === majorTypes.simple && this.argument === value;
  }

  /** Skips the content of the byte or text string whose head was just read, and returns the content's offset. */
  skipString(start: number): number {
    return this.#skip("a string", start);
  }

  /** Throws if any bytes remain. */
  readEnd(): void {
    if (this.offset !== this.#end) throw new CodecError("bytes after the end", this.offset);
  }

  #skip(name: string, start: number): number {
    const content = this.offset;
    if (this.offset + this.argument > this.#end) throw new CodecError(`${name} longer than its bytes`, start);
    this.offset = content + this.argument;
    return content;
  }
}
