/**
 * @module
 * The entry point of `balsa/fastify`: stores for `@fastify/rate-limit` and `@fastify/session`. An app may have only one
 * of these packages, so the types import neither.
 */

import type { ClientRateLimitInfo } from "express-rate-limit";
import { LRUCache } from "lru-cache";
import { formatValue } from "../base/errors/format-value.ts";
import { clockOf } from "../client/internals.ts";
import type { StoreClient } from "../client/store-client.ts";
import { badRequest } from "../client/support/call-error.ts";
import { type AdapterOptions, adapterPrefixOf } from "./prefix.ts";
import { BalsaRateLimitStore } from "./rate-limit/exact-store.ts";
import { labelOf } from "./rate-limit/limit-label.ts";
import { Registration } from "./rate-limit/registration.ts";
import { checkTimeout } from "./rate-limit/timeout.ts";
import { VariableWindowStore } from "./rate-limit/variable-store.ts";
import { WindowFunction } from "./rate-limit/window-function.ts";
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
 * `@fastify/session` saves the session in every request, unless `rolling` is false. A save that only moves the expiry
 * by less than a second is skipped, so a session may end a second early. In all else, the store works like that of
 * `balsa/express-session`.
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

/** Bounds the memory if the app creates limiters as it runs. The counts themselves are in the cluster. */
const windowLengthsMax = 100;

/**
 * Returns the store class for `@fastify/rate-limit`. It counts exactly, in fixed windows, and so rejects
 * `continueExceeding` and `exponentialBackoff`. Windows are aligned to the clock. If `timeWindow` is a function, a key's
 * first request starts its window instead. The default prefix is `rate-limits/`.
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
  const prefix = adapterPrefixOf(client, options, {
    adapter: "rateLimitStore",
    prefix: "rate-limits/",
    others: ["timeoutMs"],
  });
  const timeoutMs = checkTimeout(options?.timeoutMs);
  const aligned = new LRUCache<number, BalsaRateLimitStore>({
    max: windowLengthsMax,
    memoMethod(windowMs) {
      const store = new BalsaRateLimitStore(client, { prefix, separatesLimits: false }, { timeoutMs });
      store.init({ windowMs });
      return store;
    },
  });
  const stores = { client, aligned, variable: new VariableWindowStore(client, prefix, { timeoutMs }) };
  return class extends Limiter {
    constructor(settings: Settings) {
      super(stores, new Registration(client, prefix, settings), settings);
    }
  };
}

interface Stores {
  readonly client: StoreClient;
  /** By the length of the window. */
  readonly aligned: LRUCache<number, BalsaRateLimitStore>;
  readonly variable: VariableWindowStore;
}

/** What a call adds to a count. */
type Step = 1 | 0 | -1;

class Limiter implements RateLimitStore {
  readonly #stores: Stores;
  readonly #registration: Registration;
  readonly #scope: () => string;
  /** A fixed length is kept here, because before version 10, the plugin passes no window with a request. */
  readonly #window: number | WindowFunction;

  constructor(stores: Stores, registration: Registration, settings: Settings) {
    requireSupported(settings);
    this.#stores = stores;
    this.#registration = registration;
    const { timeWindow } = settings;
    const { name, isShared } = nameOf(settings);
    const id = JSON.stringify([registration.prefix, isShared ? "" : registration.limit, name]);
    this.#window =
      typeof timeWindow === "function" ? new WindowFunction(stores.client, id, timeWindow) : checkWindow(timeWindow);
    if (!isShared) this.#scope = registration.claim(name, settings);
    else if (typeof settings.max === "function" && !settings.groupId) this.#scope = registration.share(name, settings);
    else this.#scope = () => name;
  }

  incr(key: string, callback: CountCallback, timeWindow: number): void {
    void this.#respond(key, callback, timeWindow, 1);
  }

  read(key: string, callback: CountCallback, timeWindow: number): void {
    void this.#respond(key, callback, timeWindow, 0);
  }

  decr(key: string, callback: CountCallback, timeWindow: number): void {
    void this.#respond(key, callback, timeWindow, -1);
  }

  child(settings: Settings): RateLimitStore {
    return new Limiter(this.#stores, this.#registration, settings);
  }

  async #respond(key: unknown, callback: CountCallback, timeWindow: number, step: Step): Promise<void> {
    let counted: ClientRateLimitInfo | undefined;
    try {
      counted = await this.#count(`${this.#scope()} ${String(key)}`, step, timeWindow);
    } catch (error) {
      return callback(error as Error);
    }
    const clock = clockOf(this.#stores.client);
    const ttl = Math.max(0, (counted?.resetTime?.getTime() ?? 0) + clock.offsetMs - clock.now());
    callback(null, { current: counted?.totalHits ?? 0, ttl });
  }

  async #count(key: string, step: Step, timeWindow: number): Promise<ClientRateLimitInfo | undefined> {
    if (this.#window instanceof WindowFunction) {
      const windowMs = checkWindow(timeWindow);
      return await this.#stores.variable.add(key, step, windowMs, this.#window.sharingOf(key, windowMs));
    }
    const store = this.#stores.aligned.memo(this.#window);
    if (step === 1) return await store.increment(key);
    if (step === -1) await store.refund(key);
    return await store.get(key);
  }
}

/**
 * Names a limiter alike in every instance, whatever the order in which the app creates its limiters. Groups, and the
 * limiters of `rateLimit` and `createRateLimit`, are shared between registrations.
 */
function nameOf({ groupId, routeInfo, max, timeWindow }: Settings): { name: string; isShared: boolean } {
  if (groupId) return { name: `group:${encodeURIComponent(groupId)}`, isShared: true };
  if (routeInfo === undefined) return { name: "global", isShared: false };
  if (routeInfo.url !== undefined)
    return { name: `${String(routeInfo.method)}:${routeInfo.url.replaceAll(" ", "%20")}`, isShared: false };
  const name = typeof max === "number" ? `limiter:${max}` : "limiter";
  return { name: typeof timeWindow === "function" ? `${name}:${labelOf(timeWindow)}` : name, isShared: true };
}

function requireSupported(settings: Settings): void {
  for (const option of ["continueExceeding", "exponentialBackoff"] as const)
    if (settings[option]) throw badRequest(`rateLimitStore: windows are fixed, so remove ${option}, or use ban`);
}

function checkWindow(value: unknown): number {
  if (typeof value === "number" && Number.isFinite(value) && value >= 1) return value;
  throw badRequest(`rateLimitStore: timeWindow is ${formatValue(value)}, and has to be 1 ms or more`);
}
