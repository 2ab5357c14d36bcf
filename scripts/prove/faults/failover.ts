/**
 * @module
 * Experiment: the leader is killed ten times under load.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { Load, resumedAfter, verifyOn } from "../../stage/load/load.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { leaderOf, type Stage, type StagedNode, until } from "../../stage/stage.ts";
import { formatCount, formatMs, median } from "../../stage/table.ts";
import { type Check, check, type Experiment, lossChecks, withinMs } from "../experiment.ts";

const kills = 10;
const writers = 64;
const settleMs = 1_000;
const resumeMsMax = 2_000;
const medianMsMax = 1_000;
const giveUpMs = 20_000;

export const failover: Experiment = {
  name: "failover",
  claim: "When the leader is killed, the others write again within 2 s, and nothing acknowledged is lost.",
  does:
    `Three nodes under load of ${writers} connections; kill -9 of the leader ${kills} times, each killed node started ` +
    "again on its directory; then every acknowledged write is read on each node by itself.",
  async run(stage: Stage) {
    const nodes = await stage.cluster(3);
    const load = new Load({ urls: nodes.map((node) => node.url), writers, readers: 0, prefix: "failover" });
    try {
      return await killLeaders(nodes, load);
    } finally {
      await load.terminate();
    }
  },
};

async function killLeaders(nodes: readonly StagedNode[], load: Load): Promise<readonly Check[]> {
  const killedAt: number[] = [];
  const caughtUpMs: number[] = [];
  for (let round = 0; round < kills; round++) {
    await sleep(settleMs);
    const leader = await leaderOf(nodes);
    killedAt.push(now());
    await leader.kill();
    if (!(await load.writesAfter(killedAt[round] ?? 0, giveUpMs))) break;
    caughtUpMs.push(await restartAndCatchUp(leader, nodes));
  }
  const report = await load.stop();
  const gaps = killedAt.map((time) => resumedAfter(time, report));
  const verdicts = await verifyOn(nodes, load.prefix, report);
  const written = formatCount(report.writer.length);
  return [
    check("leaders killed", String(kills), String(killedAt.length), killedAt.length === kills),
    withinMs("writes again, median", medianMsMax, median(gaps)),
    withinMs("writes again, longest", resumeMsMax, Math.max(...gaps)),
    { what: "each", wanted: "", measured: gaps.map(formatMs).join(", "), holds: true },
    withinMs("killed node caught up after its restart, longest", giveUpMs, Math.max(...caughtUpMs)),
    check("acknowledged / rejected / unknown", "", `${written} / ${report.rejected} / ${report.unknown}`, true),
    ...lossChecks(
      verdicts,
      nodes.map((node) => node.id),
    ),
  ];
}

/** Time from the restart until the node has applied what was committed then; Infinity on timeout. */
async function restartAndCatchUp(killed: StagedNode, nodes: readonly StagedNode[]): Promise<number> {
  const startedAt = now();
  const views = await Promise.all(nodes.filter((node) => node !== killed).map((node) => node.status()));
  const committed = Math.max(...views.map((view) => view?.commitIndex ?? 0));
  await killed.start();
  const done = await until(giveUpMs, async () => {
    const view = await killed.status();
    return view !== null && view.appliedIndex >= committed ? true : undefined;
  });
  return done === undefined ? Number.POSITIVE_INFINITY : now() - startedAt;
}
