/**
 * @module
 * How often a node is asked whether it is ready. It may wait for the other nodes for hours, and each question is a
 * connection of its own, over TLS with a handshake.
 */

const pauseMsMin = 10;
const pauseMsMax = 200;
/** Of the time so far: nobody hears of a ready node later than that. */
const part = 0.1;

/** The pause before the next question. */
export function pollPauseMs(waitedMs: number): number {
  return Math.min(Math.max(pauseMsMin, waitedMs * part), pauseMsMax);
}
