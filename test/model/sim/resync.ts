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
export function resync(cluster: Cluster, requests: Requests, lost: Machine): void {
  const { world, machines, ledger } = cluster;
  const { nodeId } = lost;
  if (lost.isAbandoned) return;
  world.trace.note("resync", lost.id, "");
  lost.isAbandoned = true;
  lost.log.beforeRollback = null;
  cluster.stop(lost, { withPower: true });
  const directories = [...machines.values()].filter((machine) => machine.nodeId === nodeId).length;
  const next = cluster.addMachine(`${nodeId}.${directories + 1}`, false);
  // Only its directory is new.
  next.clusterVersionMax = lost.clusterVersionMax;
  next.clusterVersionMin = lost.clusterVersionMin;
  const requestChange = (change: MemberChange): void => {
    const leader = cluster.processes.find(({ raft }) => raft.core?.role === "leader");
    const request = { kind: "changeMembers", change, unreachableMsMax: timeoutMs } as const;
    if (leader !== undefined) requests.send(leader, request, { key: null, timeoutMs }, () => undefined);
  };
  const poll = (): void => {
    const owner = cluster.machineOf(ledger.configuration, nodeId);
    const isVacant = ledger.configuration.members[nodeId] === undefined;
    if (owner !== lost && !isVacant) return;
    cluster.start(next);
    requestChange(
      isVacant
        ? { kind: "join", member: { ...memberOf(next.id), nodeId, joinsAs: "voter" } }
        : { kind: "remove", nodeId },
    );
    world.schedule.after(pollUs, poll);
  };
  poll();
}
