/**
 * @module
 * Items with an `orderingKey` in the hands of an earlier release's worker.
 */

import { BalsaClient } from "../../../src/client/index.ts";
import { eventually, type StagedNode } from "../../stage/stage.ts";
import { type Check, same } from "../experiment.ts";

const name = "ordered";
const options = { orderingKey: "key" };
const giveUpMs = 60_000;

/** Adds an item at each node. The first attempt at each fails, which lets a plain item be overtaken. */
export async function lineCheck(nodes: readonly StagedNode[], worker: BalsaClient): Promise<Check> {
  for (const { id, url } of nodes) {
    await using client = new BalsaClient({ endpoints: [url], timeoutMs: giveUpMs });
    await client.queue<string>(name).add(id, options);
  }
  const wanted = nodes.flatMap(({ id }) => [id, id]);
  const runs: string[] = [];
  const task = worker.queue<string>(name).work(
    (value, { attempt }) => {
      runs.push(value);
      if (attempt === 1) throw new Error("the first attempt fails");
    },
    { concurrency: nodes.length, backoff: "10ms", onError: () => undefined },
  );
  await eventually(giveUpMs, () => runs.length >= wanted.length);
  await task.stop();
  return same("lines: attempts of an old worker", wanted.join(", "), runs.join(", "));
}
