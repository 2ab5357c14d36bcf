/**
 * @module
 * The rates of groups and `tx.list`, while a cluster is upgraded to the version that has them, and afterwards.
 */

import { BalsaClient, BalsaError } from "../../../src/client/index.ts";
import type { StagedNode } from "../../stage/stage.ts";
import { type Check, same } from "../experiment.ts";

const name = "grouped";
const giveUpMs = 60_000;

/** Call while an old member remains. */
export function rejectedFeatureChecks(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  return checksAt(nodes, "beside an old member", "ROUTE_NOT_FOUND, ROUTE_NOT_FOUND", 0);
}

/** Call once all members are upgraded. The calls wait for the cluster version by themselves. */
export function acceptedFeatureChecks(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  return checksAt(nodes, "on the new nodes", "applied, applied", nodes.length);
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
  const keys = await client.count({ prefix: "listed/" });
  return [
    same(
      `an add with a rate and a tx.list at each node, ${when}`,
      nodes.map(() => wanted).join("; "),
      outcomes.join("; "),
    ),
    same(`their items and keys, ${when}`, `${applied} and ${applied}`, `${waiting} and ${keys}`),
  ];
}

async function outcomesAt({ id, url }: StagedNode): Promise<string> {
  await using client = new BalsaClient({ endpoints: [url], timeoutMs: giveUpMs });
  const calls = [
    client.queue<string>(name).add(id, { group: { id: "tenant", concurrency: 1, rate: { max: 1, per: "1s" } } }),
    client.transact(async (tx) => {
      await tx.list({ prefix: `listed/${id}/` });
      tx.put(`listed/${id}/key`, "");
    }),
  ];
  return (await Promise.all(calls.map((call) => call.then(() => "applied", outcomeOf)))).join(", ");
}

function outcomeOf(cause: unknown): string {
  return cause instanceof BalsaError && cause.outcome === "not-applied" ? cause.code : String(cause);
}
