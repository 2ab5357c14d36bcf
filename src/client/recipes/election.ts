/**
 * @module
 * Elections: one of many leads, and all can learn who.
 */

import type { Item } from "../api/item.ts";
import type { Compare } from "../api/transaction.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import { checkQueueOptions, type ElectionOptions } from "../check/call-options.ts";
import type { KeyLike } from "../support/bytes.ts";
import { about } from "../support/refusal.ts";
import { type HeldPlace, heldCompare, putPlace } from "./held-key.ts";
import { lineOf, type RecipeClient, standInLine } from "./wait-queue.ts";

export interface Leader {
  readonly value: Uint8Array;
  /** The fencing revision of this leadership. */
  readonly fence: number;
}

/**
 * A leadership, until `resign`, the end of an `await using`, or `lost`. What a lock does not promise, it does not
 * promise either: `held` and `fence` are there for the same reason.
 */
export class Leadership implements AsyncDisposable {
  readonly name: string;
  readonly key: string;
  /** The fencing revision: higher with every leader. */
  readonly fence: number;
  readonly #link: ClusterLink;
  readonly #held: HeldPlace;
  #modRevision: number;

  constructor(link: ClusterLink, name: string, held: HeldPlace) {
    this.name = name;
    this.key = held.place.key;
    this.fence = held.place.fence;
    this.#link = link;
    this.#held = held;
    this.#modRevision = held.place.fence;
  }

  /** Fires when the leadership can no longer be relied on, as that of a lock. */
  get lost(): AbortSignal {
    return this.#held.lost;
  }

  /** Holds as long as this one leads: for the `if` of a transaction. */
  get held(): Compare {
    return heldCompare(this);
  }

  /** Changes what others learn of the leader. `PRECONDITION_FAILED` or `LEASE_NOT_FOUND` when it leads no more. */
  async proclaim(value: KeyLike): Promise<void> {
    const options = { condition: { modRevision: this.#modRevision } };
    this.#modRevision = await about("proclaim", this.name, () =>
      putPlace(this.#link, this.#held.place, value, options),
    );
  }

  /** Resolves when the next candidate may lead. */
  async resign(): Promise<void> {
    await this.#held.release();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resign();
  }
}

/** Resolves when this candidate leads; candidates lead in the order in which they came. */
export async function elect(
  client: RecipeClient,
  link: ClusterLink,
  name: string,
  options: ElectionOptions,
): Promise<Leadership> {
  return await about("elect", name, async () => {
    const line = lineOf("election", name);
    checkQueueOptions("elect", options);
    const place = await standInLine(client, link, line, options.value ?? "", options);
    return new Leadership(link, name, place);
  });
}

/** Who leads; undefined when nobody stands for election. */
export async function leaderOf(client: RecipeClient, name: string): Promise<Leader | undefined> {
  let leader: Item | undefined;
  for await (const item of client.list({ prefix: lineOf("election", name) })) {
    if (leader === undefined || item.createRevision < leader.createRevision) leader = item;
  }
  return leader && { value: leader.value, fence: leader.createRevision };
}
