/**
 * @module
 * Experiment: a cluster of each earlier release is upgraded node by node under load, while each node leads in turn.
 */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { type Build, buildOf } from "../../stage/build.ts";
import { Load, longestGap } from "../../stage/load/load.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { post } from "../../stage/member-calls.ts";
import { eventually, leaderOf, type Stage, type StagedNode, startAll } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import { type Check, check, type Experiment, same, withinMs } from "../experiment.ts";
import { queueUpgradeChecks } from "../features/queue-upgrade.ts";
import { lossChecks } from "./load-checks.ts";

interface Release {
  readonly commit: string;
  /** The highest that it supports. */
  readonly clusterVersion: number;
  readonly hasQueues?: boolean;
}

/** Every release whose nodes can share a cluster with this build (docs/reference/formats.md). */
const releases: readonly Release[] = [
  { commit: "2e3d62e", clusterVersion: 1 },
  { commit: "dbe1cd9", clusterVersion: 4 },
  { commit: "33f8503", clusterVersion: 8, hasQueues: true },
  { commit: "d024c77", clusterVersion: 10, hasQueues: true },
  { commit: "37187af", clusterVersion: 11, hasQueues: true },
  { commit: "07e531d", clusterVersion: 11, hasQueues: true },
  { commit: "f341821", clusterVersion: 13, hasQueues: true },
];
const writers = 16;
const gapMsMax = 5_000;
const root = fileURLToPath(new URL("../../../../", import.meta.url));

export const upgrade: Experiment = {
  name: "upgrade",
  claim: "A cluster of an earlier release is upgraded node by node under load, and nothing acknowledged is lost.",
  does:
    `For each of ${releases.map(({ commit }) => commit).join(", ")}: three nodes under load of ${writers} connections; one after the other is stopped and started as ` +
    "today's build, and before and after each of these steps every node leads once; then the old build is started on an " +
    "upgraded directory. Last, old and new workers share a queue while another cluster of each release with queues is upgraded. " +
    "Workers of 0.6 also run beside an item's own options, listings, repeats and a rate.",
  async run(stage: Stage) {
    const checks: Check[] = [];
    for (const release of releases) {
      const directory = join(stage.directory, release.commit);
      const old = await buildOf(release.commit, { root, directory });
      const ofRelease = [...(await upgradeFrom(release, old, stage))];
      if (release.hasQueues === true) ofRelease.push(...(await queueUpgradeChecks(stage, old, directory)));
      checks.push(...ofRelease.map((check) => ({ ...check, what: `from ${release.commit}: ${check.what}` })));
    }
    return checks;
  },
};

async function upgradeFrom(release: Release, old: Build, stage: Stage): Promise<readonly Check[]> {
  const nodes = await stage.createNodes(3);
  await startAll(nodes, old.binary);
  const load = new Load(nodes, { writers, prefix: "upgrade" });
  try {
    const startedAt = now();
    const led = [await leadInRotation(nodes)];
    for (const node of nodes) {
      await node.stop();
      await node.start();
      led.push(await leadInRotation(nodes));
    }
    const downgraded = await downgrade(old, nodes);
    led.push(await leadInRotation(nodes));
    const stoppedAt = now();
    const report = await load.stop();
    const gap = longestGap(report, startedAt, stoppedAt);
    return [
      same(
        "nodes that led in turn, before and after each step",
        led.map(() => nodes.length).join(", "),
        led.join(", "),
      ),
      checkDowngrade(release, downgraded),
      check("acknowledged writes", "> 0", formatCount(report.writer.length), report.writer.length > 0),
      withinMs("longest time without one", gapMsMax, gap.ms),
      ...(await lossChecks(nodes, report)),
    ];
  } finally {
    await load.terminate();
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

/** A release can go back to its directory as long as it supports the cluster version. Otherwise it must reject it. */
function checkDowngrade({ clusterVersion }: Release, outcome: string): Check {
  const what = "the old build on an upgraded directory";
  if (clusterVersion === clusterVersionMax) return same(what, "starts", outcome);
  const rejection =
    /has format version \d+, this node reads \d+|has (?:formats of level|cluster version) \d+, and this release reads/;
  return check(what, "rejects its format", outcome, rejection.test(outcome));
}

/** Starts the old build on an upgraded directory, and returns "starts" or its error. Then restarts this build. */
async function downgrade(old: Build, [node]: readonly StagedNode[]): Promise<string> {
  if (node === undefined) return "there is no node";
  await node.stop();
  const message = await node.start([], old.binary).then(
    () => "starts",
    (cause: unknown) => messageOf(cause),
  );
  await node.stop();
  await node.start();
  return message;
}

/** Transfers leadership to each node. Returns how many became leader and accepted a write. */
async function leadInRotation(nodes: readonly StagedNode[]): Promise<number> {
  let led = 0;
  for (const node of nodes) {
    const isLeading = await eventually(15_000, async () => {
      const leader = await leaderOf(nodes);
      if (leader !== node) await post(`${leader.url}/cluster/transfer`, { to: node.id }, "5s");
      return leader === node;
    });
    const written = await fetch(`${node.url}/key/led-by`, { method: "PUT", body: node.id });
    if (isLeading && written.status === 204) led++;
  }
  return led;
}
