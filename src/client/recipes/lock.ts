/**
 * @module
 * Locks: at most one holder at a time, as far as leases can promise that, and a fencing revision where they cannot.
 */

import type { Compare } from "../api/transaction.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import { checkQueueOptions, type QueueOptions } from "../check/call-options.ts";
import { about } from "../support/refusal.ts";
import { type HeldPlace, heldCompare } from "./held-key.ts";
import { lineOf, type RecipeClient, standInLine } from "./wait-queue.ts";

/**
 * A lock that is held, until `release`, the end of an `await using`, or `lost`.
 *
 * No lock can stop a holder that was paused for longer than its TTL from going on as if it still held it. So the
 * protected resource has to refuse it. In this store, put `held` into each transaction. Elsewhere, remember the highest
 * `fence` seen so far, and refuse lower ones.
 */
export class Lock implements AsyncDisposable {
  readonly name: string;
  /** The key that stands for the holder. */
  readonly key: string;
  /** The fencing revision: higher with every holder. */
  readonly fence: number;
  readonly #held: HeldPlace;

  constructor(name: string, held: HeldPlace) {
    this.name = name;
    this.key = held.place.key;
    this.fence = held.place.fence;
    this.#held = held;
  }

  /**
   * Fires when the lock can no longer be relied on: its lease may have ended, its key was deleted, or the cluster was
   * replaced. Its reason is a BalsaError `LEASE_NOT_FOUND`, or `UNAUTHENTICATED` if the token is no longer accepted.
   * A listener keeps the program running until the lock is released or lost; the lock alone does not.
   */
  get lost(): AbortSignal {
    return this.#held.lost;
  }

  /** Holds as long as the lock is held: for the `if` of a transaction. */
  get held(): Compare {
    return heldCompare(this);
  }

  /** Resolves when the next in line may have it. */
  async release(): Promise<void> {
    await this.#held.release();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/** Resolves when the lock is held; those who wait get it in the order in which they came. */
export async function lock(
  client: RecipeClient,
  link: ClusterLink,
  name: string,
  options: QueueOptions,
): Promise<Lock> {
  return await about("lock", name, async () => {
    const line = lineOf("lock", name);
    checkQueueOptions("lock", options);
    return new Lock(name, await standInLine(client, link, line, "", options));
  });
}
