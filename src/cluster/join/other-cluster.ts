/**
 * @module
 * Prevents a bootstrap node from starting a second cluster beside an existing one, even if its directory is lost and
 * its peers are not up yet.
 */

import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { Beginning } from "../../storage/directory/data-directory.ts";
import { LostFounderError } from "../host/end-cause.ts";
import type { Words } from "../options/option-names.ts";
import type { Whereabouts } from "./announce.ts";
import { detailOf } from "./http-exchange.ts";
import { adviceOn, type NodeCalls, type NodePlace, TlsCallError } from "./node-calls.ts";

/** Short, so that a peer that is down does not delay a new cluster. */
const askTimeoutMs = 2_000;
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
  nodes: readonly NodePlace[],
  ownClusterId: string | null,
): Promise<FoundCluster | null> {
  const endMs = performance.now() + membersWaitMsMax;
  for (;;) {
    const asked = await Promise.allSettled(nodes.map((node) => clusterAt(calls, node)));
    const closed = asked.find((answer) => answer.status === "rejected" && answer.reason instanceof StartError);
    const answers = asked.map((answer) => (answer.status === "fulfilled" ? answer.value : null));
    const others = answers.filter((answer) => answer !== null).filter(({ clusterId }) => clusterId !== ownClusterId);
    const named = others.find(({ members }) => members.length > 0);
    const [found] = others;
    if (named === undefined && closed?.status === "rejected") throw closed.reason;
    if (named !== undefined || found === undefined || performance.now() >= endMs) return named ?? found ?? null;
    await sleep(pollMs);
  }
}

/** Throws a StartError if the endpoint denies access, because it may belong to a cluster. */
async function clusterAt(calls: NodeCalls, node: NodePlace): Promise<FoundCluster | null> {
  const answer = await calls
    .ask("GET", node, "/status", undefined, { timeoutMs: askTimeoutMs })
    .catch((cause: unknown) => {
      throw cause instanceof TlsCallError ? closedTo(node, cause.message) : cause;
    });
  const { status, body, url } = answer;
  const isRefusal = [401, 403, 421].includes(status) || (status === 400 && typeof body["code"] === "string");
  if (isRefusal) throw closedTo(url, `${detailOf(answer)}${adviceOn(status)}`);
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

function closedTo(node: NodePlace, why: string): StartError {
  return new StartError(`a cluster may be known at ${node}, which rejects this node: ${why}`);
}

/**
 * Returns how to rejoin if the cluster lists this id at exactly these addresses, else null. So a mistyped id cannot
 * replace another member.
 */
export function placeIn(
  { url, members }: FoundCluster,
  { id, httpAddr, raftAddr }: Pick<Whereabouts, "id" | "httpAddr" | "raftAddr">,
): Beginning | null {
  const own = members.find((member) => member["id"] === id);
  if (own === undefined || own["httpAddr"] !== httpAddr || own["raftAddr"] !== raftAddr) return null;
  return { kind: "join", url, learner: own["role"] === "learner" && own["joining"] !== true };
}

/** The error for a bootstrap beside an existing cluster. It explains how to join, or how to replace a member. */
export function refusalOf(id: string, { url, clusterId, members }: FoundCluster, words: Words): StartError {
  const known = `${url} belongs to cluster ${clusterId}, and ${words.bootstrap} would begin a second one beside it: `;
  return new StartError(
    members.some((member) => member["id"] === id)
      ? `${known}${id} is a member there. Give it its old directory; or, when that is lost for good, start it with ` +
          `${words.join(url)}, and run: balsa member replace ${id}`
      : `${known}say ${words.join(url)} to become a member`,
  );
}

export interface Founder {
  readonly here: Whereabouts;
  readonly clusterId: string;
  readonly calls: NodeCalls;
  readonly own: NodePlace;
  readonly peers: readonly string[];
  readonly mayHeal: boolean;
  readonly signal: AbortSignal;
  readonly say: (message: string) => void;
}

/**
 * Polls the peers for an older cluster while the one that this node bootstrapped is empty and has too few members to
 * accept writes (src/actors/ingress/admission/founding.ts). Resolves when that phase ends or `signal` aborts.
 *
 * Throws a LostBootstrapNodeError if an older cluster lists this node at the same addresses, and a StartError for any
 * other older cluster.
 */
export async function yieldToOlderCluster(founder: Founder): Promise<void> {
  const { here, clusterId, calls, own: ownPlace, peers, mayHeal, signal, say } = founder;
  let isSaid = false;
  while (!signal.aborted) {
    // Members of this node's own cluster may also deny access.
    const found = await findCluster(calls, peers, clusterId).catch(() => null);
    const own = await clusterAt(calls, ownPlace).catch(() => null);
    const isKnown = own !== null && own.members.length > 0 && own.isApplied;
    if (isKnown && (own.revision > 0 || own.members.length * 2 > peers.length + 1)) return;
    if (isKnown && found !== null && (found.revision > 0 || found.members.length > 1)) {
      const place = mayHeal ? placeIn(found, here) : null;
      const known = `${found.url} belongs to the older cluster ${found.clusterId}`;
      if (place !== null)
        throw new LostFounderError(`${known}, which has ${here.id} as a member`, found.clusterId, place);
      throw new StartError(
        `${known}: this node bootstrapped one that is empty. Remove its directory, and join the older one`,
      );
    }
    if (found?.members.length === 1 && !isSaid) {
      isSaid = true;
      say(
        `${found.url} has bootstrapped a cluster too, so neither takes requests: start only one node with --bootstrap, and the ` +
          "other on an empty directory with --join",
      );
    }
    await sleep(pollMs, signal);
  }
}
