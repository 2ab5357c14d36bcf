/**
 * @module
 * Writes a large final response at its client's pace, which shows whether the client still reads.
 */

import type { Wire } from "./wire.ts";

/** How much is written before the previous bytes must have been sent. */
export const burstBytes: number = 256 * 1024;

const ignore = (): void => undefined;

/** Empties `pieces`, so that each is freed once it is sent. Ends the response after the last. */
export function writePieces(wire: Wire, pieces: Buffer[], onProgress: () => void): void {
  pieces.reverse();
  const writeBurst = (): void => {
    onProgress();
    for (let free = burstBytes; free > 0; ) {
      const piece = pieces.pop();
      if (piece === undefined || (pieces.length === 0 && piece.length <= free)) return wire.end(piece);
      if (piece.length > free) pieces.push(piece.subarray(free));
      const written = piece.subarray(0, free);
      free -= written.length;
      wire.write(written, free === 0 ? writeBurst : ignore);
    }
  };
  writeBurst();
}
