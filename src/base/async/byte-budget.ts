/**
 * @module
 * A bound on the bytes that all requests of one kind keep in memory together.
 */

export class ByteBudget {
  readonly bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Returns false, and reserves nothing, if the bytes do not fit. */
  reserve(bytes: number): boolean {
    if (this.#bytes + bytes > this.bytesMax) return false;
    this.#bytes += bytes;
    return true;
  }

  /** Like `reserve`, for a holder that already has `heldBytes`. A single holder may exceed the bound. */
  grow(heldBytes: number, bytes: number): boolean {
    if (this.#bytes > heldBytes) return this.reserve(bytes);
    this.#bytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }
}
