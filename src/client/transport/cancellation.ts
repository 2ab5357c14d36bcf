/**
 * @module
 * How one request is ended before it is done: as an AbortSignal, at a small part of its price.
 */

export class Ending {
  #reason: Error | undefined;
  #onEnd: (() => void) | undefined;

  /** Why it was ended; undefined while it was not. */
  get reason(): Error | undefined {
    return this.#reason;
  }

  /** Only the first time counts. */
  end(reason: Error): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#onEnd?.();
  }

  /** There is one listener: whoever carries out the request. It is called at once when that is ended already. */
  onEnd(listener: () => void): void {
    this.#onEnd = listener;
    if (this.#reason !== undefined) listener();
  }
}
