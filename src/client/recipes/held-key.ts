/**
 * @module
 * A place at the head of a line, and how its holder learns that it is gone.
 */

import { onAbort } from "../../base/async/abort.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { ChangeFeed } from "../api/change-feed.ts";
import type { HeldLease } from "../api/held-lease.ts";
import { itemOf } from "../api/item.ts";
import { type PutOptions, putCall } from "../api/put.ts";
import type { Compare } from "../api/transaction.ts";
import { type ClusterLink, expectStatus, jsonAt, storeRevisionOf } from "../call/cluster-link.ts";
import type { KnownCluster } from "../call/known-cluster.ts";
import { queryOf } from "../call/range.ts";
import { revisionIn } from "../call/response.ts";
import { checkBytes, checkKey } from "../check/value.ts";
import { AwaitedSignal } from "../support/awaited-signal.ts";
import { type KeyLike, keyPath, queryPair } from "../support/bytes.ts";

/** A key in a line, with the lease that keeps it. */
export interface Place {
  readonly key: string;
  /** The revision at which the key came to be: whoever comes later has a higher one. */
  readonly fence: number;
  readonly lease: HeldLease;
  /** The cluster that granted the lease. */
  readonly cluster: KnownCluster;
}

/** Puts the key of a place under its lease, and returns its `modRevision`. `LEASE_NOT_FOUND` in another cluster. */
export async function putPlace(
  link: ClusterLink,
  { key, lease, cluster }: Omit<Place, "fence">,
  value: KeyLike,
  options: Pick<PutOptions, "condition" | "signal">,
): Promise<number> {
  checkKey(key);
  checkBytes("the value", value);
  try {
    const call = { ...putCall(key, value, { ...options, lease: lease.id }), cluster };
    return revisionIn(expectStatus(await link.write(call, options), 204), "etag");
  } catch (cause) {
    if (!(cause instanceof BalsaError) || cause.code !== "COMPACTED") throw cause;
    throw new BalsaError("LEASE_NOT_FOUND", `lease ${lease.id} is lost: ${cause.message}`, cause.outcome);
  }
}

/** That the place is still held, as a compare of a transaction. */
export function heldCompare({ key, fence }: Pick<Place, "key" | "fence">): Compare {
  return { key, target: "createRevision", op: "=", operand: fence };
}

/**
 * It is lost with its lease, and when somebody deletes its key: the next in line holds the place then, although the lease
 * lives on.
 */
export class HeldPlace {
  readonly place: Place;
  readonly #link: ClusterLink;
  /** Reading the lease's signal fires it if the lease has expired, and that fires this one. */
  readonly #lost = new AwaitedSignal(() => void this.place.lease.lost.aborted);
  readonly #ending = new AbortController();
  readonly #unlink: () => void = () => undefined;

  /** `since`: a revision at which the key was there. */
  constructor(link: ClusterLink, place: Place, since: number) {
    this.place = place;
    this.#link = link;
    const { lost } = place.lease;
    this.#unlink = onAbort(lost, () => this.#lose(lost.reason));
    this.#watchKey(since).catch((cause: unknown) => {
      // After any other failure, such as a missing permission or a closed client, the lease still counts.
      if (cause instanceof BalsaError && cause.code === "UNAUTHENTICATED") this.#giveUp(cause);
    });
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Resolves when the next in line may have the place. */
  async release(): Promise<void> {
    this.#end();
    this.#lost.retire();
    await this.place.lease.release();
  }

  async #watchKey(from: number): Promise<void> {
    const { key } = this.place;
    const path = queryOf("/watch", [queryPair("key", key)]);
    for (let since: number | undefined = from; since !== undefined; ) {
      const feed = new ChangeFeed(this.#link, () => path, { since, signal: this.#ending.signal });
      try {
        for (let change = await feed.take(); change !== undefined; change = await feed.take()) {
          if (change.kind === "delete") return this.#onDeleted();
        }
        return;
      } catch (cause) {
        if (!(cause instanceof BalsaError) || cause.code !== "COMPACTED") throw cause;
        since = await this.#revisionIfThere();
      }
    }
    this.#onDeleted();
  }

  /** A revision at which the key is still the same; undefined when it is gone. */
  async #revisionIfThere(): Promise<number | undefined> {
    const { key, fence } = this.place;
    const { signal } = this.#ending;
    const answer = await this.#link.read(keyPath(key), [], { signal }, { headers: { accept: "application/json" } });
    if (answer.status === 404) return undefined;
    return itemOf(jsonAt(answer)).createRevision === fence ? storeRevisionOf(answer) : undefined;
  }

  #onDeleted(): void {
    this.#giveUp(
      new BalsaError("LEASE_NOT_FOUND", `the key ${this.place.key} was deleted: another may hold its place`),
    );
  }

  #giveUp(reason: BalsaError): void {
    this.#lose(reason);
    this.place.lease.release().catch(() => undefined);
  }

  #lose(reason: unknown): void {
    if (this.#ending.signal.aborted) return;
    this.#end();
    this.#lost.fire(reason);
  }

  #end(): void {
    this.#ending.abort();
    this.#unlink();
  }
}
