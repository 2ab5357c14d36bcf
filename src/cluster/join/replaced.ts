/**
 * @module
 * Stops a node whose member has been replaced by another data directory. The old process no longer takes part in Raft,
 * but could still serve stale data to clients.
 */

import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { JsonResponse } from "./http-exchange.ts";
import { membersIn, type NodeCalls, type NodeEndpoint } from "./node-calls.ts";

const requestTimeoutMs = 5_000;

export interface ReplacementCheck {
  readonly id: string;
  readonly clusterId: string;
  readonly incarnation: string;
  readonly calls: NodeCalls;
  /** This node's own HTTP endpoint. */
  readonly own: NodeEndpoint;
  /** URLs of other nodes, in addition to the known members. */
  readonly peers: readonly string[];
  /** A node that is not ready for this long checks whether it was replaced. */
  readonly silenceMs: number;
  readonly signal: AbortSignal;
}

/** Rejects with a StartError once a leader confirms that this node was replaced. Resolves when `signal` aborts. */
export async function watchForReplacement(check: ReplacementCheck): Promise<void> {
  const { own, silenceMs, signal, id, clusterId } = check;
  let isUnready = false;
  while (!signal.aborted) {
    await sleep(silenceMs, signal, { background: true });
    const wasUnready = isUnready;
    isUnready = (await tryGet(check, own, "readyz"))?.status !== 200;
    if (!wasUnready || !isUnready) continue;
    const others = membersIn(await tryGet(check, own, "status")).flatMap((member) =>
      member.id === id ? [] : [member.httpAddr],
    );
    for (const node of new Set([...others, ...check.peers])) {
      const status = await tryGet(check, node, "status");
      if (status?.body["clusterId"] !== clusterId || !(await isReplacedAt(node, check))) continue;
      throw new StartError(
        `another data directory is ${id} in its cluster by now. Keep this process stopped; its directory can be removed`,
      );
    }
  }
}

/**
 * Probes with an update that repeats the member's current addresses. It changes nothing, and is rejected if the
 * incarnation differs.
 */
async function isReplacedAt(node: NodeEndpoint, check: ReplacementCheck): Promise<boolean> {
  const { calls, id, clusterId, incarnation, signal } = check;
  const listed = membersIn(await tryGet(check, node, "cluster/members")).find((member) => member.id === id);
  if (listed === undefined) return false;
  const { httpAddr, raftAddr } = listed;
  const body = { httpAddr, raftAddr, incarnation };
  const limits = { timeoutMs: requestTimeoutMs, signal, memberOf: clusterId };
  const pending = calls.request("PATCH", node, `/cluster/members/${id}`, body, limits);
  return (await pending.catch(() => null))?.body["code"] === "MEMBER_EXISTS";
}

async function tryGet(
  { calls, clusterId, signal }: ReplacementCheck,
  node: NodeEndpoint,
  path: string,
): Promise<JsonResponse | null> {
  return await calls
    .request("GET", node, `/${path}`, undefined, { timeoutMs: requestTimeoutMs, signal, memberOf: clusterId })
    .catch(() => null);
}
