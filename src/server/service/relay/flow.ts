/**
 * @module
 * The relay between this node and one peer, without I/O. Nothing is sent twice: a loss is only detected.
 *
 * A window limits the bytes that the peer's ingress has not acknowledged. So it also limits what a heartbeat can wait
 * behind, in the buffers of both kernels, and what piles up before a blocked thread.
 */

import {
  measurePiece,
  type Piece,
  type RelayBatch,
  type RelayFrame,
  type RelayPosition,
  splitIntoPieces,
} from "./frame.ts";
import { GapTimer } from "./gap-timer.ts";

/** The last piece may exceed it. */
export const windowBytes: number = 256 * 1024;
/** A longer queue is dropped. */
export const queueBytesMax: number = 8 * 1024 * 1024;
/** A peer sends a frame on every tick. */
const silentTicksMin = 3;

export interface Received {
  /** Whether subscribers get a gap before the batches. */
  readonly hasGap: boolean;
  readonly batches: readonly RelayBatch[];
}

export class Flow {
  readonly gaps: GapTimer = new GapTimer();
  readonly #id: number;
  #queue: Piece[] = [];
  #queuedBytes = 0;
  #sent = 0;
  #acknowledged = 0;
  /** Flow 0 until the peer's first frame. */
  #received: RelayPosition = { flow: 0, offset: 0 };
  #reportedOffset = 0;
  /** The values of a batch whose last piece has not arrived. */
  #parts: Uint8Array[] = [];
  /** Whether a frame is due even without batches. */
  #isDue = true;
  #silentTicks = 0;

  /** `id` is random and positive. */
  constructor(id: number) {
    this.#id = id;
  }

  /** Whether the peer's messages may be getting lost. */
  get isSilent(): boolean {
    return this.#silentTicks >= silentTicksMin;
  }

  get isBackedUp(): boolean {
    return this.#queuedBytes > queueBytesMax / 8;
  }

  enqueue(batch: RelayBatch): void {
    if (this.isSilent) return this.skip();
    if (this.#queuedBytes + batch.values.length > queueBytesMax) this.skip();
    for (const piece of splitIntoPieces(batch)) {
      this.#queue.push(piece);
      this.#queuedBytes += measurePiece(piece);
    }
  }

  /** Drops the queue. The next frame shows the peer that it has missed something. */
  skip(): void {
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#sent += 1;
  }

  receive({ start, received, pieces }: RelayFrame): Received {
    const before = this.#received;
    const isNew = start.flow !== before.flow;
    // The end of an earlier flow is unknown. A peer that has always been silent may have had one too.
    const hasLoss = start.offset !== before.offset || (isNew && (before.flow !== 0 || this.gaps.isSuspected));
    const hasGap = this.gaps.onFrame({ hasLoss, isUrgent: isNew || pieces.length > 0 });
    const offset = pieces.reduce((sum, piece) => sum + measurePiece(piece), start.offset);
    this.#received = { flow: start.flow, offset };
    this.#silentTicks = 0;
    this.#isDue ||= isNew || hasLoss || offset - this.#reportedOffset >= windowBytes / 4;
    if (received.flow === this.#id) this.#acknowledged = received.offset;
    if (hasLoss) this.#parts = [];
    return { hasGap, batches: this.#join(pieces) };
  }

  /** Call once a second. The empty frame that follows reveals the loss of the last batches. */
  tick(): void {
    this.#isDue = true;
    this.#silentTicks += 1;
    if (this.isSilent && this.#queue.length > 0) this.skip();
  }

  /** The next frame to send, if there is one. */
  take(keys: Uint8Array): RelayFrame | undefined {
    const start = { flow: this.#id, offset: this.#sent };
    let count = 0;
    for (const piece of this.#queue) {
      if (this.#sent - this.#acknowledged >= windowBytes) break;
      this.#sent += measurePiece(piece);
      count += 1;
    }
    if (count === 0 && !this.#isDue) return undefined;
    this.#queuedBytes -= this.#sent - start.offset;
    this.#isDue = false;
    this.#reportedOffset = this.#received.offset;
    return { start, received: this.#received, keys, pieces: this.#queue.splice(0, count) };
  }

  /** Returns the batches that the pieces complete. */
  #join(pieces: readonly Piece[]): readonly RelayBatch[] {
    const batches: RelayBatch[] = [];
    for (const piece of pieces) {
      // The start of this batch was lost.
      if (piece.before > 0 && this.#parts.length === 0) continue;
      if (piece.before > 0 || piece.rest > 0) this.#parts.push(piece.values);
      if (piece.rest > 0) continue;
      batches.push(piece.before === 0 ? piece : { ...piece, values: Buffer.concat(this.#parts.splice(0)) });
    }
    return batches;
  }
}
