/**
 * @module
 * The requests of `tx.list`.
 */

import { type Item, parseItem } from "../api/item.ts";
import { parsePage } from "../api/listing.ts";
import { expectJson, storeRevisionOf } from "../call/cluster-link.ts";
import type { Contender } from "../call/contender.ts";
import type { KnownCluster } from "../call/known-cluster.ts";
import { type Bounds, rangePairs } from "../call/range.ts";
import { badRequest } from "../support/call-error.ts";
import type { BufferedResponse } from "../transport/exchange.ts";

const listedKeysMax = 1000;

/** The state that all reads of an attempt see. */
export interface AttemptSnapshot {
  readonly revision: number;
  readonly cluster: KnownCluster;
  /** The keys that expire by this time are absent, even if the revision has them. Only a listing reports it. */
  readonly expiredBy?: number;
}

export interface RangeResult<T> extends AttemptSnapshot {
  readonly found: T;
}

export class RangeReads {
  readonly #contender: Contender;
  readonly #bounds: Bounds;

  constructor(contender: Contender, bounds: Bounds) {
    this.#contender = contender;
    this.#bounds = bounds;
  }

  /** A linearizable listing. Like `listAt`, it stops once it has more keys than are allowed. */
  async listNow(): Promise<Required<RangeResult<readonly Item[]>>> {
    const response = await this.#requestCurrent([`limit=${listedKeysMax + 1}`]);
    const snapshot = this.#snapshotOf(response);
    return { ...snapshot, found: await this.#itemsFrom(response, snapshot) };
  }

  async listAt(snapshot: AttemptSnapshot): Promise<readonly Item[]> {
    const pairs = [`limit=${listedKeysMax + 1}`, `expired-by=${snapshot.expiredBy ?? 0}`];
    return await this.#itemsFrom(await this.#requestPast(pairs, snapshot), snapshot);
  }

  /** The snapshot that `listNow` would have. */
  async snapshotNow(): Promise<Required<AttemptSnapshot>> {
    return this.#snapshotOf(await this.#requestCurrent(["limit=1", "values=false"]));
  }

  #snapshotOf(response: BufferedResponse): Required<AttemptSnapshot> {
    // Throws the response's error, if it has one.
    if (response.status !== 200) expectJson(response);
    const expiredBy = Number(response.headers.get("balsa-expired-by") ?? 0);
    return { revision: storeRevisionOf(response), cluster: this.#contender.link.clusterOf(response), expiredBy };
  }

  /** A page of large values ends before its limit. */
  async #itemsFrom(response: BufferedResponse, snapshot: AttemptSnapshot): Promise<readonly Item[]> {
    const items: Item[] = [];
    for (let next = response; ;) {
      const { items: page, cursor } = parsePage(expectJson(next), parseItem);
      items.push(...page);
      const limit = listedKeysMax + 1 - items.length;
      if (cursor === undefined || limit === 0) return items;
      next = await this.#requestPast([`limit=${limit}`, `cursor=${encodeURIComponent(cursor)}`], snapshot);
    }
  }

  #requestCurrent(pairs: readonly string[]): Promise<BufferedResponse> {
    const { link } = this.#contender;
    return this.#contender.read((limits) => link.read("/keys", this.#withRange(pairs), limits));
  }

  /** A past revision never changes, so it needs no quorum. */
  #requestPast(pairs: readonly string[], { revision, cluster }: AttemptSnapshot): Promise<BufferedResponse> {
    const { link } = this.#contender;
    return this.#contender.read((limits) =>
      link.read("/keys", this.#withRange(pairs), { ...limits, revision, level: "stale" }, { cluster }),
    );
  }

  #withRange(pairs: readonly string[]): string[] {
    return [...rangePairs(this.#bounds.range), ...pairs];
  }
}

export function checkListedKeys(count: number): void {
  if (count > listedKeysMax) throw badRequest(`the range has more than ${listedKeysMax} keys; list a narrower one`);
}

export function isExpiredBy({ expires }: Item, expiredBy = 0): boolean {
  return expiredBy > 0 && expires !== undefined && Number(expires) <= expiredBy;
}
