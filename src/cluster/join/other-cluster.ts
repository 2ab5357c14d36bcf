/**
 * @module
 * Prevents a bootstrap node from starting a second cluster beside an existing one, even if its directory is lost and
 * its peers are not up yet.
 */

import { realClock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { NodeOrigin } from "../../storage/directory/data-directory.ts";
import { LostBootstrapNodeError } from "../host/end-cause.ts";
import type { OptionSyntax } from "../options/option-names.ts";
import { type AnnounceDependencies, type NodeLocation } from "./announce.ts";
import { detailOf } from "./http-exchange.ts";
import { authAdvice, type NodeCalls, type NodeEndpoint, TlsCallError } from "./node-calls.ts";

/** Short, so that a peer that is down does not delay a new cluster. */
const requestTimeoutMs = 2_000;
/** A node that has just started does not list its members yet. */
const membersWaitMsMax = 5_000;
const pollMs = 500;

export interface FoundCluster {
  readonly url: string;
  readonly clusterId: string;
  readonly members: readonly Readonly<Record<string, unknown>>[];
  readonly revision: number;
  readonly hasLeader: boolean;
  /** Whether the node has applied its entire log. Only then does `revision` 0 mean that nothing was ever stored. */
  readonly isApplied: boolean;
}

/**
 * Returns a cluster other than `ownClusterId` that one of the endpoints belongs to, or null. Throws a StartError if an
 * endpoint denies access and no other lists members.
 */
export async function findCluster(
  calls: NodeCalls,
  nodes: readonly NodeEndpoint[],
  ownClusterId: string | null,
): Promise<FoundCluster | null> {
  const deadlineMs = realClock.monotonic() + membersWaitMsMax;
  for (;;) {
    const results = await Promise.allSettled(nodes.map((node) => clusterAt(calls, node)));
    const denied = results.find((response) => response.status === "rejected" && response.reason instanceof StartError);
    const responses = results.map((response) => (response.status === "fulfilled" ? response.value : null));
    const others = responses
      .filter((response) => response !== null)
      .filter(({ clusterId }) => clusterId !== ownClusterId);
    const listing = others.filter(({ members }) => members.length > 0);
    const withMembers = listing.find(({ hasLeader }) => hasLeader) ?? listing[0];
    const [found] = others;
    if (withMembers === undefined && denied?.status === "rejected") throw denied.reason;
    if (withMembers !== undefined || found === undefined || realClock.monotonic() >= deadlineMs)
      return withMembers ?? found ?? null;
    await sleep(pollMs);
  }
}

/** Throws a StartError if the endpoint denies access, because it may belong to a cluster. */
async function clusterAt(calls: NodeCalls, node: NodeEndpoint): Promise<FoundCluster | null> {
  const response = await calls
    .request("GET", node, "/status", undefined, { timeoutMs: requestTimeoutMs })
    .catch((cause: unknown) => {
      throw cause instanceof TlsCallError ? accessDeniedError(node, cause.message) : cause;
    });
  const { status, body, url } = response;
  const isDenied = [401, 403, 421].includes(status) || (status === 400 && typeof body["code"] === "string");
  if (isDenied) throw accessDeniedError(url, `${detailOf(response)}${authAdvice(status)}`);
  const { clusterId, members, revision, leader, lastLogIndex, appliedIndex } = body;
  if (typeof clusterId !== "string") return null;
  return {
    url,
    clusterId,
    members: Array.isArray(members) ? members : [],
    revision: Number(revision),
    hasLeader: typeof leader === "object" && leader !== null,
    isApplied: lastLogIndex === appliedIndex,
  };
}

function accessDeniedError(node: NodeEndpoint, reason: string): StartError {
  return new StartError(`a cluster may be known at ${node}, which rejects this node: ${reason}`);
}

/**
 * Returns how to rejoin if the cluster lists this id at exactly these addresses, else null. So a mistyped id cannot
 * replace another member.
 */
export function rejoinPlan(
  { url, members }: FoundCluster,
  { id, httpAddr, raftAddr }: Pick<NodeLocation, "id" | "httpAddr" | "raftAddr">,
): NodeOrigin | null {
  const own = members.find((member) => member["id"] === id);
  if (own === undefined || own["httpAddr"] !== httpAddr || own["raftAddr"] !== raftAddr) return null;
  return { kind: "join", url, learner: own["role"] === "learner" && own["joining"] !== true };
}

/** The error for a bootstrap beside an existing cluster. It explains how to join, or how to replace a member. */
export function existingClusterError(
  id: string,
  { url, clusterId, members }: FoundCluster,
  syntax: OptionSyntax,
): StartError {
  const problem = `${url} belongs to cluster ${clusterId}, and ${syntax.bootstrap} would begin a second one beside it: `;
  return new StartError(
    members.some((member) => member["id"] === id)
      ? `${problem}${id} is a member there. Give it its old directory; or, when that is lost for good, start it with ` +
          `${syntax.join(url)}, and run: balsa member replace ${id}`
      : `${problem}say ${syntax.join(url)} to become a member`,
  );
}

export interface BootstrapNode extends Pick<AnnounceDependencies, "clusterId" | "calls" | "own" | "signal" | "log"> {
  readonly localNode: NodeLocation;
  readonly peers: readonly string[];
  readonly mayHeal: boolean;
}

/**
 * Polls the peers for an older cluster while the one that this node bootstrapped is empty and has too few members to
 * accept writes (src/actors/ingress/admission/bootstrap-gate.ts). Resolves when that phase ends or `signal` aborts.
 *
 * Throws a LostBootstrapNodeError if an older cluster lists this node at the same addresses, and a StartError for any
 * other older cluster.
 */
export async function yieldToOlderCluster(bootstrapNode: BootstrapNode): Promise<void> {
  const { localNode, clusterId, calls, own: ownEndpoint, peers, mayHeal, signal, log } = bootstrapNode;
  let isLogged = false;
  while (!signal.aborted) {
    // Members of this node's own cluster may also deny access.
    const found = await findCluster(calls, peers, clusterId).catch(() => null);
    const own = await clusterAt(calls, ownEndpoint).catch(() => null);
    const hasOwnStatus = own !== null && own.members.length > 0 && own.isApplied;
    if (hasOwnStatus && (own.revision > 0 || own.members.length * 2 > peers.length + 1)) return;
    if (hasOwnStatus && found !== null && (found.revision > 0 || found.members.length > 1)) {
      const rejoin = mayHeal ? rejoinPlan(found, localNode) : null;
      const problem = `${found.url} belongs to the older cluster ${found.clusterId}`;
      if (rejoin !== null)
        throw new LostBootstrapNodeError(`${problem}, which has ${localNode.id} as a member`, found.clusterId, rejoin);
      throw new StartError(
        `${problem}: this node bootstrapped one that is empty. Remove its directory, and join the older one`,
      );
    }
    if (found?.members.length === 1 && !isLogged) {
      isLogged = true;
      log.error(
        `${found.url} has bootstrapped a cluster too, so neither takes requests: start only one node with --bootstrap, and the ` +
          "other on an empty directory with --join",
      );
    }
    await sleep(pollMs, signal);
  }
}
