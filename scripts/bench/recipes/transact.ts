/**
 * @module
 * The part `transact`: adds 1 to a number through `transact`, and through `update`.
 */

import { inLanes } from "../../stage/concurrency.ts";
import type { Stage } from "../../stage/stage.ts";
import { settle } from "../settle.ts";
import { startCluster } from "./loads.ts";
import { alternate, renderRows, rowsOf, type Variant } from "./pairs.ts";

const pairsPerRound = 8;
const callsPerSlice = 100;
const loads = { "one caller": 1, "50 callers on one key": 50 };

export async function benchTransact(stage: Stage, { rounds }: { rounds: number }): Promise<string> {
  const cluster = await startCluster(stage);
  const { client, pids } = cluster;
  const key = "counter";
  const increments = [
    () => client.transact(async (tx) => tx.putJson(key, ((await tx.getJson<number>(key)) ?? 0) + 1)),
    () => client.update<number>(key, (now = 0) => now + 1),
  ];
  let calls = 0;
  const variants = increments.map(
    (increment): Variant => ({
      pids,
      async turn(measure) {
        for (const [load, callers] of Object.entries(loads)) {
          await measure(load, callsPerSlice, () => inLanes(callers, callsPerSlice, increment));
          calls += callsPerSlice;
        }
      },
    }),
  );
  await settle(pids);
  const [transacted, updated] = await alternate(variants, rounds * pairsPerRound, stage.log);
  await cluster.checkLeader();
  if ((await client.getJson(key)) !== calls) throw new Error("an increment was lost or doubled");
  return renderRows("update", rowsOf("transact", transacted, updated));
}
