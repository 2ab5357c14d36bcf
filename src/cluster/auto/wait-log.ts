/**
 * @module
 * Logs what an instance waits for, without a line for every state that it passes through.
 */

/** A new text is logged once it has lasted this long. */
const lastingMs = 500;
/** The current text is logged at least this often, even if it keeps changing. */
const repeatMs = 10_000;

export class WaitLog {
  readonly #log: (text: string) => void;
  #text: string | null = null;
  #isLogged = false;
  #changedAtMs = 0;
  #loggedAtMs = 0;

  constructor(log: (text: string) => void) {
    this.#log = log;
  }

  /** Call it regularly, with null when there is nothing to wait for. */
  update(text: string | null, nowMs: number = performance.now()): void {
    if (this.#text === null) this.#loggedAtMs = nowMs;
    if (text !== this.#text) {
      this.#text = text;
      this.#isLogged = false;
      this.#changedAtMs = nowMs;
    }
    const isDue = (!this.#isLogged && nowMs - this.#changedAtMs >= lastingMs) || nowMs - this.#loggedAtMs >= repeatMs;
    if (text === null || !isDue) return;
    this.#isLogged = true;
    this.#loggedAtMs = nowMs;
    this.#log(text);
  }
}
