/**
 * @module
 * Keeps a thread from being terminated within a call that has to finish.
 *
 * The thread holds its latch for such a call. Whoever terminates the thread closes the latch first, and waits until it is
 * not held. A thread that comes to a closed latch stands still there until it is terminated.
 */

const held = 1;
const closed = 2;

export class TerminationLatch {
  readonly memory: SharedArrayBuffer;
  readonly #cell: Int32Array;

  /** Both threads make one on the same `memory`. */
  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)) {
    this.memory = memory;
    this.#cell = new Int32Array(memory);
  }

  /** `call` is short, synchronous, and does not hold the latch again. */
  hold<Result>(call: () => Result): Result {
    while (Atomics.compareExchange(this.#cell, 0, 0, held) !== 0) Atomics.wait(this.#cell, 0, closed);
    try {
      return call();
    } finally {
      Atomics.and(this.#cell, 0, ~held);
      Atomics.notify(this.#cell, 0);
    }
  }

  /** For good. True when the thread may be terminated. While it is not, this blocks for at most `waitMsMax`. */
  close(waitMsMax = 0): boolean {
    Atomics.or(this.#cell, 0, closed);
    Atomics.wait(this.#cell, 0, closed | held, waitMsMax);
    return Atomics.load(this.#cell, 0) === closed;
  }
}

/** None on a thread that nobody terminates. */
let ownLatch: TerminationLatch | null = null;

/** Called once, as a thread begins. */
export function adoptLatch(latch: TerminationLatch): void {
  ownLatch = latch;
}

/** As `hold`, with the latch of this thread. */
export function uninterrupted<Result>(call: () => Result): Result {
  return ownLatch === null ? call() : ownLatch.hold(call);
}
