/**
 * @module
 * Runs two reads for the same count in turns, a step at a time. That costs about twice as much as the cheaper one,
 * without an estimate of either.
 */

/** Awaited between the steps of a read. It throws to end the read. */
export type Pause = () => Promise<void>;

export interface Race {
  readonly direct: (pause: Pause) => Promise<number>;
  /** Resolves to undefined if it gives up. */
  readonly shortcut: (pause: Pause) => Promise<number | undefined>;
  /** The steps of `shortcut` before `direct` starts. */
  readonly leadSteps: number;
  readonly pause: Pause;
}

/** Settles with the first result or error, once both reads have ended. So the caller may then close their view. */
export async function raceInTurns({ direct, shortcut, leadSteps, pause }: Race): Promise<number> {
  const [directRead, shortcutRead] = [new PausedRead(direct), new PausedRead(shortcut)];
  try {
    for (let turn = -leadSteps, hasShortcut = true; ; turn++) {
      const isShortcut = hasShortcut && (turn < 0 || turn % 2 === 1);
      const end = await (isShortcut ? shortcutRead : directRead).step();
      if (end?.result !== undefined) return end.result;
      if (end !== undefined) hasShortcut = false;
      await pause();
    }
  } finally {
    await directRead.cancel();
    await shortcutRead.cancel();
  }
}

interface Resolvers<T> {
  resolve(value: T): void;
  reject(cause: unknown): void;
}

/** A read that runs only during `step`. */
class PausedRead<T> {
  readonly #read: (pause: Pause) => Promise<T>;
  #ended: Promise<void> | undefined;
  #step: Resolvers<{ result: T } | undefined> | undefined;
  #pause: Resolvers<void> | undefined;

  constructor(read: (pause: Pause) => Promise<T>) {
    this.#read = read;
  }

  /** Resolves to undefined at the read's next pause. Must not be called after its end. */
  step(): Promise<{ result: T } | undefined> {
    return new Promise((resolve, reject) => {
      this.#step = { resolve, reject };
      this.#pause?.resolve();
      this.#ended ??= this.#read(() => this.#waitForStep()).then(
        (result) => this.#step?.resolve({ result }),
        (cause) => this.#step?.reject(cause),
      );
    });
  }

  async cancel(): Promise<void> {
    this.#pause?.reject(new Error("the read is no longer needed"));
    await this.#ended;
  }

  #waitForStep(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#pause = { resolve, reject };
      this.#step?.resolve(undefined);
    });
  }
}
