/**
 * @module
 * While a large batch is written, the board says that the store works: a write says nothing itself before it is done. It
 * does so for a time that the batch's size bounds, so a disk that hangs is still noticed.
 */

import type { Board } from "../../actor/board.ts";

const signMs = 1000;
/** A slow disk writes that many in the time of a sign. */
const rowsPerSign = 16_384;

/** Gives what ends the signs. */
export function showWriting(board: Board, rows: number): () => void {
  let left = Math.floor(rows / rowsPerSign);
  if (left === 0) return () => undefined;
  const timer = setInterval(() => {
    board.add("applySteps", 1);
    left -= 1;
    if (left === 0) clearInterval(timer);
  }, signMs);
  return () => clearInterval(timer);
}
