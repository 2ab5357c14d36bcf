/**
 * @module
 * Updates a node's addresses in the configuration after they have changed, and finds the other members if all have
 * moved.
 */

import type { PeerPlace } from "../../actors/runtime/context.ts";
import { sleep } from "../../base/async/timer.ts";
import type { LogLine } from "../options/options.ts";
import { detailOf } from "./http-exchange.ts";
import { type KnownMember, membersIn, type NodeCalls, type NodePlace } from "./node-calls.ts";

const pollMs = 200;
const retryMs = 500;
const askTimeoutMs = 2_000;
/** After this long without success, the node logs the command that an operator can run. */
const patienceMs = 5_000;

export interface Whereabouts {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
  readonly incarnation: string;
}

export interface Surroundings {
  readonly clusterId: string;
  readonly calls: NodeCalls;
  /** This node's own HTTP endpoint. */
  readonly own: NodePlace;
  /** The current URLs of other nodes, which may differ from the configuration. */
  readonly peerUrls: readonly string[];
  /** Makes the transport dial these peers at the given addresses. */
  readonly expectPeers: (places: readonly PeerPlace[]) => Promise<void>;
  readonly signal: AbortSignal;
  readonly say: Say;
}

type Say = (level: LogLine["level"], message: string) => void;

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
export async function announce(here: Whereabouts, surroundings: Surroundings): Promise<void> {
  const { calls, own: ownPlace, signal, say } = surroundings;
  const startedAt = performance.now();
  let isCaughtUp = false;
  let said = "";
  while (!signal.aborted) {
    const members = await membersKnownAt(calls, ownPlace, signal);
    const own = members.find(({ id }) => id === here.id);
    if (own !== undefined && (own.httpAddr !== here.httpAddr || own.raftAddr !== here.raftAddr)) {
      await expectThem(members, here.id, surroundings);
      const others = members.filter(({ id }) => id !== here.id).map(({ httpAddr }) => httpAddr);
      const why = (await hearsLeader(calls, ownPlace, signal))
        ? await tryAll([ownPlace, ...others], here, surroundings)
        : `${here.id} has no leader, and the cluster knows it at ${own.httpAddr} / ${own.raftAddr}`;
      if (why === null || signal.aborted) return;
      if (performance.now() - startedAt >= patienceMs && said !== why) {
        say("error", `${why}. Run: ${command(here)} --endpoints URL-OF-A-MEMBER`);
        said = why;
      }
    } else if (isCaughtUp) {
      return;
    }
    isCaughtUp = await isReady(calls, ownPlace, signal);
    await sleep(retryMs, signal);
  }
}

/**
 * Gives a joining node the members' addresses, read from one member's `/status`, before it has a configuration. Only
 * certificates without a node URI need this, so a failure is ignored.
 */
export async function meetMembers(
  { calls, expectPeers, signal }: Pick<Surroundings, "calls" | "expectPeers" | "signal">,
  node: NodePlace,
): Promise<void> {
  const asked = calls.ask("GET", node, "/status", undefined, { timeoutMs: askTimeoutMs, signal });
  await expectPeers(membersIn(await asked.catch(() => null)).map(({ id, raftAddr }) => ({ id, raftAddr })));
}

/** Queries the peer URLs, and dials the members whose Raft address differs from the configuration. */
async function expectThem(members: readonly KnownMember[], ownId: string, surroundings: Surroundings): Promise<void> {
  const { calls, clusterId, peerUrls, expectPeers, signal } = surroundings;
  const asked = peerUrls.map((url) => {
    return calls.ask("GET", url, "/status", undefined, { timeoutMs: askTimeoutMs, signal });
  });
  const places: PeerPlace[] = [];
  for (const answer of await Promise.allSettled(asked)) {
    if (answer.status === "rejected" || answer.value.body["clusterId"] !== clusterId) continue;
    const { id, raftAddr } = answer.value.body;
    const known = members.find((member) => member.id === id);
    if (known === undefined || known.id === ownId || typeof raftAddr !== "string") continue;
    if (raftAddr !== known.raftAddr) places.push({ id: known.id, raftAddr });
  }
  if (places.length > 0) await expectPeers(places);
}

async function hearsLeader(calls: NodeCalls, node: NodePlace, signal: AbortSignal): Promise<boolean> {
  const asked = calls.ask("GET", node, "/status", undefined, { timeoutMs: askTimeoutMs, signal });
  return ((await asked.catch(() => null))?.body["leader"] ?? null) !== null;
}

async function isReady(calls: NodeCalls, node: NodePlace, signal: AbortSignal): Promise<boolean> {
  const asked = calls.ask("GET", node, "/readyz", undefined, { timeoutMs: askTimeoutMs, signal });
  return (await asked.catch(() => null))?.status === 200;
}

/**
 * Sends the update to each node in turn. Returns null once it is accepted or permanently rejected, else the reason to
 * retry.
 */
async function tryAll(
  nodes: readonly NodePlace[],
  here: Whereabouts,
  { calls, signal, say }: Surroundings,
): Promise<string | null> {
  const { id, httpAddr, raftAddr, incarnation } = here;
  const failures: string[] = [];
  for (const node of nodes) {
    const asked = calls.ask(
      "PATCH",
      node,
      `/cluster/members/${id}`,
      { httpAddr, raftAddr, incarnation },
      { timeoutMs: askTimeoutMs, signal },
    );
    const answer = await asked.catch((cause: Error): string => cause.message);
    if (typeof answer === "object" && answer.status === 200) {
      say("info", `told the cluster through ${answer.url} that this node is at ${httpAddr} / ${raftAddr} now`);
      return null;
    }
    if (typeof answer === "object" && answer.status < 500) {
      say("error", `the cluster rejects ${httpAddr} / ${raftAddr} for ${id}: ${detailOf(answer)}`);
      return null;
    }
    failures.push(`${node}: ${typeof answer === "string" ? answer : detailOf(answer)}`);
  }
  return `could not tell the cluster that ${id} is at ${httpAddr} / ${raftAddr} now (${failures.join("; ")})`;
}

function command({ id, httpAddr, raftAddr }: Whereabouts): string {
  return `balsa member update ${id} --http ${httpAddr} --raft ${raftAddr}`;
}

/** Polls the node until it lists members, as it has applied them. Returns none if `signal` aborts first. */
async function membersKnownAt(calls: NodeCalls, node: NodePlace, signal: AbortSignal): Promise<readonly KnownMember[]> {
  while (!signal.aborted) {
    const asked = calls.ask("GET", node, "/status", undefined, { timeoutMs: askTimeoutMs, signal });
    const answer = await asked.catch(() => null);
    const members = membersIn(answer);
    if (members.length > 0) return members;
    await sleep(pollMs, signal);
  }
  return [];
}
