/**
 * @module
 * Prepares the disks of a bootstrapped cluster, as if its first node had added the others one by one and all had then
 * been shut down.
 */

import type { Entry } from "../../../src/raft/types.ts";
import { packEntry } from "../../../src/storage/format/entries.ts";
import { DurableLog } from "../../../src/storage/log/durable-log.ts";
import { SegmentLog } from "../../../src/storage/log/segments/segment-log.ts";
import { Watermark } from "../../../src/storage/log/watermark/watermark.ts";
import { type Cluster, memberOf } from "./cluster.ts";
import { newestClusterVersion } from "./node/machine.ts";
import type { Machine } from "./node/process.ts";

const bootstrapNode = "n1";
const term = 2;

/** Adds machines with identical logs; a single machine, or founders, write their own. Resolves when the logs are durable. */
export async function bootstrap(cluster: Cluster): Promise<void> {
  const { nodes, policy } = cluster.world.swarm;
  const ids = Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
  const startsEmpty = nodes === 1 || policy !== undefined;
  const machines = ids.map((id) => cluster.addMachine(id, startsEmpty));
  if (startsEmpty) return;
  const { isUpgraded, oldClusterVersion } = cluster.world.swarm;
  const entries = entriesOf(ids, isUpgraded ? oldClusterVersion : newestClusterVersion);
  cluster.ledger.onLeader(bootstrapNode, term);
  for (const [at, entry] of entries.entries())
    cluster.ledger.noteEntry(bootstrapNode, entry, entries[at - 1]?.term ?? 0);
  await Promise.all(machines.map((machine) => write(machine, entries)));
}

function entriesOf(ids: readonly string[], clusterVersion: number): Entry[] {
  const [first = bootstrapNode, ...others] = ids;
  const adding = (nodeId: string) =>
    ({ steps: [{ kind: "addVoter", nodeId, member: memberOf(nodeId) }], transition: "auto" }) as const;
  const raise = { steps: [], transition: "auto", level: clusterVersion } as const;
  const entries: Entry[] = [
    { kind: "configuration", term: 1, index: 1, time: 0, change: adding(first) },
    { kind: "noop", term, index: 2, time: 0 },
    ...others.map((id, at): Entry => ({ kind: "configuration", term, index: at + 3, time: 0, change: adding(id) })),
  ];
  if (clusterVersion > 1)
    entries.push({ kind: "configuration", term, index: entries.length + 1, time: 0, change: raise });
  return entries;
}

async function write(machine: Machine, entries: readonly Entry[]): Promise<void> {
  const watermark = new Watermark(machine.slots, {
    identity: machine.identity,
    syncIntervalMs: 1,
    onFailure: () => undefined,
    startTimer: () => () => undefined,
  });
  const log = new DurableLog(new SegmentLog(machine.log), watermark, machine.id);
  await log.open();
  await log.write([
    {
      kind: "append",
      firstIndex: 1,
      entries: entries.map(packEntry),
      hardState: { currentTerm: term, votedFor: machine.id === bootstrapNode ? bootstrapNode : null },
      term,
      lastIndex: entries.length,
    },
  ]);
  await log.close();
}
