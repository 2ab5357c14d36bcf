/**
 * @module
 * Items with an `orderingKey` through an upgrade: every node rejects them until the cluster version allows lines.
 */

import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { addOperation, BalsaClient } from "../../../src/client/index.ts";
import { eventually, type StagedNode } from "../../stage/stage.ts";
import { type Check, same } from "../experiment.ts";

const name = "ordered";
const options = { orderingKey: "key" };
const giveUpMs = 60_000;
/** Another error, such as that of an election, would not show that the node rejects lines. */
const rejection = /cluster version|joinsLine/;

/** The first `upgraded` nodes run this build, and the others a release without lines. */
export async function rejectedLineChecks(nodes: readonly StagedNode[], upgraded: number): Promise<readonly Check[]> {
  const checks: Check[] = [];
  for (const [at, { id, url }] of nodes.entries()) {
    await using client = new BalsaClient({ endpoints: [url], timeoutMs: giveUpMs });
    const queue = client.queue<string>(name);
    const calls = [queue.add("early", options), client.txn({ then: [addOperation(queue, "early", options)] })];
    const outcomes = await Promise.all(calls.map((call) => call.then(() => "added", outcomeOf)));
    const { items } = await client.keysPage({ prefix: `balsa/queue/${name}/` });
    const what = `lines: add and addOperation at the ${at < upgraded ? "new" : "old"} ${id}, with ${upgraded} upgraded`;
    checks.push(same(what, "not-applied, not-applied; 0 keys", `${outcomes.join(", ")}; ${items.length} keys`));
  }
  return checks;
}

function outcomeOf(cause: unknown): string {
  return cause instanceof BalsaError && rejection.test(cause.message) ? cause.outcome : messageOf(cause);
}

/** Adds an item at each node. The first attempt at each fails, which lets a plain item be overtaken. */
export async function acceptedLineCheck(nodes: readonly StagedNode[], worker: BalsaClient): Promise<Check> {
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
  return same("lines: attempts after the upgrade", wanted.join(", "), runs.join(", "));
}
