/**
 * @module
 * Changes of several members at once. No route requests these yet, so they go straight to the raft actor.
 */

import type { ConfigurationChange } from "../../../src/raft/types.ts";
import { type Cluster, memberOf } from "./cluster.ts";
import { nodeIdOf } from "./node/machine.ts";
import type { SimulatedProcess } from "./node/process.ts";
import type { Random } from "./random.ts";

export class JointChanges {
  readonly #cluster: Cluster;
  /** Runs `work` after a delay, unless the fault phase has ended by then. */
  readonly #after: (delayUs: number, work: () => void) => void;
  #proposals = 0;

  constructor(cluster: Cluster, after: (delayUs: number, work: () => void) => void) {
    this.#cluster = cluster;
    this.#after = after;
  }

  propose(process: SimulatedProcess | null, random: Random): void {
    const { members, votersOutgoing } = this.#cluster.ledger.configuration;
    const ids = [...this.#cluster.machines.keys()];
    const chosen = random.some(ids, random.between(1, 4));
    const isExplicit = random.chance(0.3);
    if (process === null || Object.keys(members).length === 0) return;
    const leaves = isExplicit && votersOutgoing.length > 0;
    const change: ConfigurationChange = {
      steps: leaves ? [] : chosen.map((id) => stepFor(id, members, random)),
      transition: leaves ? "auto" : isExplicit ? "jointExplicit" : "jointImplicit",
    };
    this.#cluster.world.fault("jointChange", chosen.join(), "", [], () => {
      this.#send(process, change);
      // An operator leaves an explicit joint configuration later.
      if (isExplicit) this.#after(random.logUniform(100_000, 2_000_000), () => this.leave());
    });
  }

  /** Proposes leaving the joint configuration at every node that considers itself leader. */
  leave(): void {
    for (const process of this.#cluster.processes) {
      if (process.raft.core?.role === "leader") this.#send(process, { steps: [], transition: "auto" });
    }
  }

  #send(process: SimulatedProcess, change: ConfigurationChange): void {
    if (this.#cluster.isAnyRolledBack) return;
    this.#proposals -= 1;
    const message = { kind: "proposeConfiguration", proposalId: this.#proposals, change } as const;
    process.raftMailbox.push({ kind: "fromIngress", message });
  }
}

function stepFor(id: string, members: object, random: Random): ConfigurationChange["steps"][number] {
  const member = memberOf(id);
  const nodeId = nodeIdOf(id);
  const isMember = Object.hasOwn(members, nodeId);
  if (isMember && random.chance(0.5)) return { kind: "remove", nodeId };
  return random.chance(0.8) ? { kind: "addVoter", nodeId, member } : { kind: "addLearner", nodeId, member };
}
