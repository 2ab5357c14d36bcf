/**
 * @module
 * Whether a closing member keeps waiting for its removal (docs/architecture/auto.md, "Leaving"). The leader decides on
 * the removal. These rules only tell whether waiting can succeed, so that an app whose instances all stop is not
 * delayed.
 */

import { type ObservedMember } from "../../cluster/join/observation.ts";
import { latestStatus } from "./survey.ts";
import type { Expect, HostedNodeView, InstanceStatus, Poll } from "./types.ts";

export interface DepartingNode {
  readonly name: string;
  readonly expect: Expect;
  readonly nodeId: string;
  readonly clusterId: string;
  readonly electionTimeoutMs: number;
  /** Whether the list comes from DNS, which drops the address of an instance that has stopped for good. */
  readonly usesDns: boolean;
  /** The polls of the other instances when this one was asked to stop. */
  readonly polls: readonly Poll[];
}

/** The cluster as the closing node sees it. */
export interface DepartureView extends Pick<HostedNodeView, "state" | "hasLeader" | "clusterVersion"> {
  readonly members: readonly Pick<ObservedMember, "id" | "httpAddr" | "role" | "healthy" | "leaving">[];
}

/** Why the leader cannot remove the node now, and how long that may last before the node gives up. */
export interface RemovalObstacle {
  readonly reason: string;
  readonly graceMs: number;
}

type Silence = Exclude<Poll, { status: unknown }>;

/** The start of a poll's failure if the peer is busy or paused. The port of an ended process refuses connections. */
const timeoutPrefix = "does not respond within";
/** How long the current poll of a possible successor is awaited, if its previous one has failed. */
const pendingPollMsMax = 2_000;

export class Departure {
  readonly #node: DepartingNode;
  /** The addresses that did not fall silent together with this instance's stop, so a successor may be starting there. */
  readonly #vacant: Set<string>;
  /** The addresses at which a successor has responded during the wait. */
  readonly #successors = new Set<string>();
  readonly #hasGrace: boolean;

  constructor(node: DepartingNode, hasGrace = false) {
    this.#node = node;
    this.#hasGrace = hasGrace;
    this.#vacant = new Set(silencesIn(node.polls).map(({ address }) => address));
  }

  /** Null while the removal can still come. `polls` are those of the other instances. */
  obstacle(view: DepartureView, polls: readonly Poll[]): RemovalObstacle | null {
    const { expect, nodeId, electionTimeoutMs } = this.#node;
    if (view.state === "dropped" || view.state === "noFreeSlot") return null;
    const voters = view.members.filter(({ role }) => role === "voter");
    const isNeeded = view.state === "voter" && voters.filter(({ id }) => id !== nodeId).length < expect;
    if (isNeeded && !this.expectsSuccessor(view, polls)) {
      const mayRespond = ({ isPending, last }: Silence): boolean =>
        isPending === true && last !== undefined && this.#canSucceed(last, view);
      const graceMs = this.#hasStayingPeer(polls) && silencesIn(polls).some(mayRespond) ? pendingPollMsMax : 0;
      return { reason: `expect is ${expect}, and no other instance can take its place`, graceMs };
    }
    // A removed node has no leader, and may still be waiting for a member to confirm its removal.
    const peers = this.#peersIn(polls);
    const seesLeader = peers.some(({ node, mode }) => node?.state === "voter" && node.hasLeader && mode === "staying");
    const running = peers.filter(({ node }) => node?.state === "voter").length + (view.state === "voter" ? 1 : 0);
    if (view.hasLeader || seesLeader || (voters.length > 0 && running * 2 > voters.length)) return null;
    return { reason: "the cluster has no leader", graceMs: 4 * electionTimeoutMs };
  }

  /** Whether an instance that could take this node's vote runs, or may be starting. */
  expectsSuccessor(view: DepartureView, polls: readonly Poll[]): boolean {
    for (const poll of polls)
      if ("status" in poll && this.#canSucceed(poll.status, view)) this.#successors.add(poll.address);
    if (view.members.some(({ role, healthy, leaving }) => role === "learner" && healthy && !leaving)) return true;
    if (this.#peersIn(polls).some((peer) => this.#canSucceed(peer, view))) return true;
    return silencesIn(polls).some((poll) => this.#mayStart(poll, view, polls));
  }

  /** Whether a successor is expected, apart from instances that were ready and have stopped together with all others. */
  justifiesLongWait(view: DepartureView, polls: readonly Poll[]): boolean {
    const wasSilent = new Set(silencesIn(this.#node.polls).map(({ address }) => address));
    const isRelevant = (poll: Poll): boolean =>
      "status" in poll || wasSilent.has(poll.address) || (poll.last?.readyAtMs ?? null) === null;
    return this.expectsSuccessor(view, this.#hasStayingPeer(polls) ? polls : polls.filter(isRelevant));
  }

  /** Whether a stopping peer waits for jobs that could not commit without this node's vote. Only with `grace`. */
  isNeededByJobs(view: DepartureView, polls: readonly Poll[]): boolean {
    if (!this.#hasGrace || view.state !== "voter") return false;
    return this.#peersIn(polls).some(({ isDraining }) => isDraining) && !this.#leavesMajority(view, polls);
  }

  /** Whether this node stops as a voter while a listed newcomer that could take its vote starts or copies the data. */
  abandonsNewcomer(view: DepartureView, polls: readonly Poll[]): boolean {
    const isOnItsWay = (poll: Poll): boolean => {
      // A newcomer that lacks processor time may have missed the last poll, or all of them.
      const peer = latestStatus(poll);
      if (peer === undefined) return "failure" in poll && !isMemberAt(poll, view);
      const { node, readyAtMs } = peer;
      const isCopying = node?.state === "joining" || (node?.state === "standby" && !node.isCaughtUp);
      return (isCopying || (node === null && readyAtMs === null)) && this.#canSucceed(peer, view);
    };
    return view.state === "voter" && polls.some(isOnItsWay);
  }

  /** Whether stopping as a voter leaves instances that stay or start without a majority. */
  strandsOthers(view: DepartureView, polls: readonly Poll[]): boolean {
    if (view.state !== "voter" || this.#leavesMajority(view, polls)) return false;
    const isNew = (poll: Silence): boolean => poll.last === undefined && !isMemberAt(poll, view);
    return this.#peersIn(polls).some(({ mode }) => mode !== "closing") || silencesIn(polls).some(isNew);
  }

  /** Whether a successor may be starting at a silent address. The more is at stake, the less evidence it takes. */
  #mayStart(poll: Silence, view: DepartureView, polls: readonly Poll[]): boolean {
    const { usesDns } = this.#node;
    const { address, last } = poll;
    if (poll.outdated !== undefined) return false;
    const isMember = isMemberAt(poll, view);
    if (last === undefined && !isMember) return true;
    if (last !== undefined && this.#canSucceed(last, view)) {
      // A successor falls silent while its node starts.
      if (last.node === null && !this.#vacant.has(address)) return true;
      // It also does while it is busy, or stops a node that got no slot. If no peer stays, it has probably stopped too.
      if (this.#successors.has(address) && this.#hasStayingPeer(polls)) return true;
      if (this.#hasGrace && last.readyAtMs === null && poll.failure.startsWith(timeoutPrefix)) return true;
    }
    if (this.#leavesMajority(view, polls)) return false;
    // If DNS still has a stopped instance, either its address is in use again, or the list is too old to show newcomers.
    if (usesDns && this.#hasStayingPeer(polls)) this.#vacant.add(address);
    return this.#vacant.has(address) && (usesDns || !isMember);
  }

  /** A peer that shows a vote which this node does not know of counts too, until the two views agree. */
  #canSucceed(peer: InstanceStatus, { clusterVersion, members }: DepartureView): boolean {
    const { mode, node, httpAddr, clusterVersionMax } = peer;
    const votes = node?.state === "voter" && members.some((one) => one.role === "voter" && one.httpAddr === httpAddr);
    return this.#isOurs(peer) && mode === "staying" && clusterVersionMax >= clusterVersion && !votes;
  }

  /** Whether the voters that stay are a majority. */
  #leavesMajority({ members }: DepartureView, polls: readonly Poll[]): boolean {
    const voters = members.filter(({ role }) => role === "voter");
    const staying = voters.filter(({ id, httpAddr, healthy, leaving }) => {
      const poll = polls.find((each) => (latestStatus(each)?.httpAddr ?? each.address) === httpAddr);
      if (id === this.#node.nodeId || leaving) return false;
      if (poll === undefined) return healthy;
      return "status" in poll && poll.status.mode === "staying" && poll.status.node?.state === "voter";
    });
    return staying.length * 2 > voters.length;
  }

  #hasStayingPeer(polls: readonly Poll[]): boolean {
    return this.#peersIn(polls).some(({ mode }) => mode === "staying");
  }

  #peersIn(polls: readonly Poll[]): InstanceStatus[] {
    const peers = polls.flatMap((poll) => ("status" in poll && this.#isOurs(poll.status) ? [poll.status] : []));
    return [...new Map(peers.map((peer) => [peer.raftAddr, peer])).values()];
  }

  #isOurs({ name, stage }: InstanceStatus): boolean {
    return name === this.#node.name && (stage.kind !== "settled" || stage.clusterId === this.#node.clusterId);
  }
}

function silencesIn(polls: readonly Poll[]): Silence[] {
  return polls.filter((poll) => "failure" in poll);
}

function isMemberAt({ address, last }: Silence, { members }: DepartureView): boolean {
  return members.some(({ httpAddr }) => httpAddr === (last?.httpAddr ?? address));
}
