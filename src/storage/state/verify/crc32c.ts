/**
 * @module
 * CRC-32C, the checksum of LevelDB's blocks. node:zlib has only CRC-32, with another polynomial.
 */

/** Castagnoli's polynomial, its bits reversed. */
const polynomial = 0x82f63b78;
/** Slicing-by-8: entry 256 k + byte is the contribution of `byte` to the checksum when k bytes follow it. */
const table: Int32Array = makeTable();

/** The degree of x^209 + x^144 + x^54 + x^39 + x^14 + 1, a multiple of the polynomial with few terms. */
const degree = 209;
const foldedBytesMin = 4096;
const foldedBytesMax = 128 * 1024;
/** The buffers of `fold`. The first `degree` words stay zero. */
const words = new BigInt64Array(degree + foldedBytesMax / 8);
const remainder = new BigInt64Array(degree);

export function crc32c(bytes: Uint8Array): number {
  let sum = -1;
  let rest = bytes;
  while (rest.length >= foldedBytesMin) {
    const length = Math.min(foldedBytesMax, rest.length - (rest.length % 8));
    sum = update(0, fold(sum, rest.subarray(0, length)));
    rest = rest.subarray(length);
  }
  return ~update(sum, rest) >>> 0;
}

/**
 * Shortens whole 64-bit words to `degree` words with the same checksum, faster than `update` reads them. It divides them
 * by the multiple's 64th power, whose terms are whole words apart, so the division needs only XOR.
 */
function fold(sum: number, bytes: Uint8Array): Uint8Array {
  const input = Buffer.from(words.buffer, degree * 8);
  input.set(bytes);
  input.writeInt32LE(input.readInt32LE(0) ^ sum, 0);
  const quotientEnd = bytes.length / 8;
  divide(words, degree, quotientEnd);
  for (let at = quotientEnd; at < quotientEnd + degree; at++) {
    divide(words, at, at + 1);
    remainder[at - quotientEnd] = words[at] as bigint;
    words[at] = 0n;
  }
  return new Uint8Array(remainder.buffer);
}

/** Each distance is the degree minus the exponent of a lower term. */
function divide(row: BigInt64Array, from: number, to: number): void {
  for (let at = from; at < to; at++)
    row[at] =
      (row[at] as bigint) ^
      (row[at - 65] as bigint) ^
      (row[at - 155] as bigint) ^
      (row[at - 170] as bigint) ^
      (row[at - 195] as bigint) ^
      (row[at - 209] as bigint);
}

function update(initial: number, bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const stepsEnd = bytes.length - (bytes.length % 8);
  let sum = initial;
  for (let at = 0; at < stepsEnd; at += 8) {
    const low = sum ^ view.getInt32(at, true);
    const high = view.getInt32(at + 4, true);
    sum =
      lookup(7, low) ^
      lookup(6, low >>> 8) ^
      lookup(5, low >>> 16) ^
      lookup(4, low >>> 24) ^
      lookup(3, high) ^
      lookup(2, high >>> 8) ^
      lookup(1, high >>> 16) ^
      lookup(0, high >>> 24);
  }
  for (let at = stepsEnd; at < bytes.length; at++) sum = lookup(0, sum ^ view.getUint8(at)) ^ (sum >>> 8);
  return sum;
}

/** Looks up the contribution of the lowest 8 bits of `byte`. */
function lookup(following: number, byte: number): number {
  return table[(following << 8) | (byte & 255)] as number;
}

function makeTable(): Int32Array {
  const entries = new Int32Array(8 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let sum = byte;
    for (let bit = 0; bit < 8; bit++) sum = (sum & 1) === 1 ? (sum >>> 1) ^ polynomial : sum >>> 1;
    entries[byte] = sum;
  }
  for (let at = 256; at < entries.length; at++) {
    const before = entries[at - 256] as number;
    entries[at] = (entries[before & 255] as number) ^ (before >>> 8);
  }
  return entries;
}
