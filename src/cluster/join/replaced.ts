/**
 * @module
 * Stops a node whose member has been replaced by another data directory. The old process no longer takes part in Raft,
 * but could still serve stale data to clients.
 */

import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { JsonAnswer } from "./http-exchange.ts";
import { membersIn, type NodeCalls, type NodePlace } from "./node-calls.ts";

const askTimeoutMs = 5_000;

export interface Place {
  readonly id: string;
  readonly clusterId: string;
  readonly incarnation: string;
  readonly calls: NodeCalls;
  /** This node's own HTTP endpoint. */
  readonly own: NodePlace;
  /** URLs of other nodes, in addition to the known members. */
  readonly peers: readonly string[];
  /** A node that is not ready for this long checks whether it was replaced. */
  readonly silenceMs: number;
  readonly signal: AbortSignal;
}

/** Rejects with a StartError once a leader confirms that this node was replaced. Resolves when `signal` aborts. */
export async function endWhenReplaced(place: Place): Promise<void> {
  const { own, silenceMs, signal, id, clusterId } = place;
  let isUnready = false;
  while (!signal.aborted) {
    await sleep(silenceMs, signal, { background: true });
    const wasUnready = isUnready;
    isUnready = (await ask(place, own, "readyz"))?.status !== 200;
    if (!wasUnready || !isUnready) continue;
    const others = membersIn(await ask(place, own, "status")).flatMap((member) =>
      member.id === id ? [] : [member.httpAddr],
    );
    for (const node of new Set([...others, ...place.peers])) {
      const status = await ask(place, node, "status");
      if (status?.body["clusterId"] !== clusterId || !(await isReplacedAt(node, place))) continue;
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
async function isReplacedAt(node: NodePlace, place: Place): Promise<boolean> {
  const { calls, id, incarnation, signal } = place;
  const listed = membersIn(await ask(place, node, "cluster/members")).find((member) => member.id === id);
  if (listed === undefined) return false;
  const { httpAddr, raftAddr } = listed;
  const body = { httpAddr, raftAddr, incarnation };
  const asked = calls.ask("PATCH", node, `/cluster/members/${id}`, body, { timeoutMs: askTimeoutMs, signal });
  return (await asked.catch(() => null))?.body["code"] === "MEMBER_EXISTS";
}

async function ask({ calls, signal }: Place, node: NodePlace, path: string): Promise<JsonAnswer | null> {
  return await calls.ask("GET", node, `/${path}`, undefined, { timeoutMs: askTimeoutMs, signal }).catch(() => null);
}
