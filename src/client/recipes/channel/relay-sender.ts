/**
 * @module
 * Sends one client's messages that are not durable. Each request is numbered, so a retry is safe at any node.
 */

import { idempotent } from "../../call/call.ts";
import { type ClusterLink, expectStatus } from "../../call/cluster-link.ts";
import type { KnownCluster } from "../../call/known-cluster.ts";
import { BlockedRouteError } from "../../call/optional-routes.ts";
import { queryOf } from "../../call/range.ts";
import { hasCode } from "../../call/response.ts";
import { bytesOf, queryPair } from "../../support/bytes.ts";
import { warn } from "../../support/warn.ts";
import { randomName } from "../queue/layout.ts";

/** How a proxy may reject a route that it lacks. */
const missingRouteStatuses: readonly number[] = [405, 501];
/** A cluster without the route is tried again after this time. */
export const missingRouteMs = 5_000;
const durableKeysMax = 1_000;

export class RelaySender {
  readonly #link: ClusterLink;
  /** The last durable put of the keys that were written most recently. Relayed messages must not overtake it. */
  readonly #durable = new Map<string, { readonly cluster: KnownCluster; readonly revision: number }>();
  #id: string | undefined;
  #number = 0;
  #missingUntilMs: number | undefined;

  constructor(link: ClusterLink) {
    this.#link = link;
  }

  onDurable(key: string, revision: number): void {
    this.#durable.delete(key);
    this.#durable.set(key, { cluster: this.#link.cluster, revision });
    if (this.#durable.size > durableKeysMax) this.#durable.delete(this.#durable.keys().next().value ?? "");
  }

  /** Resolves with false if the cluster has no relay. Call it for one batch of a key at a time. */
  async trySend(key: string, values: string): Promise<boolean> {
    const link = this.#link;
    if (this.#missingUntilMs !== undefined && link.clock.monotonic() < this.#missingUntilMs) return false;
    this.#id ??= randomName();
    this.#number += 1;
    const pairs = [queryPair("key", key), `publisher=${this.#id}`, `number=${this.#number}`];
    const durable = this.#durable.get(key);
    const isAfter = durable !== undefined && !durable.cluster.replaced.aborted;
    if (isAfter) pairs.push(`after=${durable.revision}`);
    const path = queryOf("/channel", pairs);
    try {
      const response = await link.optionalRoutes.call({ method: "PUT", path, body: bytesOf(values) }, key, (sent) =>
        link.call({ ...sent, retryPolicy: idempotent }),
      );
      if (!hasCode(response, "ROUTE_NOT_FOUND") && !missingRouteStatuses.includes(response.status)) {
        expectStatus(response, 204);
        return true;
      }
    } catch (cause) {
      if (!(cause instanceof BlockedRouteError)) throw cause;
    }
    if (this.#missingUntilMs === undefined)
      warn(
        "durable: false needs cluster version 11, and a proxy that passes /channel. Until then, messages are durable",
      );
    this.#missingUntilMs = link.clock.monotonic() + missingRouteMs;
    return false;
  }
}
