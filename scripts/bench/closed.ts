/**
 * @module
 * `npm run bench -- --closed`: what TLS on both ports and tokens cost, against the same cluster without them.
 */

import { AuthCluster } from "../stage/auth-cluster.ts";
import type { LoadTool } from "../stage/load/scenario.ts";
import type { Stage } from "../stage/stage.ts";
import { type Comparison, renderComparison } from "./comparison.ts";
import { compare, openSide, type Side, sideOf } from "./slices.ts";

/** Long slices: each starts with 64 TLS handshakes, which programs with persistent connections do only once. */
const sliceSeconds = 5;

/** Fails if requests failed. */
export async function benchClosed(stage: Stage, tool: LoadTool, pairs: number): Promise<Comparison> {
  const sides = { ours: await securedSide(stage), theirs: await openSide(stage) };
  const compared = await compare(tool, sides, { all: true, pairs, seconds: sliceSeconds }, stage.log);
  const { text, holds } = renderComparison(compared, undefined);
  return { text: `this: with TLS and tokens; the other: without\n${text}`, holds };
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
