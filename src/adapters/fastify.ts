/**
 * @module
 * The entry point of `balsa/fastify`: stores for `@fastify/rate-limit` and `@fastify/session`. An app may have only one
 * of these packages, so the types import neither.
 */

import type { ClientRateLimitInfo } from "express-rate-limit";
import { LRUCache } from "lru-cache";
import { clockOf } from "../client/internals.ts";
import type { StoreClient } from "../client/store-client.ts";
import { badRequest, formatValue } from "../client/support/call-error.ts";
import { type AdapterOptions, prefixOf } from "./prefix.ts";
import { BalsaRateLimitStore } from "./rate-limit/exact-store.ts";
import { checkTimeout } from "./rate-limit/timeout.ts";
import { Sessions } from "./sessions.ts";

/** A store of `@fastify/session`. */
export interface SessionStore {
  get<Session>(id: string, callback: (error: unknown, session?: Session | null) => void): void;
  set(id: string, session: object, callback: (error?: unknown) => void): void;
  /** Replaces a session only if it exists and has this generation. Otherwise the error has the code `ENOENT`. */
  compareAndSet(id: string, generation: string, session: object, callback: (error?: unknown) => void): void;
  destroy(id: string, callback: (error?: unknown) => void): void;
}

/**
 * Returns a store for `@fastify/session`. A session expires with its cookie, or after a day if that has no expiry. The
 * default prefix is `sessions/`.
 *
 * @example
 * await app.register(session, { store: sessionStore(client), secret });
 */
export function sessionStore(client: StoreClient, options?: AdapterOptions): SessionStore {
  return new Sessions(client, options) as SessionStore;
}

export interface RateLimitOptions extends AdapterOptions {
  /** The time limit of each call to the cluster: 1 to 60 000. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
}

/** `ttl` is the rest of the window, in milliseconds. */
type CountCallback = (error: Error | null, count?: { current: number; ttl: number }) => void;

/** A store of `@fastify/rate-limit` with its optional methods. */
export interface RateLimitStore {
  incr(key: string, callback: CountCallback, timeWindow: number): void;
  read(key: string, callback: CountCallback, timeWindow: number): void;
  decr(key: string, callback: CountCallback, timeWindow: number): void;
  child(settings: object): RateLimitStore;
}

/** What the plugin passes for itself, for a route, and for a limiter of `rateLimit` or `createRateLimit`. */
interface Settings {
  readonly timeWindow?: unknown;
  readonly max?: unknown;
  readonly continueExceeding?: unknown;
  readonly exponentialBackoff?: unknown;
  readonly groupId?: string;
  readonly routeInfo?: { readonly method?: string | readonly string[]; readonly url?: string };
}

/** Bounds the memory if `timeWindow` is a function. The counts themselves are in the cluster. */
const windowLengthsMax = 100;

/**
 * Returns the store class for `@fastify/rate-limit`. It counts exactly, in fixed windows that are aligned to the clock,
 * and so rejects `continueExceeding` and `exponentialBackoff`. The default prefix is `rate-limits/`.
 *
 * @example
 * await app.register(rateLimit, { store: rateLimitStore(client), max: 100, timeWindow: "1 minute" });
 */
export function rateLimitStore(
  client: StoreClient,
  options?: RateLimitOptions,
): new (
  settings: object,
) => RateLimitStore {
  const prefix = prefixOf(client, options, {
    adapter: "rateLimitStore",
    prefix: "rate-limits/",
    others: ["timeoutMs"],
  });
  const timeoutMs = checkTimeout(options?.timeoutMs);
  const counters = new LRUCache<number, BalsaRateLimitStore>({
    max: windowLengthsMax,
    memoMethod(windowMs) {
      const store = new BalsaRateLimitStore(client, prefix, { timeoutMs });
      store.init({ windowMs });
      return store;
    },
  });
  return class extends Limiter {
    constructor(settings: Settings) {
      super(client, counters, settings);
    }
  };
}

type Count = (store: BalsaRateLimitStore, key: string) => Promise<ClientRateLimitInfo | undefined>;

class Limiter implements RateLimitStore {
  readonly #client: StoreClient;
  readonly #counters: LRUCache<number, BalsaRateLimitStore>;
  readonly #scope: string;
  /** Undefined if each request has its own. Before version 10, the plugin passes no window with a request. */
  readonly #windowMs: number | undefined;

  constructor(client: StoreClient, counters: LRUCache<number, BalsaRateLimitStore>, settings: Settings) {
    requireSupported(settings);
    this.#client = client;
    this.#counters = counters;
    this.#scope = scopeOf(settings);
    this.#windowMs = typeof settings.timeWindow === "function" ? undefined : checkWindow(settings.timeWindow);
  }

  incr(key: string, callback: CountCallback, timeWindow: number): void {
    void this.#respond(key, callback, timeWindow, (store, scoped) => store.increment(scoped));
  }

  read(key: string, callback: CountCallback, timeWindow: number): void {
    void this.#respond(key, callback, timeWindow, (store, scoped) => store.get(scoped));
  }

  decr(key: string, callback: CountCallback, timeWindow: number): void {
    void this.#respond(key, callback, timeWindow, (store, scoped) =>
      store.refund(scoped).then(() => store.get(scoped)),
    );
  }

  child(settings: Settings): RateLimitStore {
    return new Limiter(this.#client, this.#counters, settings);
  }

  async #respond(key: unknown, callback: CountCallback, timeWindow: number, count: Count): Promise<void> {
    let counted: ClientRateLimitInfo | undefined;
    try {
      const store = this.#counters.memo(this.#windowMs ?? checkWindow(timeWindow));
      counted = await count(store, `${this.#scope} ${String(key)}`);
    } catch (error) {
      return callback(error as Error);
    }
    const ttl = Math.max(0, (counted?.resetTime?.getTime() ?? 0) - clockOf(this.#client).now());
    callback(null, { current: counted?.totalHits ?? 0, ttl });
  }
}

/** Names a limiter alike in every instance, whatever the order in which the app creates its limiters. */
function scopeOf({ groupId, routeInfo, max }: Settings): string {
  if (groupId) return `group:${encodeURIComponent(groupId)}`;
  if (routeInfo === undefined) return "global";
  if (routeInfo.url !== undefined) return `${String(routeInfo.method)}:${routeInfo.url.replaceAll(" ", "%20")}`;
  return typeof max === "number" ? `limiter:${max}` : "limiter";
}

function requireSupported(settings: Settings): void {
  for (const option of ["continueExceeding", "exponentialBackoff"] as const)
    if (settings[option]) throw badRequest(`rateLimitStore: windows are fixed, so remove ${option}, or use ban`);
}

function checkWindow(value: unknown): number {
  if (typeof value === "number" && Number.isFinite(value) && value >= 1) return value;
  throw badRequest(`rateLimitStore: timeWindow is ${formatValue(value)}, and has to be 1 ms or more`);
}
