/**
 * @module
 * `npm run bench -- --closed`: what TLS on both ports and tokens cost, against the same cluster without them.
 */

import { AuthCluster } from "../stage/auth-cluster.ts";
import { autocannonTool } from "../stage/load/autocannon.ts";
import { findWrk } from "../stage/load/wrk.ts";
import { busyWarning, describeMachine, MachineLoad } from "../stage/machine-load.ts";
import { type LogProgress, withProgressLog } from "../stage/progress-log.ts";
import { Stage } from "../stage/stage.ts";
import { type Comparison, renderComparison } from "./comparison.ts";
import { compare, openSide, type Side, sideOf } from "./slices.ts";

/** Long slices: each starts with 64 TLS handshakes, which programs with persistent connections do only once. */
const sliceSeconds = 5;

/** Prints the comparison. False when requests failed. */
export async function benchClosed(pairs: number): Promise<boolean> {
  process.stderr.write(`${await describeMachine()}\n`);
  const load = new MachineLoad();
  const { text, holds } = await withProgressLog((log) => measureClosed(pairs, log));
  const warning = busyWarning(load.othersShare());
  process.stdout.write(
    `this: with TLS and tokens; the other: without\n${text}${warning === "" ? "" : `  ${warning}\n`}`,
  );
  return holds;
}

async function measureClosed(pairs: number, log: LogProgress): Promise<Comparison> {
  const stage = new Stage(undefined, log);
  try {
    const tool = (await findWrk(stage.directory)) ?? autocannonTool;
    const sides = { ours: await securedSide(stage), theirs: await openSide(stage) };
    return renderComparison(await compare(tool, sides, { all: true, pairs, seconds: sliceSeconds }, log), undefined);
  } finally {
    await stage.close();
  }
}

/** The secured cluster. Its nodes also accept plain HTTP, which the script uses to inspect them. */
async function securedSide(stage: Stage): Promise<Side> {
  const cluster = await AuthCluster.create(stage, "closed");
  await cluster.startAll("both", "accepted");
  await cluster.settle(cluster.client(false));
  await cluster.createToken("root", ["--admin"]);
  await cluster.createToken("load", ["--read", "", "--write", ""]);
  const token = cluster.tokens.get("load") ?? "";
  const side = await sideOf(cluster.nodes, (url) => url.replace("http://", "https://"));
  return { ...side, targets: side.targets.map((each) => ({ ...each, scenario: { ...each.scenario, token } })) };
}
