/**
 * @module
 * The entry point of `balsa/rate-limiter-flexible`: a limiter that replaces that package's `RateLimiterRedis`.
 *
 * Relies on an internal: rate-limiter-flexible's abstract store, as the parent class of `RateLimiterRedis`. Tested in
 * `test/unit/adapters/rate-limiter-redis.test.ts`.
 */

import { RateLimiterRedis, RateLimiterRes, type RateLimiterStoreAbstract } from "rate-limiter-flexible";
import type { Clock } from "../base/async/clock.ts";
import { formatValue } from "../base/errors/format-value.ts";
import { numeric } from "../client/check/value.ts";
import { clockOf } from "../client/internals.ts";
import type { StoreClient } from "../client/store-client.ts";
import { badRequest } from "../client/support/call-error.ts";
import { type AdapterOptions, adapterPrefixOf } from "./prefix.ts";
import { withPrivateKeys } from "./private-keys.ts";
import { checkTimeout } from "./rate-limit/timeout.ts";
import { type Counter, WindowCounters } from "./rate-limit/window-counters.ts";
import { encodeCounterKey } from "./rate-limit/windows.ts";

type StoreOptions = ConstructorParameters<typeof RateLimiterStoreAbstract>[0];

export interface RateLimiterBalsaOptions extends StoreOptions, AdapterOptions {
  storeClient: StoreClient;
  /** The time limit of each call to the cluster: 1 to 60 000. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
}

const adapter = "RateLimiterBalsa";
/** The package declares this class, but does not export it. */
const AbstractStore = Object.getPrototypeOf(RateLimiterRedis) as typeof RateLimiterStoreAbstract;

/** The package's options that take a number. Its versions differ in those for blocks, and each has setters for its own. */
const numberNames = [
  ...["points", "duration", "blockDuration", "execEvenlyMinDelayMs", "blockOnConsumed"],
  ...["inMemoryBlockOnConsumed", "inMemoryBlockDuration", "inmemoryBlockOnConsumed", "inmemoryBlockDuration"],
].filter((name) => name in AbstractStore.prototype);

const optionNames = {
  others: ["storeClient", "timeoutMs", "keyPrefix", "execEvenly", "insuranceLimiter", ...numberNames],
  harmless: [
    ...["storeType", "rejectIfRedisNotReady", "customIncrTtlLuaScript"],
    ...["useRedisPackage", "useRedis3AndLowerPackage"],
  ],
  rejected: { keyprefix: "did you mean keyPrefix?" },
};

/**
 * A limiter of rate-limiter-flexible with exact counts. A window starts with a key's first call. Limiters with the same
 * `prefix` and `keyPrefix` share their counts. The default prefix is `rate-limiter/`.
 *
 * - It ignores the options for Redis, and rejects unknown ones.
 * - `consume` waits for a read and a write, which concurrent calls for a key share. Against floods, set
 *   `inMemoryBlockOnConsumed`. Calls that you do not await may apply in any order.
 * - In an outage, `insuranceLimiter` takes over once a call has failed. `timeoutMs` limits each call to the cluster, so
 *   set it to what a request can wait. A call that timed out may still count, but never twice.
 * - As with Redis, a duration is rounded down to whole seconds, but to at least one, and 0 means no end. If a key has
 *   no end, even after `block(key, 0)`, the next call that counts with a duration sets its end.
 *
 * @example
 * const logins = new RateLimiterBalsa({ storeClient: client, keyPrefix: "logins", points: 5, duration: 60 });
 * const { remainingPoints } = await logins.consume("ann");
 */
export class RateLimiterBalsa extends AbstractStore {
  readonly #prefix: string;
  readonly #clock: Clock;
  readonly #counters: WindowCounters;

  constructor(options: RateLimiterBalsaOptions) {
    const { storeClient, timeoutMs } = { ...options };
    const defaults = { adapter, prefix: "rate-limiter/", clientName: "storeClient", ...optionNames };
    const folder = adapterPrefixOf(storeClient, options, defaults);
    const numbers = numberNames.map((name) => [name, numeric<unknown>(Reflect.get(options, name))] as const);
    super({ ...options, ...Object.fromEntries(numbers) });
    this.#prefix = folder;
    this.#clock = clockOf(storeClient);
    this.#counters = new WindowCounters(storeClient, { timeoutMs: checkTimeout(timeoutMs, adapter) });
  }

  protected _upsert(key: unknown, points: number | string, durationMs: number, replaces = false): Promise<Counter> {
    return this.#run(key, (counter) => {
      const count = typeof points === "string" && /^[1-9]\d*$/.test(points) ? Number(points) : points;
      if (typeof count !== "number" || !Number.isSafeInteger(count))
        throw badRequest(`the number of points is ${formatValue(points)}, and has to be a safe integer`);
      const windowMs = this._getStoredMsDuration(durationMs) || Number.POSITIVE_INFINITY;
      return replaces ? this.#counters.set(counter, count, windowMs) : this.#counters.add(counter, count, windowMs);
    });
  }

  protected _get(key: unknown): Promise<Counter | null> {
    return this.#run(key, (counter) => this.#counters.get(counter));
  }

  protected _delete(key: unknown): Promise<boolean> {
    return this.#run(key, (counter) => this.#counters.delete(counter));
  }

  protected _getRateLimiterRes(_key: unknown, changedPoints: number, { count, end }: Counter): RateLimiterRes {
    const msBeforeNext = Number.isFinite(end) ? Math.max(0, end - this.#clock.now()) : -1;
    return new RateLimiterRes(Math.max(0, this.points - count), msBeforeNext, count, count === changedPoints);
  }

  /** Rounds down to whole seconds, but to at least one, as `RateLimiterRedis` does. 0 means no end. */
  protected _getStoredMsDuration(durationMs: number): number {
    return durationMs > 0 ? Math.max(1, Math.floor(durationMs / 1_000)) * 1_000 : 0;
  }

  #run<T>(key: unknown, work: (counter: string) => Promise<T>): Promise<T> {
    return withPrivateKeys(adapter, this.#prefix, () => work(this.#prefix + encodeCounterKey(key)));
  }
}
