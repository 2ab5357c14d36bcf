/**
 * @module
 * The relay between this node and one peer, without I/O. Nothing is sent twice: a loss is only detected.
 *
 * A window limits the bytes that the peer's ingress has not acknowledged. So it also limits what a heartbeat can wait
 * behind, in the buffers of both kernels, and what piles up before a blocked thread.
 */

import { type Batch, type Position, type RelayFrame, sizeOf } from "./frame.ts";

/** The last batch may exceed it. */
export const windowBytes: number = 256 * 1024;
/** A longer queue is dropped. */
export const queueBytesMax: number = 8 * 1024 * 1024;
/** A peer sends a frame on every tick. */
const silentTicksMin = 3;

export class Flow {
  readonly #id: number;
  #queue: Batch[] = [];
  #queuedBytes = 0;
  #sent = 0;
  #acknowledged = 0;
  /** Flow 0 until the peer's first frame. */
  #received: Position = { flow: 0, offset: 0 };
  #reportedOffset = 0;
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

  enqueue(batch: Batch): void {
    if (this.isSilent) return this.skip();
    if (this.#queuedBytes + sizeOf(batch) > queueBytesMax) this.skip();
    this.#queue.push(batch);
    this.#queuedBytes += sizeOf(batch);
  }

  /** Drops the queue. The next frame shows the peer that it has missed something. */
  skip(): void {
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#sent += 1;
  }

  /** Returns whether batches before this frame may be lost. */
  receive({ start, received, batches }: RelayFrame): boolean {
    const before = this.#received;
    const isNew = start.flow !== before.flow;
    // The end of an earlier flow is unknown.
    const hasGap = start.offset !== before.offset || (isNew && before.flow !== 0);
    const offset = batches.reduce((sum, batch) => sum + sizeOf(batch), start.offset);
    this.#received = { flow: start.flow, offset };
    this.#silentTicks = 0;
    this.#isDue ||= isNew || hasGap || offset - this.#reportedOffset >= windowBytes / 4;
    if (received.flow === this.#id) this.#acknowledged = received.offset;
    return hasGap;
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
    for (const batch of this.#queue) {
      if (this.#sent - this.#acknowledged >= windowBytes) break;
      this.#sent += sizeOf(batch);
      count += 1;
    }
    if (count === 0 && !this.#isDue) return undefined;
    this.#queuedBytes -= this.#sent - start.offset;
    this.#isDue = false;
    this.#reportedOffset = this.#received.offset;
    return { start, received: this.#received, keys, batches: this.#queue.splice(0, count) };
  }
}
