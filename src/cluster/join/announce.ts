/**
 * @module
 * How a node that is started at other addresses than its cluster knows tells the cluster so, and finds the others when
 * all of them are.
 */

import type { PeerPlace } from "../../actors/runtime/context.ts";
import { sleep } from "../../base/async/timer.ts";
import type { LogLine } from "../options/options.ts";
import { detailOf } from "./http-exchange.ts";
import { type KnownMember, membersIn, type NodeCalls, type NodePlace } from "./node-calls.ts";

const pollMs = 200;
const retryMs = 500;
const askTimeoutMs = 2_000;
/** Without a leader for so long, somebody has to help. */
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
  /** Where this node is asked itself. */
  readonly own: NodePlace;
  /** URLs that nodes may be found at now, wherever the cluster knows them. */
  readonly peerUrls: readonly string[];
  /** Dials peers where they are. */
  readonly expectPeers: (places: readonly PeerPlace[]) => Promise<void>;
  readonly signal: AbortSignal;
  readonly say: Say;
}

type Say = (level: LogLine["level"], message: string) => void;

/**
 * Tells the cluster the addresses of this node. It asks this node itself, then every other member that it knows. It ends
 * when one of them has made the change, when the cluster refuses it for good, or when `signal` aborts. Never rejects.
 *
 * If all members have moved, none finds another, and no leader can make the change. So this node asks the URLs of peers
 * that it was given for their addresses, and connects to them there. Once a majority is connected, it elects a leader.
 *
 * It says nothing before it hears a leader. The others refuse a process on a copy of the directory as long as the first one
 * runs, and that one must keep its place.
 *
 * What this node has applied may be older than what it told the cluster before it ended, so it believes that all is
 * well only once it has caught up.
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
        : `${here.id} hears no leader, and the cluster knows it at ${own.httpAddr} / ${own.raftAddr}`;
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
 * Tells a node that is to join where the members are, as one of them says: it has to know them before it knows the cluster.
 * Only certificates without a node's URI need it, so it is no matter when it fails.
 */
export async function meetMembers(
  { calls, expectPeers, signal }: Pick<Surroundings, "calls" | "expectPeers" | "signal">,
  node: NodePlace,
): Promise<void> {
  const asked = calls.ask("GET", node, "/status", undefined, { timeoutMs: askTimeoutMs, signal });
  await expectPeers(membersIn(await asked.catch(() => null)).map(({ id, raftAddr }) => ({ id, raftAddr })));
}

/** Has peers dialled that say, at the URLs given, that they are elsewhere than the membership has them. */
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

/** Null when there is no more to do; otherwise why not yet. */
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
      say("error", `the cluster does not take ${httpAddr} / ${raftAddr} for ${id}: ${detailOf(answer)}`);
      return null;
    }
    failures.push(`${node}: ${typeof answer === "string" ? answer : detailOf(answer)}`);
  }
  return `could not tell the cluster that ${id} is at ${httpAddr} / ${raftAddr} now (${failures.join("; ")})`;
}

function command({ id, httpAddr, raftAddr }: Whereabouts): string {
  return `balsa member update ${id} --http ${httpAddr} --raft ${raftAddr}`;
}

/** As the node has them applied; none when it ends before it knows any. */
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
