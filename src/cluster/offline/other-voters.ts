/**
 * @module
 * Checks whether other voters of a supposedly lost cluster are still running.
 */

import { Agent } from "node:https";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { Configuration } from "../../raft/types.ts";
import { exchangeJson } from "../join/http-exchange.ts";

const requestTimeoutMs = 2_000;
/** Skips certificate verification: the request carries no secret, and only reads the cluster id. */
const unverifiedAgent = new Agent({ rejectUnauthorized: false });

export interface OtherVoter {
  readonly id: string;
  /** Its `host:port` in the configuration. */
  readonly httpAddr: string;
}

/** Returns the other voters in any of the configurations, which are ordered oldest first. */
export function otherVoters(nodeId: string, configurations: readonly Configuration[]): readonly OtherVoter[] {
  const found = new Map<string, OtherVoter>();
  for (const { voters, votersOutgoing, members } of configurations) {
    for (const id of [...voters, ...votersOutgoing]) found.set(id, { id, httpAddr: members[id]?.httpAddr ?? "" });
  }
  found.delete(nodeId);
  return [...found.values()];
}

/** Probes all voters concurrently. Throws a StartError that names those that respond. */
export async function requireNoneRunning(
  { nodeId, clusterId }: { readonly nodeId: string; readonly clusterId: string },
  voters: readonly OtherVoter[],
): Promise<void> {
  const probes = voters.map(async ({ id, httpAddr }) => {
    return (await mayBeRunning(httpAddr, clusterId)) ? [`${id} responds at ${httpAddr}`] : [];
  });
  const responses = await Promise.allSettled(probes);
  const running = responses.flatMap((response) => (response.status === "fulfilled" ? response.value : []));
  if (running.length === 0) return;
  throw new StartError(
    `${running.join(", ")}: if a majority can still be started, start ${nodeId} with it. If not, compare the revisions ` +
      "(balsa status), stop all nodes, and recover the one with the highest",
  );
}

/** Also true if a node responds there but does not reveal its cluster id without authentication. */
async function mayBeRunning(httpAddr: string, clusterId: string): Promise<boolean> {
  const plain = await exchangeJson("GET", `http://${httpAddr}/status`, undefined, { timeoutMs: requestTimeoutMs });
  const requiresTls = plain.status === 400;
  const { body } = requiresTls
    ? await exchangeJson("GET", `https://${httpAddr}/status`, undefined, {
        timeoutMs: requestTimeoutMs,
        agent: unverifiedAgent,
      })
    : plain;
  return typeof body["clusterId"] === "string" ? body["clusterId"] === clusterId : typeof body["code"] === "string";
}
