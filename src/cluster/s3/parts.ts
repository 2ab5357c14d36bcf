/**
 * @module
 * Cuts a stream of unknown length into the parts of a multipart upload. S3 allows 10 000 parts of 5 MiB to 5 GiB.
 * Only the last part may be smaller.
 */

export const partsMax = 10_000;

export interface Part {
  /** Counts from 1. */
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/**
 * The size of a part: 8 MiB for the first 5 000, because some services accept only parts of equal size. Then it doubles
 * every 1 000 parts, so that a file can have 523 GiB.
 */
export function partBytes(number: number): number {
  return 8 * 2 ** 20 * 2 ** Math.max(0, Math.ceil(number / 1000) - 5);
}

/** Yields at least one part, which is empty for an empty source. Copies each chunk before it reads the next. */
export async function* partsOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Part, void> {
  let number = 1;
  let bytes = Buffer.allocUnsafe(partBytes(number));
  let filled = 0;
  for await (const chunk of chunks) {
    for (let copied = 0; copied < chunk.length; ) {
      if (filled === bytes.length) {
        yield { number, bytes, isLast: false };
        bytes = Buffer.allocUnsafe(partBytes(++number));
        filled = 0;
      }
      const piece = chunk.subarray(copied, copied + bytes.length - filled);
      bytes.set(piece, filled);
      filled += piece.length;
      copied += piece.length;
    }
  }
  yield { number, bytes: bytes.subarray(0, filled), isLast: true };
}
