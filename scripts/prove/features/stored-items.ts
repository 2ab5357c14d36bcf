/**
 * @module
 * An earlier release stores a queue's items in each state. This build reads and runs them in the upgraded cluster.
 */

import { BalsaClient, type Task } from "../../../src/client/index.ts";
import { eventually, type StagedNode } from "../../stage/stage.ts";
import { type Check, same } from "../experiment.ts";
import { clientOf, type OldBuild } from "./stored-upgrade.ts";

const giveUpMs = 60_000;
const ignore = (): void => undefined;

/** Leaves an item in each state, with the old client. Call the result once `nodes` are upgraded. */
export async function storeItems(
  old: OldBuild,
  nodes: readonly StagedNode[],
): Promise<() => Promise<readonly Check[]>> {
  const Client = await clientOf(old);
  const endpoints = nodes.map((node) => node.url);
  await using client = new Client({ endpoints });
  const queue = client.queue<string>("stored");
  const runOnce = async (id: string, work: (onRun: () => void) => unknown): Promise<void> => {
    await queue.add(id, { id });
    await new Promise<void>(work);
  };
  for (const [id, attempts] of [["dead", 1] as const, ["failed", 2] as const]) {
    const fail = (): Promise<never> => Promise.reject(new Error("no"));
    await runOnce(id, (onStop) => {
      const task: Task = queue.work(fail, { attempts, backoff: "1h", onError: () => void task.stop().then(onStop) });
    });
  }
  const crashing = new Client({ endpoints });
  await runOnce("crashed", (onRun) =>
    crashing.queue("stored").work(() => new Promise(() => onRun()), { ttl: "2s", onError: ignore }),
  );
  crashing.close();
  await queue.add("waiting", { id: "waiting" });
  await queue.add("delayed", { id: "delayed", delay: "1h" });
  return () => storedChecks(endpoints);
}

async function storedChecks(endpoints: readonly string[]): Promise<readonly Check[]> {
  await using client = new BalsaClient({ endpoints });
  const queue = client.queue<string>("stored");
  const states: string[] = [];
  await eventually(giveUpMs, async () => (await queue.counts()).running === 0);
  for (const id of ["waiting", "delayed", "failed", "crashed", "dead"]) {
    const item = await queue.get(id);
    states.push(`${item?.value}: ${item?.state} ${item?.attempts}`);
  }
  await queue.retry("dead");
  const runs: string[] = [];
  const task = queue.work((value, { attempt }) => void runs.push(`${value} ${attempt}`), { onError: ignore });
  await eventually(giveUpMs, () => runs.length >= 3);
  await task.stop();
  return [
    same(
      "queue: states and attempts of the items that the old client stored",
      "waiting: waiting 0, delayed: waiting 0, failed: waiting 1, crashed: waiting 1, dead: dead 1",
      states.join(", "),
    ),
    same("queue: those that run, with their attempt", "crashed 2, dead 1, waiting 1", runs.sort().join(", ")),
  ];
}
