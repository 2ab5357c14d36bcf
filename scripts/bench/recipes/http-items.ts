/**
 * @module
 * The part `http-items`: the nodes' CPU time for an add over HTTP, against that for a lone `queue.add`.
 */

import { randomUUID } from "node:crypto";
import { Agent } from "node:http";
import { inLanes } from "../../stage/concurrency.ts";
import { call, describeResult, statusIn } from "../../stage/http-call.ts";
import type { Stage } from "../../stage/stage.ts";
import { median } from "../../stage/table.ts";
import { markdown } from "../report.ts";
import { settle } from "../settle.ts";
import { formatSpread } from "../spread.ts";
import { itemValue, startCluster } from "./loads.ts";
import { alternate, ratioOf, type Variant } from "./pairs.ts";

const pairsPerRound = 4;
const addsPerSlice = 400;
const timeoutMs = 60_000;

/** One add is in flight at a time, because concurrent calls of `queue.add` share a transaction. */
export async function benchHttpItems(stage: Stage, { rounds }: { rounds: number }): Promise<string> {
  const cluster = await startCluster(stage);
  const { client, pids } = cluster;
  const agent = new Agent({ keepAlive: true });
  stage.defer(() => agent.destroy());
  const request = { agent, method: "POST", url: `${cluster.url}/queue/mails/items`, timeoutMs } as const;
  const post = async (headers: Record<string, string>): Promise<void> => {
    const response = await call({ ...request, body: JSON.stringify(itemValue), headers });
    if (statusIn(response) !== 200) throw new Error(`an add has failed: ${describeResult(response)}`);
  };
  const queue = client.queue<string>("mails");
  // The baseline is a neighbour of both others.
  const adds: Readonly<Record<string, () => Promise<unknown>>> = {
    "over HTTP": () => post({}),
    "queue.add": () => queue.add(itemValue),
    "over HTTP, with Idempotency-Key": () => post({ "idempotency-key": randomUUID() }),
  };
  const variants = Object.values(adds).map(
    (add): Variant => ({ pids, turn: (measure) => measure("add", addsPerSlice, () => inLanes(1, addsPerSlice, add)) }),
  );
  await settle(pids);
  const measured = await alternate(variants, rounds * pairsPerRound, stage.log);
  await cluster.checkLeader();

  const baseline = measured[1]?.get("add") ?? [];
  const rows = Object.keys(adds).map((title, at) => {
    const slices = measured[at]?.get("add") ?? [];
    const ms = median(slices.map(({ nodesMs }) => nodesMs)) / addsPerSlice;
    return [
      title,
      ms.toFixed(2),
      slices === baseline ? "" : formatSpread(ratioOf({ title, slices, baseline }, "nodesMs")),
    ];
  });
  const table = markdown([["", "the nodes' CPU time, ms an add", "ratio to queue.add"], ...rows]);
  return `${table}\nA ratio is the median of ${baseline.length} pairs, with its 95 % confidence interval. The target is at most 1.5.\n`;
}
