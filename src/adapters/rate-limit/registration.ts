/**
 * @module
 * Keeps the counts of several registrations of `@fastify/rate-limit` apart. The plugin gives them no name, and their
 * order may differ between instances, so their limits identify them. A scope that only one limit uses keeps its plain
 * name, under which its counts are stored.
 */

import { warnOnce } from "../../base/warn.ts";
import type { StoreClient } from "../../client/store-client.ts";
import { labelOf } from "./limit-label.ts";

/** The newest registration that uses a scope, for each limit. */
type Users = Map<string, Registration>;

/** By prefix, window and scope. */
const usersByClient = new WeakMap<StoreClient, Map<string, Users>>();

export interface Limit {
  readonly max?: unknown;
  readonly timeWindow?: unknown;
}

export class Registration {
  readonly prefix: string;
  readonly limit: string;
  readonly #users: Map<string, Users>;

  constructor(client: StoreClient, prefix: string, { max, timeWindow }: Limit) {
    this.prefix = prefix;
    this.limit = `${labelOf(max)}:${labelOf(timeWindow)}`;
    this.#users = usersByClient.get(client) ?? new Map<string, Users>();
    usersByClient.set(client, this.#users);
  }

  /** Returns a function that names the scope for a request, because a later registration may use the scope too. */
  claim(scope: string, limit: Limit): () => string {
    const users = this.#usersOf(scope, limit).set(this.limit, this);
    return () => {
      // Only a request proves that the earlier one still runs: tests and reloads build an app again.
      if (users.get(this.limit) !== this) this.#warnOfSharing();
      return users.size === 1 ? scope : `${this.limit}:${scope}`;
    };
  }

  /** Like `claim`, for a limiter whose `max` is a function. Equal functions share counts, also between registrations. */
  share(scope: string, limit: Limit): () => string {
    const label = labelOf(limit.max);
    const users = this.#usersOf(scope, limit).set(label, this);
    return () => (users.size === 1 ? scope : `${label}:${scope}`);
  }

  #usersOf(scope: string, { timeWindow }: Limit): Users {
    const id = JSON.stringify([this.prefix, typeof timeWindow === "number" ? timeWindow : "variable", scope]);
    const users = this.#users.get(id) ?? new Map<string, Registration>();
    this.#users.set(id, users);
    return users;
  }

  #warnOfSharing(): void {
    warnOnce(
      "rateLimitStore: two registrations of @fastify/rate-limit with equal max and timeWindow share their counts below " +
        `${JSON.stringify(this.prefix)}. To count separately, give each store its own prefix`,
    );
  }
}
