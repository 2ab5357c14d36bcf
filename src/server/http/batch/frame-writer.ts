/**
 * @module
 * Writes the responses of a batch. A large one is written at the client's pace, so that small ones overtake it.
 */

import { encodeFrames, type Frame } from "../../../base/batch/frames.ts";
import type { Exchange } from "../exchange/exchange.ts";

export class FrameWriter {
  readonly #batch: Exchange;
  /** The requests that have no response yet. */
  #awaited: number;
  /** They need no backpressure: their number and size are limited. */
  readonly #small: Frame[] = [];
  readonly #parts: Frame[] = [];
  #isScheduled = false;
  #awaitsDrain = false;

  constructor(batch: Exchange, requests: number) {
    this.#batch = batch;
    this.#awaited = requests;
  }

  /** Takes a response of one frame. */
  send(frame: Frame): void {
    this.#small.push(frame);
    this.#onResponse();
  }

  /** Takes all frames of one response. */
  sendParts(parts: readonly Frame[]): void {
    this.#parts.push(...parts);
    this.#onResponse();
  }

  /** The responses of one step share a write. */
  #onResponse(): void {
    this.#awaited -= 1;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    const { response } = this.#batch;
    if (this.#small.length > 0) response.write(encodeFrames(this.#small.splice(0)));
    while (this.#parts.length > 0 && !this.#awaitsDrain) {
      this.#awaitsDrain = !response.write(encodeFrames(this.#parts.splice(0, 1)));
      if (this.#awaitsDrain) response.once("drain", () => this.#onDrain());
    }
    if (this.#awaited === 0 && !this.#awaitsDrain) this.#batch.finish();
  }

  #onDrain(): void {
    this.#awaitsDrain = false;
    if (!this.#isScheduled) this.#flush();
  }
}
