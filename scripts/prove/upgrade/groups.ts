/**
 * @module
 * Groups, batches and wide transactions, while a cluster is upgraded to the version that has them, and afterwards.
 */

import { BalsaClient, BalsaError } from "../../../src/client/index.ts";
import type { StagedNode } from "../../stage/stage.ts";
import { type Check, same } from "../experiment.ts";

const name = "grouped";
const giveUpMs = 60_000;
const widePuts = 129;

/** Call while an old member remains. */
export function rejectedGroupChecks(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  return checksAt(nodes, "beside an old member", "ROUTE_NOT_FOUND, ROUTE_NOT_FOUND, BAD_REQUEST", 0);
}

/** Call once all members are upgraded. The calls wait for the cluster version by themselves. */
export function acceptedGroupChecks(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  return checksAt(nodes, "on the new nodes", "applied, applied, applied", nodes.length);
}

/** `applied` is the number of nodes at which the calls succeed. */
async function checksAt(
  nodes: readonly StagedNode[],
  when: string,
  wanted: string,
  applied: number,
): Promise<readonly Check[]> {
  const outcomes = await Promise.all(nodes.map(outcomesAt));
  await using client = new BalsaClient({ endpoints: nodes.map(({ url }) => url) });
  const { waiting } = await client.queue(name).counts();
  const keys = await client.count({ prefix: "wide/" });
  return [
    same(
      `a group's add, a batch and a wide transaction at each node, ${when}`,
      nodes.map(() => wanted).join("; "),
      outcomes.join("; "),
    ),
    same(`their items and keys, ${when}`, `${2 * applied} and ${widePuts * applied}`, `${waiting} and ${keys}`),
  ];
}

async function outcomesAt({ id, url }: StagedNode): Promise<string> {
  await using client = new BalsaClient({ endpoints: [url], timeoutMs: giveUpMs });
  const queue = client.queue<string>(name);
  const then = Array.from({ length: widePuts }, (_, at) => ({ put: { key: `wide/${id}/${at}`, value: "" } }));
  const calls = [
    queue.add(id, { group: { id: "tenant", concurrency: 1 } }),
    queue.addBatch(id, [{ value: id }]),
    client.txn({ then }),
  ];
  return (await Promise.all(calls.map((call) => call.then(() => "applied", outcomeOf)))).join(", ");
}

function outcomeOf(cause: unknown): string {
  return cause instanceof BalsaError && cause.outcome === "not-applied" ? cause.code : String(cause);
}
