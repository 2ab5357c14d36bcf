/**
 * @module
 * Nothing that depends on the cluster version is proposed until this node has applied the entry that raises a new,
 * restored or upgraded cluster to `clusterVersionMin`. That entry is committed, so each proposal follows it in the log.
 *
 * A leader of 0.15 raises the version only once every member has responded, which may never happen. A voter whose
 * requests wait under such a leader takes over, and raises the version itself.
 *
 * A request that times out here gets `NO_LEADER`, and is not applied.
 */

import { clusterVersionOf } from "../../../raft/members/configuration.ts";
import type { IngressContext } from "../context.ts";
import type { ConfigurationBarriers } from "../members/configuration-barriers.ts";
import type { Barrier } from "../read-index.ts";
import { type RequestRejection, rejection } from "../request.ts";

/** How long a leader has to raise the version, once it has committed an entry. */
const raiseMsMax = 1_000;
/** A transfer that fails interrupts all writes, so it is repeated rarely. */
const takeoverIntervalMs = 10_000;

type View = Pick<IngressContext, "limits" | "node">;

export function isVersionRaised({ limits, node }: View): boolean {
  return clusterVersionOf(node.leadership.configuration) >= limits.clusterVersionMin;
}

/** The error for a request that was never proposed, although a leader is known. */
export function notRaised({ limits, node }: View): RequestRejection {
  const { configuration, leaderId } = node.leadership;
  // A newcomer has no configuration until its copy of the data is complete, whatever the cluster's version.
  if (configuration.voters.length === 0)
    return rejection("NO_LEADER", `this node has not caught up with ${leaderId}, which leads. Try another node`);
  return rejection(
    "NO_LEADER",
    `this node has applied cluster version ${clusterVersionOf(configuration)}, and needs version ` +
      `${limits.clusterVersionMin}. If this lasts, upgrade ${leaderId}, which leads`,
  );
}

export class Takeover {
  readonly #context: IngressContext;
  readonly #configurations: ConfigurationBarriers;
  #barrier: Barrier | null = null;
  #notBeforeMs = 0;
  /** Whether this node has caught up with the current leader, and found the version too low. */
  #isConfirmed = false;

  constructor(context: IngressContext, configurations: ConfigurationBarriers) {
    this.#context = context;
    this.#configurations = configurations;
  }

  onLeaderChanged(): void {
    this.#barrier?.cancel();
    this.#barrier = null;
    this.#isConfirmed = false;
  }

  /** Call while a request waits to be proposed. */
  onTick(): void {
    const { limits, node, out } = this.#context;
    if (this.#barrier !== null || node.nowMs < this.#notBeforeMs || !this.#isNeeded()) return;
    // This node may only be behind.
    this.#barrier = this.#configurations.barrier(() => {
      this.#barrier = null;
      if (!this.#isNeeded()) return;
      if (this.#isConfirmed) out.toRaft.push({ kind: "transferLeadership", transferee: limits.nodeId });
      this.#notBeforeMs = node.nowMs + (this.#isConfirmed ? takeoverIntervalMs : raiseMsMax);
      this.#isConfirmed = true;
    });
  }

  #isNeeded(): boolean {
    const { limits, node } = this.#context;
    const { role, leaderId, configuration } = node.leadership;
    if (isVersionRaised(this.#context)) return false;
    return role === "follower" && leaderId !== null && configuration.voters.includes(limits.nodeId);
  }
}
