/**
 * @module
 * Request ids, which let the cluster recognize a retried write: a number in this client's write session
 * (docs/reference/http.md, "Write sessions"), or a generated idempotency key.
 *
 * A session's cost to the cluster does not depend on its number of writes. It is opened in the background while the
 * first writes use keys. So no write waits for it, and a program that rarely writes has none.
 */

import { type Clock, systemClock } from "../../base/async/clock.ts";

/** The size of a session's window in the cluster. */
export const sessionNumbersMax = 4096;
/** The number of writes with a key after which a session is worth opening. */
const keyedWritesMin = 8;
/** The delay before opening a session is retried after a failure. */
const openRetryMs = 2_000;
/** The delay before a retry if the attempt never settles: some platforms drop background work. */
const openingMsMax = 60_000;

/**
 * Why a call is safe to retry:
 * - `read`: it changes nothing.
 * - `idempotent`: repeating it has no further effect.
 * - `keyed`: the cluster recognizes its idempotency key. `isGenerated`: this client generated the key, so only it
 *   relies on it.
 * - `numbered`: the cluster recognizes its number in this client's write session.
 * - `once`: it is retried only if it certainly was not applied.
 */
export type RetryPolicy =
  | { readonly kind: "read" | "idempotent" | "once" }
  | { readonly kind: "keyed"; readonly key: string; readonly isGenerated: boolean }
  | { readonly kind: "numbered"; readonly session: NumberedWrites; readonly number: number };

const keyCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

const keyLength = 16;
/** Random bytes for many keys: fetching them is the most expensive part of generating a key. */
const randomBytes = new Uint8Array(256 * keyLength);
let randomBytesUsed = randomBytes.length;

/**
 * Generates an idempotency key of 96 random bits: short, since the cluster stores it for 10 minutes, yet
 * collision-free.
 */
export function withGeneratedKey(): RetryPolicy {
  if (randomBytesUsed === randomBytes.length) {
    crypto.getRandomValues(randomBytes);
    randomBytesUsed = 0;
  }
  let key = "";
  for (const end = randomBytesUsed + keyLength; randomBytesUsed < end; randomBytesUsed++)
    key += keyCharacters.charAt((randomBytes[randomBytesUsed] ?? 0) % 64);
  return { kind: "keyed", key, isGenerated: true };
}

export class NumberedWrites {
  readonly #id: string;
  #last = 0;
  /** The numbers of the writes in flight, ascending. */
  readonly #awaited = new Set<number>();
  #isEnded = false;

  constructor(id: string) {
    this.#id = id;
  }

  /** Whether it can number another write. One write that stays in flight for long fills the window. */
  get isOpen(): boolean {
    return !this.#isEnded && this.#last + 1 - this.#lowest(this.#last + 1) < sessionNumbersMax;
  }

  /** Assigns the next number, which is awaited until `settle`. */
  assign(): number {
    this.#last += 1;
    this.#awaited.add(this.#last);
    return this.#last;
  }

  /** Stops awaiting this write. If it is still in flight, the cluster rejects it after the next write. */
  settle(number: number): void {
    this.#awaited.delete(number);
  }

  /** Ends the session, because the cluster no longer knows it. */
  end(): void {
    this.#isEnded = true;
  }

  /** The value of the `Balsa-Session` header for this write. */
  headerOf(number: number): string {
    return `${this.#id}; number=${number}; awaited=${this.#lowest(number)}`;
  }

  #lowest(fallback: number): number {
    for (const number of this.#awaited) return number;
    return fallback;
  }
}

export class RequestIds {
  readonly #openSession: () => Promise<string>;
  readonly #clock: Clock;
  #session: NumberedWrites | undefined;
  #keyedWrites = 0;
  #openFromMs = 0;

  /** `openSession` opens a session in the cluster and returns its id. */
  constructor(openSession: () => Promise<string>, clock: Clock = systemClock) {
    this.#clock = clock;
    this.#openSession = openSession;
  }

  /** Assigns a request id to a write that is about to be sent. Call `settle` afterwards. */
  assign(): RetryPolicy {
    const session = this.#session;
    if (session?.isOpen === true) return { kind: "numbered", session, number: session.assign() };
    this.#keyedWrites += 1;
    if (this.#keyedWrites >= keyedWritesMin) void this.#open();
    return withGeneratedKey();
  }

  settle(retryPolicy: RetryPolicy): void {
    if (retryPolicy.kind === "numbered") retryPolicy.session.settle(retryPolicy.number);
  }

  async #open(): Promise<void> {
    if (this.#clock.monotonic() < this.#openFromMs) return;
    this.#openFromMs = this.#clock.monotonic() + openingMsMax;
    try {
      this.#session = new NumberedWrites(await this.#openSession());
      this.#openFromMs = 0;
    } catch {
      // No node responds, or a proxy blocks the route: writes continue with keys.
      this.#openFromMs = this.#clock.monotonic() + openRetryMs;
    }
  }
}
