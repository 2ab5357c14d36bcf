/**
 * @module
 * Counters whose window starts with their first write. A counter's `expires` records the end of its window, so counting
 * is an increment, which never conflicts. docs/reference/formats.md describes the layout.
 */

import type { Clock } from "../../base/async/clock.ts";
import { textOf } from "../../base/bytes.ts";
import { formatValue } from "../../base/errors/format-value.ts";
import type { Condition } from "../../client/api/put.ts";
import { type CallOptions, isNotApplied } from "../../client/call/call.ts";
import { clockOf } from "../../client/internals.ts";
import type { StoreClient } from "../../client/store-client.ts";
import { badRequest } from "../../client/support/call-error.ts";
import { Combiner } from "../combiner.ts";
import { graceMs } from "./windows.ts";

export interface Counter {
  readonly count: number;
  /** The end of the window, in milliseconds since 1970. Infinite if the window's length is. */
  readonly end: number;
}

/** RFC 3339 has no later year. */
const timeMax = Date.UTC(9999, 0);

export class WindowCounters {
  readonly #client: StoreClient;
  readonly #options: CallOptions;
  readonly #clock: Clock;
  readonly #additions: Combiner<Counter>;

  constructor(client: StoreClient, options: CallOptions) {
    this.#client = client;
    this.#options = options;
    this.#clock = clockOf(client);
    this.#additions = new Combiner(this.#clock);
  }

  /** Null if the key has no open window. */
  async get(key: string): Promise<Counter | null> {
    const found = await this.#read(key);
    return found !== undefined && found.end > this.#clock.now() ? found : null;
  }

  /** Starts a new window. */
  async set(key: string, count: number, windowMs: number, condition?: Condition): Promise<Counter> {
    const end = this.#clock.now() + windowMs;
    await this.#client.put(key, String(count), { ...this.#options, expires: expiryOf(end), condition });
    return { count, end };
  }

  /** Resolves with whether the key had an open window. */
  async delete(key: string): Promise<boolean> {
    const wasOpen = (await this.get(key)) !== null;
    return (await this.#client.delete(key, this.#options)).deleted > 0 && wasOpen;
  }

  /** Equal concurrent calls share a write, and get the counts that they would have got one after the other. */
  async add(key: string, by: number, windowMs: number): Promise<Counter> {
    const { result, later } = await this.#additions.join(`${by} ${windowMs} ${key}`, (callers) =>
      this.#add(key, by * callers, windowMs),
    );
    return { count: result.count - by * later, end: result.end };
  }

  async #add(key: string, by: number, windowMs: number): Promise<Counter> {
    // The time is read once, so the loser of a conflict joins the winner's window, however slow its requests are.
    const now = this.#clock.now();
    for (;;) {
      const found = await this.#read(key);
      try {
        if (found === undefined) return await this.set(key, by, windowMs, "absent");
        const condition = { modRevision: found.modRevision };
        if (found.end <= now) return await this.set(key, by, windowMs, condition);
        // A counter without an end gets one and keeps its count, as in `RateLimiterRedis`.
        if (!Number.isFinite(found.end) && Number.isFinite(windowMs))
          return await this.set(key, found.count + by, windowMs, condition);
      } catch (cause) {
        if (isNotApplied(cause) && cause.code === "PRECONDITION_FAILED") continue;
        throw cause;
      }
      // The expiry applies only if the counter was deleted after the read.
      const expires = expiryOf(this.#clock.now() + windowMs);
      const count = await this.#client.increment(key, by, { ...this.#options, expires });
      const mayBeNewWindow = count < found.count + by || found.end <= this.#clock.now();
      // The write has counted, so a failure of this read must not fail the call.
      const latest = mayBeNewWindow ? await this.#read(key).catch(() => undefined) : undefined;
      return { count, end: (latest && latest.count >= count ? latest : found).end }; // A lower count lacks this write.
    }
  }

  async #read(key: string): Promise<(Counter & { readonly modRevision: number }) | undefined> {
    const item = await this.#client.get(key, this.#options);
    if (item === undefined) return undefined;
    const count = Number(textOf(item.value));
    if (!Number.isInteger(count)) throw badRequest(`the value of ${formatValue(key)} is not a count`);
    return { count, end: windowEndFrom(item.expires), modRevision: item.modRevision };
  }
}

/** The end of the window that a key's `expires` records. */
export function windowEndFrom(expires: Date | undefined): number {
  return (expires?.getTime() ?? Number.POSITIVE_INFINITY) - graceMs;
}

export function expiryOf(end: number): Date | undefined {
  return Number.isFinite(end) ? new Date(Math.min(end + graceMs, timeMax)) : undefined;
}
