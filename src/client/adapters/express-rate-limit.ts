/**
 * @module
 * The entry point of `balsa/express-rate-limit`: a store for express-rate-limit, with one counter per key and window.
 */

import type { ClientRateLimitInfo, Store } from "express-rate-limit";
import type { StoreClient } from "../store-client.ts";
import { badRequest, formatValue } from "../support/call-error.ts";
import { clockOf } from "../support/client-clock.ts";
import { clearFolder, segmentOf } from "./folder.ts";
import { type AdapterOptions, prefixOf } from "./prefix.ts";

/** A store of express-rate-limit with its optional methods. */
export interface RateLimitStore extends Store {
  init(options: { readonly windowMs: number }): void;
  get(key: string): Promise<ClientRateLimitInfo | undefined>;
  increment(key: string): Promise<ClientRateLimitInfo>;
  decrement(key: string): Promise<void>;
  resetKey(key: string): Promise<void>;
  resetAll(): Promise<void>;
}

/** The tolerated difference between the clocks of this process and the leader. */
const skewMs = 1_000;
/** How long a counter outlives its window, for requests in flight. */
const graceMs = 2 * skewMs;

/**
 * Returns a store for one limiter of express-rate-limit. It counts exactly, in fixed windows that are aligned to the
 * clock. Limiters with the same prefix and `windowMs` share their counts. The default prefix is `rate-limits/`.
 *
 * @example
 * app.use("/login", rateLimit({ windowMs: 60_000, limit: 5, store: rateLimitStore(client, { prefix: "logins/" }) }));
 */
export function rateLimitStore(client: StoreClient, options?: AdapterOptions): RateLimitStore {
  const prefix = prefixOf(client, options, { adapter: "rateLimitStore", prefix: "rate-limits/" });
  return new BalsaRateLimitStore(client, prefix);
}

class BalsaRateLimitStore implements RateLimitStore {
  readonly localKeys = false;
  readonly #client: StoreClient;
  readonly #prefix: string;
  /** The default of express-rate-limit, until it calls `init`. */
  #windowMs = 60_000;

  constructor(client: StoreClient, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  /** Where the counters are. The middleware reads it to detect a request that is counted twice. */
  get prefix(): string {
    return `${this.#prefix}${this.#windowMs}/`;
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs;
    this.#checkWindow();
  }

  async get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const { counter, end } = this.#windowOf(key);
    const count = await this.#client.getText(counter);
    return count === undefined ? undefined : { totalHits: Math.max(0, Number(count)), resetTime: new Date(end) };
  }

  async increment(key: string): Promise<ClientRateLimitInfo> {
    const counted = await this.#count(key);
    // After a long delay the counter may have expired and started again at 1. The request then counts in this window.
    const isLate = clockOf(this.#client).now() >= counted.resetTime.getTime() + graceMs - skewMs;
    return isLate ? await this.#count(key) : counted;
  }

  async decrement(key: string): Promise<void> {
    const { counter, expires } = this.#windowOf(key);
    if (Number((await this.#client.getText(counter)) ?? 0) <= 0) return;
    // A reset or another decrement may come between the read and the write.
    const count = await this.#client.increment(counter, -1, { expires });
    if (count < 0) await this.#client.increment(counter, 1, { expires });
  }

  async resetKey(key: string): Promise<void> {
    await this.#client.delete(this.#windowOf(key).counter);
  }

  resetAll(): Promise<void> {
    return clearFolder(this.#client, this.prefix);
  }

  async #count(key: string): Promise<{ readonly totalHits: number; readonly resetTime: Date }> {
    const { counter, end, expires } = this.#windowOf(key);
    const count = await this.#client.increment(counter, 1, { expires });
    return { totalHits: Math.max(1, count), resetTime: new Date(end) };
  }

  #windowOf(key: string): { readonly counter: string; readonly end: number; readonly expires: Date } {
    this.#checkWindow();
    const index = Math.floor(clockOf(this.#client).now() / this.#windowMs);
    const end = Math.ceil((index + 1) * this.#windowMs);
    // A `keyGenerator` in JavaScript may return a number, such as a user's id.
    const name = segmentOf(typeof key === "number" ? String(key) : key);
    return { counter: `${this.prefix}${end}:${name}`, end, expires: new Date(end + graceMs) };
  }

  /** Every call checks it, since the middleware only logs an error of `init`. */
  #checkWindow(): void {
    if (Number.isFinite(this.#windowMs) && this.#windowMs >= 1) return;
    throw badRequest(`rateLimitStore: windowMs is ${formatValue(this.#windowMs)}, and has to be a number from 1`);
  }
}
