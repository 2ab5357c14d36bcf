/**
 * @module
 * Keeps the counts of several registrations of `@fastify/rate-limit` apart. The plugin gives them no name, and their
 * order may differ between instances, so their limits identify them. A scope that only one limit uses keeps its plain
 * name, under which release 0.5 counts too.
 */

import { createHash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { StoreClient } from "../../client/store-client.ts";
import { warnOnce } from "../../client/support/warn.ts";

/** The newest registration that uses a scope, for each limit. */
type Users = Map<string, Registration>;

/** By prefix, window and scope. */
const usersByClient = new WeakMap<StoreClient, Map<string, Users>>();

/** The `timeWindow` function of each limiter's last request, by prefix and scope. */
const lastWindowsByClient = new WeakMap<StoreClient, LRUCache<string, object>>();
const lastWindowsMax = 100;

export interface Limit {
  readonly max?: unknown;
  readonly timeWindow?: unknown;
}

export class Registration {
  readonly #prefix: string;
  readonly #limit: string;
  readonly #users: Map<string, Users>;
  /** The `timeWindow` functions of the limiters that were created before the first request, by label. */
  readonly #windows = new Map<string, unknown[]>();
  readonly #lastWindows: LRUCache<string, object>;
  #hasRequests = false;

  constructor(client: StoreClient, prefix: string, { max, timeWindow }: Limit) {
    this.#prefix = prefix;
    this.#limit = `${labelOf(max)}:${labelOf(timeWindow)}`;
    this.#users = usersByClient.get(client) ?? new Map<string, Users>();
    usersByClient.set(client, this.#users);
    this.#lastWindows = lastWindowsByClient.get(client) ?? new LRUCache({ max: lastWindowsMax });
    lastWindowsByClient.set(client, this.#lastWindows);
  }

  /** Returns a function that names the scope for a request, because a later registration may use the scope too. */
  claim(scope: string, { timeWindow }: Limit): () => string {
    const id = JSON.stringify([this.#prefix, typeof timeWindow === "number" ? timeWindow : "variable", scope]);
    const users = this.#users.get(id) ?? new Map<string, Registration>();
    this.#users.set(id, users.set(this.#limit, this));
    return () => {
      this.#hasRequests = true;
      // Only a request proves that the earlier one still runs: tests and reloads build an app again.
      if (users.get(this.#limit) !== this) this.#warnOfSharing();
      return users.size === 1 ? scope : `${this.#limit}:${scope}`;
    };
  }

  /**
   * Names a limiter of `rateLimit` or `createRateLimit`. A fixed window is part of the key already. A function is told
   * from others by its source text, and closures of one text by their order. That order is alike in every instance only
   * while the app is set up, so the closures that requests create count as one.
   */
  nameLimiter({ max, timeWindow }: Limit): () => string {
    const name = typeof max === "number" ? `limiter:${max}` : "limiter";
    const scope =
      typeof timeWindow === "function" ? this.#nameClosure(`${name}:${labelOf(timeWindow)}`, timeWindow) : name;
    const id = JSON.stringify([this.#prefix, scope]);
    let isReused = false;
    return () => {
      this.#hasRequests = true;
      if (typeof timeWindow !== "function") return scope;
      // A limiter that a request creates is used once, so only lasting limiters take turns.
      if (isReused && (this.#lastWindows.get(id) ?? timeWindow) !== timeWindow) this.#warnOfClosures();
      this.#lastWindows.set(id, timeWindow);
      isReused = true;
      return scope;
    };
  }

  #nameClosure(name: string, timeWindow: object): string {
    const closures = this.#windows.get(name) ?? [];
    if (!this.#hasRequests && !closures.includes(timeWindow)) this.#windows.set(name, [...closures, timeWindow]);
    const position = this.#windows.get(name)?.indexOf(timeWindow) ?? -1;
    return position > 0 ? `${name}:${position}` : name;
  }

  #warnOfClosures(): void {
    warnOnce(
      "rateLimitStore: two limiters whose timeWindow functions have the same source text share their counts below " +
        `${JSON.stringify(this.#prefix)}. To count separately, give each limiter its own groupId`,
    );
  }

  #warnOfSharing(): void {
    warnOnce(
      "rateLimitStore: two registrations of @fastify/rate-limit with equal max and timeWindow share their counts below " +
        `${JSON.stringify(this.#prefix)}. To count separately, give each store its own prefix`,
    );
  }
}

function labelOf(setting: unknown): string {
  if (typeof setting === "number") return String(setting);
  return `f${createHash("sha256").update(String(setting)).digest("hex").slice(0, 8)}`;
}
