/**
 * @module
 * Keeps a thread from being terminated inside a call that must finish.
 *
 * The thread holds its latch during such a call. The terminating thread first closes the latch, and waits until it is
 * released. A thread that reaches a closed latch blocks there until it is terminated.
 */

const held = 1;
const closed = 2;
/** The index of the word that `announceExit` sets. */
const exitWord = 1;

export class TerminationLatch {
  readonly memory: SharedArrayBuffer;
  readonly #cell: Int32Array;

  /** Both threads create a latch on the same `memory`. */
  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT)) {
    this.memory = memory;
    this.#cell = new Int32Array(memory);
  }

  /** `call` must be short and synchronous, and must not take the latch again. */
  hold<Result>(call: () => Result): Result {
    while (Atomics.compareExchange(this.#cell, 0, 0, held) !== 0) Atomics.wait(this.#cell, 0, closed);
    try {
      return call();
    } finally {
      Atomics.and(this.#cell, 0, ~held);
      Atomics.notify(this.#cell, 0);
    }
  }

  /**
   * Closes the latch permanently, and blocks for at most `waitMsMax` while it is held. Returns whether the thread may
   * be terminated.
   */
  close(waitMsMax = 0): boolean {
    Atomics.or(this.#cell, 0, closed);
    Atomics.wait(this.#cell, 0, closed | held, waitMsMax);
    return Atomics.load(this.#cell, 0) === closed;
  }

  /** The thread calls this when it exits by itself. */
  announceExit(): void {
    Atomics.store(this.#cell, exitWord, 1);
    Atomics.notify(this.#cell, exitWord);
  }

  /** Blocks until the thread has called `announceExit`, for at most `waitMsMax`. */
  awaitExit(waitMsMax: number): void {
    Atomics.wait(this.#cell, exitWord, 0, waitMsMax);
  }
}

/** Null on a thread that is never terminated. */
let ownLatch: TerminationLatch | null = null;

/** Call it once, when a thread starts. */
export function adoptLatch(latch: TerminationLatch): void {
  ownLatch = latch;
}

/** Runs `call` while holding this thread's latch, if it has one. */
export function uninterrupted<Result>(call: () => Result): Result {
  return ownLatch === null ? call() : ownLatch.hold(call);
}
