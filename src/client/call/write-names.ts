/**
 * @module
 * What makes a write of this client the same write again: its number in a session that the cluster keeps for this client
 * (docs/http.md, "Write sessions"), or an idempotency key of its own.
 *
 * A session costs the cluster the same, however many writes it has. It is opened beside the first writes, which have keys
 * meanwhile. So no write waits for it, and a program that writes little has none. Older clusters have no sessions.
 */

/** As many as a session's window has on the cluster. */
export const sessionNumbersMax = 4096;
/** Writes under a key before a session is worth its place. */
const keyedWritesMin = 8;
/** How long after an attempt that failed the next session is asked for. */
const openAgainMs = 2_000;
/** The same after one of which nothing is heard: some platforms drop what goes on in the background. */
const openingMsMax = 60_000;

/**
 * Why a call may be sent again:
 * - `read`: it changes nothing.
 * - `idempotent`: a second time changes nothing more.
 * - `keyed`: the cluster knows it by its idempotency key. With `own`, the client made the key up, and nobody else relies
 *   on it.
 * - `numbered`: the cluster knows it by its number in a session of this client.
 * - `once`: it may not, unless it certainly was not applied.
 */
export type Repetition =
  | { readonly kind: "read" | "idempotent" | "once" }
  | { readonly kind: "keyed"; readonly key: string; readonly own: boolean }
  | { readonly kind: "numbered"; readonly session: WriteSession; readonly number: number };

const keyCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

const keyLength = 16;
/** Random bytes for many keys: asking for them costs more than all else of a key. */
const randomBytes = new Uint8Array(256 * keyLength);
let randomBytesUsed = randomBytes.length;

/** 96 random bits: short, since the cluster keeps each for 10 minutes, and long enough never to meet another. */
export function freshKey(): Repetition {
  if (randomBytesUsed === randomBytes.length) {
    crypto.getRandomValues(randomBytes);
    randomBytesUsed = 0;
  }
  let key = "";
  for (const end = randomBytesUsed + keyLength; randomBytesUsed < end; randomBytesUsed++)
    key += keyCharacters.charAt((randomBytes[randomBytesUsed] ?? 0) % 64);
  return { kind: "keyed", key, own: true };
}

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
