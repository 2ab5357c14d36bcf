/**
 * @module
 * CRC-32C, the checksum of LevelDB's blocks. node:zlib has only CRC-32, with another polynomial.
 */

/** Castagnoli's polynomial, its bits reversed. */
const polynomial = 0x82f63b78;
/** Slicing-by-8: entry 256 k + byte is the contribution of `byte` to the checksum when k bytes follow it. */
const table: Int32Array = makeTable();

export function crc32c(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const stepsEnd = bytes.length - (bytes.length % 8);
  let sum = -1;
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
  return ~sum >>> 0;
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
