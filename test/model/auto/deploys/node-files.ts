/**
 * @module
 * Creates the files of a simulated node: empty, from a backup, or for `balsa recover`.
 */

import { isMajority } from "../../../../src/auto/backups/replacing.ts";
import { parseBackupName, shortHash } from "../../../../src/auto/decide/backup-name.ts";
import type { FoundingProposal, NodeIncarnation, Restore } from "../../../../src/auto/decide/types.ts";
import type { LoopTask } from "../../../../src/auto/loop/effects.ts";
import type { Creation, NodeState } from "../../../../src/auto/loop/node.ts";
import { type Configuration, emptyConfiguration, type Member } from "../../../../src/raft/types.ts";
import type { Core } from "./cores.ts";
import type { StoredBackup } from "./store.ts";
import { type Disk, epochMs, pause, randomId, type Work, type World } from "./world.ts";

/** The first cluster version with a policy. */
const policyClusterVersion = 6;

export function createEmpty({ cores, plan }: World, node: NodeState, { incarnation, begin }: Creation): Core {
  const identity = { nodeId: node.id, incarnation };
  return cores.create(identity, node.clusterId, plan.standbys, begin.kind === "found" ? begin : null);
}

/** Tells the witness. `source` is null for a cluster that starts empty. */
export function noteFounding(
  world: World,
  { clusterId }: FoundingProposal,
  restore: Restore,
  source: StoredBackup | null,
): void {
  const decidedAtMs =
    restore.startMs - epochMs - (world.backups?.plan.skewMs ?? 0) - (world.backups?.store.skippedMs ?? 0);
  world.backups?.witness.created(world, { clusterId, source, decidedAtMs, isRecovery: false });
}

export function createRestored(
  world: World,
  founding: FoundingProposal,
  identity: NodeIncarnation,
  backup: StoredBackup,
): Core {
  const { clusterId, expect, dropAfterMs } = founding;
  const members = founding.voters.map(({ nodeId, httpAddr, raftAddr, incarnation }): [string, Member] => [
    nodeId,
    { httpAddr, raftAddr, incarnation, standing: "voter" },
  ]);
  const configuration = configurationOf(members, { level: policyClusterVersion, policy: { expect, dropAfterMs } });
  return world.cores.createFrom(identity, clusterId, world.plan.standbys, configuration, backup.writes);
}

/** The stopped node becomes the only voter of a new cluster, with its whole log or with a later backup. */
function createRecovered(
  world: World,
  old: Core,
  addresses: Pick<Member, "httpAddr" | "raftAddr">,
  later: StoredBackup | null,
  claimedId: string | undefined,
): Core {
  const { cores, random, plan, backups, nowMs } = world;
  const identity = { nodeId: old.id, incarnation: randomId(random) };
  const clusterId = claimedId ?? randomId(random);
  const { level = policyClusterVersion, policy = { expect: plan.expect, dropAfterMs: 30_000 } } = old.lastConfiguration;
  const member = { ...addresses, incarnation: identity.incarnation, standing: "voter" } as const;
  const source = later ?? { clusterId: old.clusterId, writes: cores.writesOf(old, "logged") };
  const configuration = configurationOf([[old.id, member]], { level, policy });
  const core = cores.createFrom(identity, clusterId, plan.standbys, configuration, source.writes);
  const { term, index } = parseBackupName(later?.name ?? "") ?? old.storedEnd;
  core.recoveredFrom = { clusterId: old.clusterId, term, index };
  backups?.witness.created(world, { clusterId, source, decidedAtMs: nowMs, isRecovery: true });
  return core;
}

function configurationOf(members: readonly [string, Member][], rest: Partial<Configuration>): Configuration {
  const voters = members.map(([id]) => id).sort();
  return { ...emptyConfiguration, voters, members: Object.fromEntries(members), ...rest };
}

/** Returns why the conversion is rejected, or null. */
export function* convert(
  world: World,
  disk: Disk,
  files: Core,
  addresses: Parameters<typeof createRecovered>[2],
  { backup, automatic }: Extract<LoopTask, { kind: "replaceCluster" }>,
): Work<string | null> {
  if (automatic !== undefined) {
    yield* pause(world, world.plan.nodeStartMs);
    const voters = files.lastConfiguration.voters.map(shortHash);
    if (backup === null && !isMajority(automatic.stopped, voters)) return "the log names other voters";
  }
  if (backup !== null && disk.download?.name !== backup.name) throw new Error("nothing was fetched");
  disk.replaced = disk.core;
  disk.core = createRecovered(world, files, addresses, backup && disk.download, automatic?.clusterId);
  return null;
}
