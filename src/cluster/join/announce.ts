/**
 * @module
 * Updates a node's addresses in the configuration after they have changed, and finds the other members if all have
 * moved.
 */

import type { PeerAddress } from "../../actors/runtime/context.ts";
import { realClock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";
import { type Logger } from "../../base/logger.ts";
import { detailOf, isRetryable, isTemporaryPage } from "./http-exchange.ts";
import { type MemberEndpoints, membersIn, type NodeCalls, type NodeEndpoint } from "./node-calls.ts";

const pollMs = 200;
const retryMs = 500;
/** For each request. */
const timeoutMs = 2_000;
/** After this long without success, the node logs the command that an operator can run. */
const adviceDelayMs = 5_000;

export interface NodeLocation extends MemberEndpoints {
  readonly incarnation: string;
}

export interface AnnounceDependencies {
  readonly clusterId: string;
  readonly calls: NodeCalls;
  /** This node's own HTTP endpoint. */
  readonly own: NodeEndpoint;
  /** The current URLs of other nodes, which may differ from the configuration. */
  readonly peerUrls: readonly string[];
  /** Makes the transport dial these peers at the given addresses. */
  readonly expectPeers: (peerAddresses: readonly PeerAddress[]) => Promise<void>;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/**
 * Sends this node's addresses to the cluster: first through this node, then through each other known member. Resolves
 * when the change is made or permanently rejected, or when `signal` aborts. Never rejects.
 *
 * If all members have moved, they cannot connect, so no leader can make the change. This node therefore queries its
 * peer URLs for the new Raft addresses and dials them. A connected majority then elects a leader.
 *
 * Nothing is sent until this node has a leader. The others reject a process on a copy of the directory while the
 * original runs, and the original must keep its addresses.
 *
 * The applied configuration may predate an update that this node sent before its restart. So matching addresses count
 * only once the node has caught up.
 */
export async function announce(localNode: NodeLocation, dependencies: AnnounceDependencies): Promise<void> {
  const { calls, own: ownEndpoint, signal, log } = dependencies;
  const startedAt = realClock.monotonic();
  let isCaughtUp = false;
  let lastLogged = "";
  while (!signal.aborted) {
    const members = await waitForMembers(calls, ownEndpoint, signal);
    const ownMember = members.find(({ id }) => id === localNode.id);
    if (
      ownMember !== undefined &&
      (ownMember.httpAddr !== localNode.httpAddr || ownMember.raftAddr !== localNode.raftAddr)
    ) {
      await dialMovedPeers(members, localNode.id, dependencies);
      const others = members.filter(({ id }) => id !== localNode.id);
      const leader = (await calls.tryGet(ownEndpoint, "/status", { timeoutMs, signal }))?.body["leader"] ?? null;
      const reason =
        leader !== null
          ? ((await findConflict(others, localNode, dependencies)) ??
            (await trySendAddresses([ownEndpoint, ...others.map(({ httpAddr }) => httpAddr)], localNode, dependencies)))
          : adviceWithoutLeader(ownMember, dependencies.peerUrls);
      if (reason === null || signal.aborted) return;
      if (realClock.monotonic() - startedAt >= adviceDelayMs && lastLogged !== reason) {
        log.error(reason);
        lastLogged = reason;
      }
    } else if (isCaughtUp) {
      return;
    }
    isCaughtUp = (await calls.tryGet(ownEndpoint, "/readyz", { timeoutMs, signal }))?.status === 200;
    await sleep(retryMs, signal);
  }
}

/**
 * Gives a joining node the members' addresses, read from one member's `/status`, before it has a configuration. Only
 * certificates without a node URI need this, so a failure is ignored.
 */
export async function discoverMembers(
  { calls, expectPeers, signal }: Pick<AnnounceDependencies, "calls" | "expectPeers" | "signal">,
  node: NodeEndpoint,
): Promise<void> {
  const members = membersIn(await calls.tryGet(node, "/status", { timeoutMs, signal }));
  await expectPeers(members.map(({ id, raftAddr }) => ({ id, raftAddr })));
}

/** Queries the peer URLs, and dials the members whose Raft address differs from the configuration. */
export async function dialMovedPeers(
  members: readonly MemberEndpoints[],
  ownId: string,
  dependencies: AnnounceDependencies,
): Promise<void> {
  const { calls, clusterId, peerUrls, expectPeers, signal } = dependencies;
  const limits = { timeoutMs, signal, memberOf: clusterId };
  const peerAddresses: PeerAddress[] = [];
  for (const response of await Promise.all(peerUrls.map((url) => calls.tryGet(url, "/status", limits)))) {
    if (response?.body["clusterId"] !== clusterId) continue;
    const { id, raftAddr } = response.body;
    const configured = members.find((member) => member.id === id);
    if (configured === undefined || configured.id === ownId || typeof raftAddr !== "string") continue;
    if (raftAddr !== configured.raftAddr) peerAddresses.push({ id: configured.id, raftAddr });
  }
  if (peerAddresses.length > 0) await expectPeers(peerAddresses);
}

/**
 * Returns what to log if another running member advertises one of this node's addresses, as after a copied flag; else
 * null. An address that a member is only listed at is free: nodes may have swapped theirs.
 */
async function findConflict(
  others: readonly MemberEndpoints[],
  { id, httpAddr, raftAddr }: NodeLocation,
  { calls, clusterId, signal }: AnnounceDependencies,
): Promise<string | null> {
  const sharedWith = (addresses: readonly unknown[]) => [httpAddr, raftAddr].find((own) => addresses.includes(own));
  for (const other of others) {
    if (sharedWith([other.httpAddr, other.raftAddr]) === undefined) continue;
    const status = (await calls.tryGet(other.httpAddr, "/status", { timeoutMs, signal, memberOf: clusterId }))?.body;
    if (status?.["clusterId"] !== clusterId || status["id"] !== other.id) continue;
    const shared = sharedWith([status["httpAddr"], status["raftAddr"]]);
    if (shared !== undefined)
      return `${shared} is the address of ${other.id}, which runs: give ${id} an address of its own`;
  }
  return null;
}

/**
 * Sends the update to each node in turn. Returns null once it is accepted or permanently rejected, else what to log
 * before a retry.
 */
async function trySendAddresses(
  nodes: readonly NodeEndpoint[],
  localNode: NodeLocation,
  { calls, clusterId, signal, log }: AnnounceDependencies,
): Promise<string | null> {
  const { id, httpAddr, raftAddr, incarnation } = localNode;
  const limits = { timeoutMs, signal, memberOf: clusterId };
  const failures: string[] = [];
  for (const node of nodes) {
    const pending = calls.request("PATCH", node, `/cluster/members/${id}`, { httpAddr, raftAddr, incarnation }, limits);
    const response = await pending.catch((cause: Error): string => cause.message);
    if (typeof response === "object" && response.status === 200) {
      log.info(`told the cluster through ${response.url} that this node is at ${httpAddr} / ${raftAddr} now`);
      return null;
    }
    const isRejected = typeof response === "object" && !isRetryable(response) && !isTemporaryPage(response);
    if (isRejected) {
      log.error(`the cluster rejects ${httpAddr} / ${raftAddr} for ${id}: ${detailOf(response)}`);
      return null;
    }
    failures.push(`${node}: ${typeof response === "string" ? response : detailOf(response)}`);
  }
  return (
    `could not tell the cluster that ${id} is at ${httpAddr} / ${raftAddr} now (${failures.join("; ")}). ` +
    `Run: balsa member update ${id} --http ${httpAddr} --raft ${raftAddr} --endpoints URL-OF-A-MEMBER`
  );
}

/** `balsa member update` would not help here: it needs a leader. */
function adviceWithoutLeader({ id, httpAddr, raftAddr }: MemberEndpoints, peerUrls: readonly string[]): string {
  const remedy =
    peerUrls.length === 0
      ? "If they have moved too, restart each node with --peer http://NEW-HTTP-ADDRESS for each of the others"
      : `If they have moved too, check that --peer names their new HTTP addresses (it names ${peerUrls.join(", ")})`;
  return (
    `${id} has no leader, and the cluster knows it at ${httpAddr} / ${raftAddr}. Start the other members. ` +
    `${remedy}: that works without a leader. In a program, the option is peers`
  );
}

/** Polls the node until it lists members, as it has applied them. Returns none if `signal` aborts first. */
async function waitForMembers(
  calls: NodeCalls,
  node: NodeEndpoint,
  signal: AbortSignal,
): Promise<readonly MemberEndpoints[]> {
  while (!signal.aborted) {
    const members = membersIn(await calls.tryGet(node, "/status", { timeoutMs, signal }));
    if (members.length > 0) return members;
    await sleep(pollMs, signal);
  }
  return [];
}
