/**
 * @module
 * What the experiments on lines and groups check at their end.
 */

import type { BalsaClient } from "../../../src/client/index.ts";
import { type StagedNode, until } from "../../stage/stage.ts";
import { type Check, check, none } from "../experiment.ts";
import type { Fault } from "./revisions.ts";

const giveUpMs = 60_000;

export function faultChecks(kinds: readonly string[], faults: readonly Fault[]): readonly Check[] {
  return kinds.map((kind) => {
    const found = faults.filter((fault) => fault.kind === kind);
    return none(kind, found.length, found[0]?.detail);
  });
}

/** Reads each status twice, because one that is taken during an apply mixes two indices. */
export async function stateCheck(client: BalsaClient, nodes: readonly StagedNode[]): Promise<Check> {
  const read = () => Promise.all(nodes.map(({ url }) => client.status(new URL(url))));
  const hashes = await until(giveUpMs, async () => {
    const [before, after] = [await read(), await read()];
    const indices = new Set([...before, ...after].flatMap((status) => [status["appliedIndex"], status["commitIndex"]]));
    return indices.size === 1
      ? after.map((status) => (status["storage"] as { stateHash: number }).stateHash)
      : undefined;
  });
  const areEqual = typeof hashes?.[0] === "number" && new Set(hashes).size === 1;
  return check("state hashes of the nodes", "equal", hashes?.join(", ") ?? "no common index", areEqual);
}
