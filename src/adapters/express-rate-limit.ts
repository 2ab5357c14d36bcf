/**
 * @module
 * The entry point of `balsa/express-rate-limit`: a store for express-rate-limit, with one counter per key and window.
 */

import type { ClientRateLimitInfo, Store } from "express-rate-limit";
import type { Duration } from "../base/json/duration.ts";
import { parseDurationOption } from "../client/check/value.ts";
import type { StoreClient } from "../client/store-client.ts";
import { type AdapterOptions, adapterPrefixOf } from "./prefix.ts";
import { BalsaRateLimitStore } from "./rate-limit/exact-store.ts";
import { BalsaSyncedRateLimitStore } from "./rate-limit/synced-store.ts";
import { checkTimeout } from "./rate-limit/timeout.ts";

/** A store of express-rate-limit with its optional methods. */
export interface RateLimitStore extends Store {
  init(options: { readonly windowMs: number }): void;
  get(key: string): Promise<ClientRateLimitInfo | undefined>;
  increment(key: string): Promise<ClientRateLimitInfo>;
  /** A failure is a warning, and leaves the request counted. */
  decrement(key: string): Promise<void>;
  resetKey(key: string): Promise<void>;
  resetAll(): Promise<void>;
}

export interface RateLimitOptions extends AdapterOptions {
  /**
   * Counts in the process, and exchanges counts at this interval: `"10ms"` or more. No request waits for the cluster,
   * and a limit can be exceeded by what other instances admit until their counts arrive. Default: exact counts.
   *
   * - A new instance learns a key's count with the next write of that key.
   * - Writes are bounded, so with many active keys, some counts arrive several intervals late.
   * - Memory is bounded. Beyond 32 768 keys in a window, the lowest counts become estimates, and some of their hits
   *   count only in this instance. Among hundreds of thousands of keys, a key may be limited a few requests early.
   * - In an outage, each instance limits alone, warns, and sends its hits afterwards. No hit counts twice. Unsent hits
   *   are lost at exit. A write in flight delays the exit by up to `timeoutMs`, which is 3 s by default for these
   *   writes.
   */
  readonly syncEvery?: Duration | undefined;
  /**
   * The time limit of each call to the cluster: 1 to 60 000. Default: the client's `timeoutMs`, and 3 000 for the
   * writes of `syncEvery`.
   */
  readonly timeoutMs?: number | undefined;
}

const syncMsMin = 10;

/**
 * Returns a store for one limiter of express-rate-limit. It counts in fixed windows that are aligned to the clock, and
 * exactly unless `syncEvery` is given. Below the default prefix `rate-limits/`, limiters count separately if their
 * `limit` or `windowMs` differs. Limiters that are given the same prefix and `windowMs` share their counts.
 *
 * A key of any type is converted to text, even `undefined`. A function as `limit` is identified by its source text. A
 * failed `decrement` only warns. A failed `resetKey` warns and rejects.
 *
 * @example
 * app.use("/login", rateLimit({ windowMs: 60_000, limit: 5, store: rateLimitStore(client, { prefix: "logins/" }) }));
 * app.use(rateLimit({ windowMs: 60_000, limit: 600, store: rateLimitStore(client, { syncEvery: "100ms" }) }));
 */
export function rateLimitStore(client: StoreClient, options?: RateLimitOptions): RateLimitStore {
  const prefix = adapterPrefixOf(client, options, {
    adapter: "rateLimitStore",
    prefix: "rate-limits/",
    others: ["syncEvery", "timeoutMs"],
  });
  const timeoutMs = checkTimeout(options?.timeoutMs);
  const windows = { prefix, separatesLimits: options?.prefix === undefined };
  if (options?.syncEvery === undefined) return new BalsaRateLimitStore(client, windows, { timeoutMs });
  const intervalMs = parseDurationOption("rateLimitStore: syncEvery", options.syncEvery, syncMsMin);
  return new BalsaSyncedRateLimitStore(client, windows, { intervalMs, timeoutMs });
}
