/**
 * @module
 * What makes a write of this client the same write again: its number in a session that the cluster keeps for this client
 * (docs/http.md, "Write sessions"), or an idempotency key of its own.
 *
 * A session costs the cluster the same, however many writes it has. It is opened beside the first writes, which have keys
 * meanwhile. So no write waits for it, and a program that writes little has none. Older clusters have no sessions.
 */

import { freshKey, type Repetition } from "./call.ts";

/** As many as a session's window has on the cluster. */
export const sessionNumbersMax = 4096;
/** Writes under a key before a session is worth its place. */
const keyedWritesMin = 8;
/** How long after an attempt that failed the next session is asked for. */
const openAgainMs = 2_000;
/** The same after one of which nothing is heard: some platforms drop what goes on in the background. */
const openingMsMax = 60_000;

export class WriteSession {
  readonly #id: string;
  #last = 0;
  /** In order. */
  readonly #awaited = new Set<number>();
  #isOver = false;

  constructor(id: string) {
    this.#id = id;
  }

  /** Whether it can number another write. A single one that is awaited for long fills it. */
  get isOpen(): boolean {
    return !this.#isOver && this.#last + 1 - this.#lowest(this.#last + 1) < sessionNumbersMax;
  }

  /** Numbers a write, until `settle`. */
  take(): number {
    this.#last += 1;
    this.#awaited.add(this.#last);
    return this.#last;
  }

  /** No answer to it is awaited any more. If it is still under way, the cluster refuses it after the next write. */
  settle(number: number): void {
    this.#awaited.delete(number);
  }

  /** The cluster does not know it any more. */
  end(): void {
    this.#isOver = true;
  }

  /** The header field that goes with the write. */
  placeOf(number: number): string {
    return `${this.#id}; number=${number}; awaited=${this.#lowest(number)}`;
  }

  #lowest(otherwise: number): number {
    for (const number of this.#awaited) return number;
    return otherwise;
  }
}

export class WriteNames {
  readonly #openSession: () => Promise<string>;
  #session: WriteSession | undefined;
  #keyedWrites = 0;
  #openFromMs = 0;

  /** `openSession` asks the cluster for one, and gives its id. */
  constructor(openSession: () => Promise<string>) {
    this.#openSession = openSession;
  }

  /** Names a write that is sent now, until `settle`. */
  take(): Repetition {
    const session = this.#session;
    if (session?.isOpen === true) return { kind: "numbered", session, number: session.take() };
    this.#keyedWrites += 1;
    if (this.#keyedWrites >= keyedWritesMin) void this.#open();
    return freshKey();
  }

  settle(repetition: Repetition): void {
    if (repetition.kind === "numbered") repetition.session.settle(repetition.number);
  }

  async #open(): Promise<void> {
    if (performance.now() < this.#openFromMs) return;
    this.#openFromMs = performance.now() + openingMsMax;
    try {
      this.#session = new WriteSession(await this.#openSession());
      this.#openFromMs = 0;
    } catch {
      // No node answers, or this cluster has none yet: writes go on with keys.
      this.#openFromMs = performance.now() + openAgainMs;
    }
  }
}
