/**
 * @module
 * Leader election among clients.
 */

import type { KeyLike } from "../../../base/bytes.ts";
import type { Item } from "../../api/item.ts";
import type { Compare } from "../../api/transaction.ts";
import type { ClusterLink } from "../../call/cluster-link.ts";
import { checkArguments, warnOfCallback } from "../../check/arguments.ts";
import { checkQueueOptions, type ElectionOptions } from "../../check/call-options.ts";
import type { KeyClient } from "../../key-client.ts";
import { runCall } from "../../support/call-error.ts";
import { type HeldKey, heldCompare } from "./held-key.ts";
import { putQueueKey } from "./waiter-key.ts";
import { type LockContext, queuePrefixOf, waitInQueue } from "./waiting.ts";

export interface Leader {
  readonly value: Uint8Array;
  /** The fencing revision of this leadership. */
  readonly fence: number;
}

/**
 * A leadership, held until `resign`, the end of an `await using`, or `lost`. As with a lock, a paused leader may not
 * notice its loss: guard writes with `held` or `fence`.
 */
export class Leadership implements AsyncDisposable {
  readonly name: string;
  readonly key: string;
  /** The fencing revision, which increases with each leader. */
  readonly fence: number;
  readonly #link: ClusterLink;
  readonly #held: HeldKey;
  #modRevision: number;

  constructor(link: ClusterLink, name: string, held: HeldKey) {
    this.name = name;
    this.key = held.queueKey.key;
    this.fence = held.queueKey.fence;
    this.#link = link;
    this.#held = held;
    this.#modRevision = held.queueKey.fence;
  }

  /**
   * Fires when the leadership can no longer be relied on; see `Lock.lost`.
   *
   * @example
   * leadership.lost.addEventListener("abort", () => console.log("no longer the leader"));
   */
  get lost(): AbortSignal {
    return this.#held.lost;
  }

  /**
   * A compare for a transaction's `if` that is true while this candidate leads.
   *
   * @example
   * await client.txn({ if: [leadership.held], then: [{ put: { key: "plan", value: "b" } }] });
   */
  get held(): Compare {
    return heldCompare(this);
  }

  /**
   * Changes the leader's value. Fails with `PRECONDITION_FAILED` or `LEASE_NOT_FOUND` if this candidate no longer
   * leads.
   *
   * @example
   * await leadership.proclaim("10.0.0.2:9000");
   */
  async proclaim(value: KeyLike): Promise<void> {
    checkArguments(arguments, 1, "proclaim(value)");
    const options = { condition: { modRevision: this.#modRevision } };
    this.#modRevision = await runCall("proclaim", this.name, () =>
      putQueueKey(this.#link, this.#held.queueKey, value, options),
    );
  }

  /**
   * Gives up the leadership. Resolves when the next candidate may lead.
   *
   * @example
   * await leadership.resign();
   */
  async resign(): Promise<void> {
    warnOfCallback(arguments, "await leadership.resign()");
    await this.#held.release();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resign();
  }
}

/** The 4096 bytes of a key, less the digits of a lease id. */
const taggedLengthMax = 4_096 - 20;

/** Resolves when this candidate leads. Candidates lead in order of arrival. */
export async function elect(context: LockContext, name: string, options: ElectionOptions): Promise<Leadership> {
  return await runCall("elect", name, async () => {
    const prefix = queuePrefixOf("election", name);
    checkQueueOptions("elect", options);
    // The tag must not push the key of a long name over the limit.
    const { holderTag } = context.link;
    const suffix = prefix.length + holderTag.length <= taggedLengthMax ? holderTag : "";
    const held = await waitInQueue(context, { prefix, suffix, value: options.value ?? "" }, options);
    return new Leadership(context.link, name, held);
  });
}

/** The current leader; undefined if there is no candidate. */
export async function leaderOf(client: KeyClient, name: string): Promise<Leader | undefined> {
  let leader: Item | undefined;
  for await (const item of client.list({ prefix: queuePrefixOf("election", name) })) {
    if (leader === undefined || item.createRevision < leader.createRevision) leader = item;
  }
  return leader && { value: leader.value, fence: leader.createRevision };
}
