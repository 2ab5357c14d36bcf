/**
 * @module
 * One limit for a node's watches and subscriptions to channels. Each may hold a connection for hours, so the limit leaves
 * connections for other requests.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";

export class StreamSlots {
  readonly #max: number;
  readonly #streams = new Set<object>();
  readonly #findEviction: () => (() => void) | undefined;

  /** `findEviction` returns a function that releases the slot of an abandoned stream, if there is such a stream. */
  constructor(max: number, findEviction: () => (() => void) | undefined) {
    this.#max = max;
    this.#findEviction = findEviction;
  }

  /** Throws OVERLOADED if `acquire` would exceed the limit. */
  check(): void {
    if (this.#streams.size < this.#max || this.#findEviction() !== undefined) return;
    throw new BalsaError("OVERLOADED", `this node has ${this.#max} watches and subscriptions, which is its limit`);
  }

  acquire(stream: object): void {
    if (this.#streams.size >= this.#max) this.#findEviction()?.();
    this.#streams.add(stream);
  }

  release(stream: object): void {
    this.#streams.delete(stream);
  }
}
