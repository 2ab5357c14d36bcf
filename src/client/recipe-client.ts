/**
 * @module
 * The second layer of the client: the recipes, which are built from keys, leases and watches.
 */

import { setLinkOf } from "./call/client-link.ts";
import type { ClusterLink } from "./call/cluster-link.ts";
import type { ElectionOptions, QueueOptions } from "./check/call-options.ts";
import { KeyClient } from "./key-client.ts";
import { elect, type Leader, type Leadership, leaderOf } from "./recipes/election.ts";
import { type Lock, lock } from "./recipes/lock.ts";
import { runCall } from "./support/call-error.ts";

export class RecipeClient extends KeyClient {
  readonly #link: ClusterLink;

  constructor(link: ClusterLink) {
    super(link);
    this.#link = link;
    setLinkOf(this, link);
  }

  /**
   * Acquires a lock. Waiters get it in order of arrival.
   *
   * @example
   * await using lock = await client.lock("nightly-report", { waitMs: 5_000 });
   */
  async lock(name: string, options: QueueOptions = {}): Promise<Lock> {
    return await lock(this, this.#link, name, options);
  }

  /**
   * Campaigns in an election, and resolves when this candidate leads.
   *
   * @example
   * await using leadership = await client.elect("scheduler", { value: "10.0.0.1:9000" });
   */
  async elect(name: string, options: ElectionOptions = {}): Promise<Leadership> {
    return await elect(this, this.#link, name, options);
  }

  /**
   * Returns the leader of an election, or undefined if there is no candidate.
   *
   * @example
   * const leader = await client.leaderOf("scheduler");
   */
  async leaderOf(name: string): Promise<Leader | undefined> {
    return await runCall("leaderOf", name, () => leaderOf(this, name));
  }
}
