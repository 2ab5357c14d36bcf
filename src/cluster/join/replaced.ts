/**
 * @module
 * Stops a node whose member has been replaced by another data directory. The old process no longer takes part in Raft,
 * but could still serve stale data to clients.
 *
 * It counts in no quorum, and exits after 10 to 20 election timeouts.
 */

import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { type AnnounceDependencies } from "./announce.ts";
import { membersIn, type NodeCallOptions, type NodeEndpoint } from "./node-calls.ts";

const requestTimeoutMs = 5_000;

export interface ReplacementCheck extends Pick<AnnounceDependencies, "clusterId" | "calls" | "own" | "signal"> {
  readonly id: string;
  readonly incarnation: string;
  /** URLs of other nodes, in addition to the known members. */
  readonly peers: readonly string[];
  /** A node that is not ready for this long checks whether it was replaced. */
  readonly silenceMs: number;
}

/** Rejects with a StartError once a leader confirms that this node was replaced. Resolves when `signal` aborts. */
export async function watchForReplacement(check: ReplacementCheck): Promise<void> {
  const { calls, own, silenceMs, signal, id, clusterId } = check;
  const limits = { timeoutMs: requestTimeoutMs, signal, memberOf: clusterId };
  let isUnready = false;
  while (!signal.aborted) {
    await sleep(silenceMs, signal, { background: true });
    const wasUnready = isUnready;
    isUnready = (await calls.tryGet(own, "/readyz", limits))?.status !== 200;
    if (!wasUnready || !isUnready) continue;
    const others = membersIn(await calls.tryGet(own, "/status", limits)).flatMap((member) =>
      member.id === id ? [] : [member.httpAddr],
    );
    for (const node of new Set([...others, ...check.peers])) {
      const status = await calls.tryGet(node, "/status", limits);
      if (status?.body["clusterId"] !== clusterId || !(await isReplacedAt(node, check, limits))) continue;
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
async function isReplacedAt(
  node: NodeEndpoint,
  { calls, id, incarnation }: ReplacementCheck,
  limits: NodeCallOptions,
): Promise<boolean> {
  const listed = membersIn(await calls.tryGet(node, "/cluster/members", limits)).find((member) => member.id === id);
  if (listed === undefined) return false;
  const { httpAddr, raftAddr } = listed;
  const body = { httpAddr, raftAddr, incarnation };
  const pending = calls.request("PATCH", node, `/cluster/members/${id}`, body, limits);
  return (await pending.catch(() => null))?.body["code"] === "MEMBER_EXISTS";
}
