/**
 * @module
 * Resyncs a node whose rollback cannot be resolved: it leaves the cluster and joins again with a new directory, as a
 * real node does by itself (`src/cluster/heal`).
 */

import type { MemberChange } from "../../../src/actors/ingress/request.ts";
import type { Requests } from "./clients/requests.ts";
import { type Cluster, memberOf } from "./cluster.ts";
import type { Machine } from "./node/process.ts";

const timeoutMs = 5_000;
const pollUs = 500_000;

/** Retries, during and after the fault phase, until the new directory is a member. */
export function refill(cluster: Cluster, requests: Requests, lost: Machine): void {
  const { world, machines, ledger } = cluster;
  const { nodeId } = lost;
  if (lost.isGivenUp) return;
  world.trace.note("resync", lost.id, "");
  lost.isGivenUp = true;
  lost.log.forgotten = null;
  cluster.end(lost, { withPower: true });
  const directories = [...machines.values()].filter((machine) => machine.nodeId === nodeId).length;
  const next = cluster.addMachine(`${nodeId}.${directories + 1}`, false);
  // Only its directory is new.
  next.levelMax = lost.levelMax;
  const ask = (change: MemberChange): void => {
    const leader = cluster.processes.find(({ raft }) => raft.core?.role === "leader");
    const request = { kind: "changeMembers", change, reachMsMax: timeoutMs } as const;
    if (leader !== undefined) requests.ask(leader, request, { key: null, timeoutMs }, () => undefined);
  };
  const goOn = (): void => {
    const owner = cluster.machineOf(ledger.configuration, nodeId);
    const isOpen = ledger.configuration.members[nodeId] === undefined;
    if (owner !== lost && !isOpen) return;
    cluster.start(next);
    ask(
      isOpen
        ? { kind: "join", member: { ...memberOf(next.id), nodeId, joinsAs: "voter" } }
        : { kind: "remove", nodeId },
    );
    world.schedule.after(pollUs, goOn);
  };
  goOn();
}
