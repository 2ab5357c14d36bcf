/**
 * @module
 * A node's side of membership in a managed cluster: it joins through any peer, tells the cluster whether it stays and at
 * which addresses, and finds out whether it was dropped. This is the I/O around `stepMember` and `observationOf`.
 */

import type { MemberIntent } from "../../actors/ingress/request.ts";
import type { RecoveryOrder } from "../../actors/runtime/context.ts";
import { joinSignals } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { RaftOptions } from "../../raft/options.ts";
import type { NodeStatus } from "../../server/status/status.ts";
import type { DirectoryIdentity } from "../../storage/directory/data-directory.ts";
import { isTestRunner } from "../host/process.ts";
import { type AnnounceDependencies, dialMovedPeers, discoverMembers, type NodeLocation } from "./announce.ts";
import { type CallMethod, detailOf, type JsonResponse } from "./http-exchange.ts";
import { withoutRepeats } from "./join.ts";
import {
  endsRest,
  type MemberInput,
  type MemberState,
  type MemberTask,
  newMember,
  retryMs,
  stepMember,
} from "./member-step.ts";
import { type MemberEndpoints, membersIn, type NodeEndpoint, type ReportedMember } from "./node-calls.ts";
import { type Observation, observationOf, unobserved } from "./observation.ts";

const requestTimeoutMs = 2_000;
const probeWaitMs = 1_000;
/** A probe outlives the wait for it: on a busy machine, TLS handshakes that start again each time would never finish. */
const probeTimeoutMs = 10_000;

export interface ManagedOptions {
  /** Written to a directory that has no identity yet; otherwise ignored. */
  readonly identity?: Omit<DirectoryIdentity, "nodeId">;
  /** The current URLs of other instances. */
  readonly peerUrls: () => readonly string[];
  /** What applies while this node leads. */
  readonly limits?: Pick<RaftOptions, "standbysMax" | "clusterVersionLimit">;
  /** See `RaftConfig`. */
  readonly successorWaitMs?: number;
  /** The standbys whose slot a joining node may take, in order of preference. */
  readonly displaces?: readonly string[];
  /**
   * Receives the function that terminates the threads while the process exits, as soon as they exist. That returns the
   * paths of the databases that stay open.
   */
  readonly onThreads?: (terminateNow: () => readonly string[]) => void;
  /** Called when an observation or a poll may have a new result. */
  readonly onWake?: () => void;
  /** Called for an authorized `POST /cluster/recover`. */
  readonly onRecoveryRequest?: (order: RecoveryOrder) => void;
}

/** What another thread needs to act for this member. Plain data. */
export interface MemberContact {
  readonly localNode: NodeLocation;
  readonly clusterId: string;
  readonly own: NodeEndpoint;
  readonly localToken: string;
}

export interface ManagedDependencies
  extends Omit<AnnounceDependencies, "peerUrls">,
    Pick<ManagedOptions, "peerUrls" | "displaces"> {
  /** The URL to try first when joining; null for a founder. */
  readonly joinUrl: string | null;
  /** Whether the log is empty. A node with entries was admitted once, and never joins again. */
  readonly hasNeverJoined: () => Promise<boolean>;
}

export class ManagedMember {
  readonly #localNode: NodeLocation;
  readonly #dependencies: ManagedDependencies;
  readonly #logWaiting: (reason: string) => void;
  readonly #state: MemberState;
  /** Interrupts the current request or pause, after the intent has changed. */
  #interruption = new AbortController();
  /** The node that receives this one's requests, until one fails. */
  #preferred: NodeEndpoint | null;
  /** Nodes at which a request failed. They are tried again once no other is left. */
  readonly #failed = new Set<NodeEndpoint>();
  readonly #probes = new Map<NodeEndpoint, Promise<NodeEndpoint>>();
  #isDialling = false;
  #observation = unobserved;

  constructor(localNode: NodeLocation, dependencies: ManagedDependencies) {
    this.#localNode = localNode;
    this.#dependencies = dependencies;
    this.#preferred = dependencies.joinUrl;
    this.#state = newMember(dependencies.joinUrl !== null, dependencies.displaces);
    this.#logWaiting = withoutRepeats(dependencies.log.info);
  }

  /** Resolves when the outcome is final or the node stops. */
  async run(): Promise<void> {
    const { signal: stopped } = this.#dependencies;
    const state = this.#state;
    while (!stopped.aborted && state.outcome === null) {
      this.#interruption = new AbortController();
      const { signal, release } = joinSignals([stopped, this.#interruption.signal]);
      try {
        let task = stepMember(state, { kind: "due" });
        while (task.kind !== "pause") task = stepMember(state, await this.#perform(task, signal));
        if (state.outcome === null) await sleep(task.ms, signal, { background: isTestRunner() });
      } finally {
        release();
      }
    }
  }

  /** Has this member marked as leaving. The mark stays until the node's next start. */
  startLeaving(): void {
    if (this.#state.intent === "leave") return;
    this.#state.intent = "leave";
    this.#interruption.abort();
  }

  /** Starts leaving. Resolves with true once it is no member, and with false if `signal` aborts or the node stops first. */
  async leave(signal: AbortSignal): Promise<boolean> {
    this.#state.isAwaited = true;
    this.#state.intent = "leave";
    this.#interruption.abort();
    while (this.#state.outcome === null && !signal.aborted && !this.#dependencies.signal.aborted)
      await sleep(retryMs / 4, signal);
    this.#state.isAwaited = false;
    return this.#state.outcome !== null;
  }

  /**
   * Never rejects. If the node does not respond in time, the result is the previous one, without a leader.
   * A ready member relies on these calls to notice that it was dropped.
   */
  async observe(): Promise<Observation> {
    const status = await this.#getOwn("/status");
    if (status?.status === 200) this.#observation = await this.#observeWith(status);
    else this.#observation = { ...this.#observation, hasLeader: false, toleratesLoss: false };
    if (endsRest(this.#state, this.#observation)) this.#interruption.abort();
    return { ...this.#observation, state: this.#state.outcome ?? this.#observation.state };
  }

  async #observeWith(status: JsonResponse): Promise<Observation> {
    const { id } = this.#localNode;
    const hasLeader = hasLeaderIn(status);
    const listed = hasLeader ? await this.#getOwn("/cluster/members") : null;
    const members = membersIn(listed?.status === 200 ? listed : status);
    const { isVoter = false, level = 0, policy = null, alarms = [] } = statusIn(status);
    const hasRole = isVoter || members.some((member) => member.id === id && member.standby);
    const facts = {
      id,
      hasLeader,
      isVoter,
      isReady: hasRole && this.#state.outcome === null && (await this.#isReady()),
      isShortOfSpace: alarms.some(({ kind, nodes }) => kind === "storage-full" && nodes.includes(id)),
      clusterVersion: level,
      policy,
      members,
    };
    return observationOf(facts, this.#state.outcome);
  }

  async #perform(task: Exclude<MemberTask, { kind: "pause" }>, signal: AbortSignal): Promise<MemberInput> {
    switch (task.kind) {
      case "checkLog":
        return { kind: "logChecked", isEmpty: await this.#dependencies.hasNeverJoined() };
      case "checkReady":
        return { kind: "readyChecked", isReady: await this.#isReady() };
      case "join": {
        const node = await this.#join(signal);
        return node === undefined ? { kind: "attempted" } : { kind: "noFreeSlot", node };
      }
      case "listStandbys": {
        const status = await this.#send("GET", task.node, "/status", undefined, signal);
        const members = membersIn(typeof status === "string" ? null : status);
        return {
          kind: "standbysListed",
          node: task.node,
          ids: members.flatMap(({ id, standby }) => (standby ? [id] : [])),
        };
      }
      case "displace":
        await this.#send("PATCH", task.node, `/cluster/members/${task.id}`, { intent: "leave" }, signal);
        return { kind: "attempted" };
      case "sendIntent":
        return await this.#sendIntent(task.intent, signal);
    }
  }

  /** Returns the node that has responded that no slot is free, if one has. */
  async #join(signal: AbortSignal): Promise<NodeEndpoint | undefined> {
    const { hasNeverJoined, peerUrls } = this.#dependencies;
    // A leader contacts only its members. More requests would slow it down while it prepares this node's snapshot.
    if (this.#observation.hasLeader) return undefined;
    const node = await this.#findMember([peerUrls()], signal);
    if (node === null) {
      this.#logWaiting("not joined yet: no peer responds that knows a leader of the cluster");
      return undefined;
    }
    await discoverMembers({ ...this.#dependencies, signal }, node);
    const response = await this.#send("POST", node, "/join", { ...this.#localNode, role: "voter" }, signal);
    // The response comes only after the promotion, which may take longer than the request's timeout.
    if (signal.aborted || !(await hasNeverJoined())) return undefined;
    if (typeof response === "object" && response.status === 200) return undefined;
    if (typeof response === "object" && response.body["code"] === "NO_FREE_SLOT") return node;
    this.#avoid(node);
    this.#logWaiting(`not joined yet: ${typeof response === "string" ? response : detailOf(response)}`);
    return undefined;
  }

  async #sendIntent(intent: MemberIntent, signal: AbortSignal): Promise<MemberInput> {
    const { id, httpAddr, raftAddr, incarnation } = this.#localNode;
    const status = await this.#getOwn("/status");
    const members = membersIn(status);
    const hadLeader = hasLeaderIn(status);
    const failed = { kind: "intentSent", intent, response: "failed", hadLeader } as const;
    if (!hadLeader) this.#dialMovedPeers(members);
    const node = await this.#recipient(members, hadLeader, signal);
    if (node === null) return failed;
    const body = { incarnation, intent, ...(hadLeader ? { httpAddr, raftAddr } : {}) };
    const response = await this.#send("PATCH", node, `/cluster/members/${id}`, body, signal);
    if (typeof response === "object" && response.status === 200) return { ...failed, response: "accepted" };
    if (typeof response === "object" && response.body["code"] === "MEMBER_NOT_FOUND")
      return { ...failed, response: "notFound" };
    this.#avoid(node);
    return failed;
  }

  /**
   * The node to send the intent to. A removed node no longer responds, so a member that stays is preferred. Only the
   * first request to leave goes to this node itself, which is not removed before it.
   */
  async #recipient(
    members: readonly ReportedMember[],
    hasLeader: boolean,
    signal: AbortSignal,
  ): Promise<NodeEndpoint | null> {
    const { own, peerUrls } = this.#dependencies;
    const { id } = this.#localNode;
    const isUnmarked = members.some((member) => member.id === id && !member.leaving);
    if (this.#state.intent === "leave" && isUnmarked && hasLeader && !this.#failed.has(own)) return own;
    const others = members.filter((member) => member.id !== id);
    if (others.some(({ httpAddr, leaving }) => leaving && this.#preferred?.endsWith(httpAddr))) this.#preferred = null;
    const staying = others.flatMap(({ httpAddr, leaving }) => (leaving ? [] : [httpAddr]));
    const all = [...others.map(({ httpAddr }) => httpAddr), ...peerUrls()];
    return (await this.#findMember([staying, all], signal)) ?? (hasLeader ? own : null);
  }

  /** In the background, since a peer that has gone may hang until the timeout. It fails only if the node stops. */
  #dialMovedPeers(members: readonly MemberEndpoints[]): void {
    if (this.#isDialling) return;
    this.#isDialling = true;
    const dependencies = { ...this.#dependencies, peerUrls: this.#dependencies.peerUrls() };
    void dialMovedPeers(members, this.#localNode.id, dependencies)
      .catch(() => undefined)
      .then(() => {
        this.#isDialling = false;
      });
  }

  /** Another node of this cluster that knows a leader: the same one as last time, or else the first of a group to respond. */
  async #findMember(groups: readonly (readonly NodeEndpoint[])[], signal: AbortSignal): Promise<NodeEndpoint | null> {
    const firstOf = async (some: readonly NodeEndpoint[]): Promise<NodeEndpoint | null> => {
      let found: NodeEndpoint | null = null;
      const first = Promise.any(some.map((node) => this.#probe(node))).then((node) => {
        found = node;
      });
      await sleep(probeWaitMs, signal, { until: first });
      return found;
    };
    this.#preferred = await firstOf(this.#preferred === null ? [] : [this.#preferred]);
    for (const nodes of groups) this.#preferred ??= await firstOf(nodes.filter((node) => !this.#failed.has(node)));
    if (this.#preferred === null) this.#failed.clear();
    return this.#preferred;
  }

  /** Rejects unless the node is another one of this cluster, and knows a leader. Shares a request that is in flight. */
  #probe(node: NodeEndpoint): Promise<NodeEndpoint> {
    const { calls, clusterId, signal } = this.#dependencies;
    const request = async (): Promise<NodeEndpoint> => {
      const status = await calls.request("GET", node, "/status", undefined, { timeoutMs: probeTimeoutMs, signal });
      const isOther = statusIn(status).clusterId === clusterId && statusIn(status).id !== this.#localNode.id;
      return isOther && hasLeaderIn(status) ? node : Promise.reject(new Error(`${node} cannot change members`));
    };
    return this.#probes.getOrInsertComputed(node, () => request().finally(() => this.#probes.delete(node)));
  }

  #avoid(node: NodeEndpoint): void {
    this.#failed.add(node);
    this.#preferred = null;
  }

  /** Returns the response, or why there is none. A node of another cluster rejects the request. */
  async #send(
    method: CallMethod,
    node: NodeEndpoint,
    path: string,
    body: unknown,
    signal: AbortSignal,
  ): Promise<JsonResponse | string> {
    const { calls, clusterId } = this.#dependencies;
    return await calls
      .request(method, node, path, body, { timeoutMs: requestTimeoutMs, signal, clusterId })
      .catch((cause: unknown) => messageOf(cause));
  }

  async #getOwn(path: string): Promise<JsonResponse | null> {
    const { own, signal } = this.#dependencies;
    const response = await this.#send("GET", own, path, undefined, signal);
    return typeof response === "string" ? null : response;
  }

  /** Ignores the check of `auto`, which waits for this result. */
  async #isReady(): Promise<boolean> {
    const response = await this.#getOwn("/readyz");
    const failing = response?.body["checks"];
    return response?.status === 200 || (Array.isArray(failing) && failing.every(({ name }) => name === "instance"));
  }
}

/** Any field may be missing: the response may be an error. */
function statusIn(response: JsonResponse | null): Partial<NodeStatus> {
  return response?.body ?? {};
}

function hasLeaderIn(status: JsonResponse | null): boolean {
  return (statusIn(status).leader ?? null) !== null;
}
