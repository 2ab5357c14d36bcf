/**
 * @module
 * Experiment: kills all nodes at once under load and restarts them, then does the same with a single node.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { Load, resumedAfter } from "../../stage/load/load.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { leaderOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { type Check, type Experiment, withinMs } from "../experiment.ts";
import { lossChecks } from "./load-checks.ts";

const writers = 64;
const loadMs = 4_000;
const readyMsMax = 10_000;

export const restart: Experiment = {
  name: "restart",
  claim: "After a kill -9 of every node, the cluster continues where it was with nothing acknowledged lost.",
  does:
    `Three nodes under load of ${writers} connections for ${loadMs / 1_000} s, kill -9 of all at once, all started again on ` +
    "their directories without flags; every acknowledged write is read on each. Then the same with one node alone.",
  async run(stage: Stage) {
    const three = await stage.cluster(3);
    const checks = await killAll(three, "three");
    await Promise.all(three.map((node) => node.kill()));
    return [...checks, ...(await killAll(await stage.cluster(1), "alone"))];
  },
};

async function killAll(nodes: readonly StagedNode[], name: string): Promise<readonly Check[]> {
  const load = new Load(nodes, { writers, prefix: name });
  await sleep(loadMs);
  // The load continues, so writes are interrupted in flight.
  await Promise.all(nodes.map((node) => node.kill()));
  const startedAt = now();
  await Promise.all(nodes.map((node) => node.start()));
  const readyMs = now() - startedAt;
  await leaderOf(nodes);
  await load.writesAfter(startedAt, readyMsMax);
  const report = await load.stop();
  return [
    withinMs(`${name}: all ready again`, readyMsMax, readyMs),
    withinMs(`${name}: writes again after the restart`, readyMsMax, resumedAfter(startedAt, report)),
    ...(await lossChecks(nodes, report)).map((one) => ({ ...one, what: `${name}: ${one.what}` })),
  ];
}
