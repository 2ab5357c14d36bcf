/**
 * @module
 * The upgrade from a release that shares no cluster with this build: all nodes stop, and start on their directories.
 */

import { clusterVersionMax, clusterVersionMin } from "../../../src/storage/format/cluster-version.ts";
import { isAtLeast } from "../../release/releases.ts";
import { Load } from "../../stage/load/load.ts";
import { eventually, leaderOf, newestCommit, type Stage, type StagedNode, startAll } from "../../stage/stage.ts";
import { type Check, check, same } from "../experiment.ts";
import { lossChecks } from "../faults/load-checks.ts";
import { storeItems } from "../features/stored-items.ts";
import { type OldBuild, storeWith } from "../features/stored-upgrade.ts";
import { LargeOverwrites } from "./large-overwrites.ts";

const writers = 4;
const entriesUnderLoad = 200;
const giveUpMs = 60_000;
const advice = /by way of Balsa 0\.15/;

export async function restartChecks(stage: Stage, old: OldBuild): Promise<readonly Check[]> {
  const nodes = await startAll(await stage.createNodes(3), old.binary);
  const [absent, ...present] = nodes;
  if (absent === undefined) throw new RangeError("there is no node");
  const readers = [await storeWith(old, nodes)];
  if (isAtLeast(old.release, "0.3.0")) readers.push(await storeItems(old, nodes));
  const large = new LargeOverwrites(nodes);
  await large.write();
  const load = new Load(nodes, { writers, prefix: "upgrade" });
  try {
    await awaitWrites(nodes);
    await Promise.all(nodes.map((node) => node.stop()));
    await Promise.all(present.map((node) => node.start()));
    const checks = [await writeCheck(present, "while one node is absent", clusterVersionMin)];
    checks.push(...(await rejectionChecks(old, absent, present)));
    await absent.start();
    await eventually(giveUpMs, async () =>
      (await Promise.all(nodes.map(versionAt))).every((version) => version === clusterVersionMax),
    );
    checks.push(await writeCheck(nodes, "once all have started", clusterVersionMax));
    await large.write();
    await awaitWrites(nodes);
    checks.push(...(await lossChecks(nodes, await load.stop())), ...(await large.checks()));
    for (const read of readers) checks.push(...(await read()));
    return checks;
  } finally {
    await load.terminate();
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

async function awaitWrites(nodes: readonly StagedNode[]): Promise<void> {
  const index = (await newestCommit(nodes)) + entriesUnderLoad;
  if (!(await eventually(giveUpMs, async () => (await newestCommit(nodes)) >= index)))
    throw new Error("the cluster commits no writes");
}

async function versionAt({ url }: StagedNode): Promise<number> {
  return ((await (await fetch(`${url}/status`)).json()) as { readonly level: number }).level;
}

async function writeCheck(nodes: readonly StagedNode[], when: string, version: number): Promise<Check> {
  await leaderOf(nodes);
  const outcomes: string[] = [];
  for (const node of nodes) {
    const { status } = await fetch(`${node.url}/key/written-at`, { method: "PUT", body: node.id });
    outcomes.push(`${status} at ${await versionAt(node)}`);
  }
  const wanted = nodes.map(() => `204 at ${version}`);
  return same(`a write at each node, and the cluster version, ${when}`, wanted.join(", "), outcomes.join(", "));
}

/** Starts `node` with its old build, and stops it again. */
async function rejectionChecks(old: OldBuild, node: StagedNode, others: readonly StagedNode[]): Promise<Check[]> {
  // It never becomes ready.
  node.start([], old.binary).catch(() => undefined);
  const logs = { "the old node": () => node.output, "a new node": () => others.map(({ output }) => output).join("") };
  await eventually(giveUpMs, () => Object.values(logs).every((read) => advice.test(read())));
  const leaderId = (await node.status())?.leaderId ?? "none";
  await node.stop();
  return [
    same("the leader of a node that still runs the old build", "none", leaderId),
    ...Object.entries(logs).map(([who, read]) => {
      const lines = read().trim().split("\n");
      const found = lines.find((line) => advice.test(line));
      return check(`${who} logs`, "what to do", found ?? lines.at(-1) ?? "", found !== undefined);
    }),
  ];
}
