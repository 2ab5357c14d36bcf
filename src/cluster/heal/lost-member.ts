/**
 * @module
 * Removes the old member of a node that has lost its data, once that is safe.
 */

import { realClock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { type Logger } from "../../base/logger.ts";
import { type CallMethod, detailOf, isRetryable } from "../join/http-exchange.ts";
import { type JoinRequest, join, MemberExistsError, type Seeds } from "../join/join.ts";
import { membersIn, type NodeCalls, type NodeEndpoint, type ReportedMember } from "../join/node-calls.ts";

export interface ResyncDependencies {
  readonly calls: NodeCalls;
  /** The configured URLs of other nodes. */
  readonly peers: readonly string[];
  readonly log: Logger;
  readonly signal?: AbortSignal | undefined;
  /** How long the old member must be unresponsive. Doubles with each resync within a day. */
  readonly silenceMs: number;
}

/** The node that wants to rejoin. `incarnation` is null if its entire directory was lost. */
export interface Claimant {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly incarnation: string | null;
}

/** A node with damaged files is no longer a member. */
export class RemovedError extends StartError {}

const pollMs = 500;
const requestTimeoutMs = 5_000;
const removeTimeoutMs = 40_000;

/** Returns why the node has to wait, or null if it can be removed. `members` includes `id`. */
export function obstacleFor(id: string, members: readonly ReportedMember[]): string | null {
  const own = members.find((member) => member.id === id);
  const others = members.filter((member) => member.id !== id);
  if (others.every(({ matchIndex }) => matchIndex === null)) return "no leader responds";
  if (own?.healthy === true) return `the leader still reaches a process with the id ${id}`;
  // A learner that does not respond may never catch up. It is in no quorum, so the check below does not depend on it.
  const joining = others.find((member) => member.joining && !member.standby && member.healthy);
  if (joining !== undefined) return `${joining.id} is catching up, and one member at a time is resynced`;
  const voters = members.filter(({ role }) => role === "voter");
  const unresponsive = others.filter(({ role, healthy }) => role === "voter" && !healthy);
  const responsive = voters.filter((voter) => voter.id !== id && voter.healthy);
  if (own?.role !== "voter" || responsive.length * 2 > voters.length) return null;
  const names = unresponsive.map((member) => member.id).join(", ");
  return names === "" ? "the others alone are no quorum" : `without ${names} the others are no quorum`;
}

/** The members, and the URL that listed them. */
interface MemberListing {
  readonly url: string;
  readonly members: readonly ReportedMember[];
}

/** The member that this directory was, as its cluster sees it. */
export class LostMember {
  readonly #identity: Claimant;
  readonly #endpoints: readonly NodeEndpoint[];
  readonly #dependencies: ResyncDependencies;
  #lastLogged = "";
  /** Why a node denied the latest request for the members, if one did. */
  #denial: string | null = null;

  constructor(identity: Claimant, endpoints: readonly NodeEndpoint[], dependencies: ResyncDependencies) {
    this.#identity = identity;
    this.#endpoints = endpoints;
    this.#dependencies = dependencies;
  }

  /** Waits for a listing with a leader, and returns this member. Undefined if it is not listed or access is denied. */
  async find(): Promise<ReportedMember | undefined> {
    for (;;) {
      const listing = await this.#fetchListing();
      const isFinal = listing === null ? this.#denial !== null : hasLeader(listing);
      if (isFinal) return listing?.members.find(({ id }) => id === this.#identity.nodeId);
      await this.#pause(`the id or address is taken: waiting for ${this.#endpoints.join(" or ")} to list the members`);
    }
  }

  /** Resolves once removal has been safe for `silenceMs`. `before` is set if the removal was requested already. */
  async waitUntilRemovable(
    before: { readonly learner: boolean } | null,
    silenceMs: number,
  ): Promise<{ readonly url: string; readonly learner: boolean }> {
    const { nodeId } = this.#identity;
    let removableSince: number | null = null;
    for (;;) {
      const listing = await this.#fetchListing();
      const own = listing?.members.find(({ id }) => id === nodeId);
      // Without a leader, a node may have applied too little to list this member.
      if (listing !== null && own === undefined && hasLeader(listing)) {
        if (before !== null) return { url: listing.url, learner: before.learner };
        throw new RemovedError(
          `${nodeId} was removed from its cluster, and its data is damaged: it cannot be resynced`,
        );
      }
      const obstacle =
        listing === null
          ? (this.#denial ?? `none of ${this.#endpoints.join(", ")} responds`)
          : obstacleFor(nodeId, listing.members);
      // The process that responds under this id may be its replacement.
      if (listing !== null && own?.healthy === true) await this.#isOwn(listing.url, own);
      if (listing === null || own === undefined || obstacle !== null) {
        removableSince = null;
        await this.#pause(`waiting to be refilled: ${obstacle}`);
      } else {
        removableSince ??= realClock.monotonic();
        if (realClock.monotonic() - removableSince >= silenceMs && (await this.#isOwn(listing.url, own))) {
          return { url: listing.url, learner: own.role === "learner" && !own.joining };
        }
        await this.#pause(`waiting until no process has responded as ${nodeId} for ${silenceMs / 1_000} s`);
      }
    }
  }

  /** Resolves once the cluster has removed the old incarnation, with the URL that confirmed the removal. */
  async remove(firstUrl: string): Promise<string> {
    const body = { id: this.#identity.nodeId };
    for (let url = firstUrl; ;) {
      const result = await this.#request("POST", url, "/remove", body, removeTimeoutMs).catch(messageOf);
      if (typeof result === "string") await this.#pause(`waiting to be refilled: ${result}`);
      else if (result.status === 200 || result.body["code"] === "MEMBER_NOT_FOUND") return url;
      else await this.#pause(`waiting to be refilled: ${detailOf(result)}`);
      // Meanwhile that node may have stopped, or another directory may have replaced this member.
      ({ url } = await this.waitUntilRemovable({ learner: false }, this.#dependencies.silenceMs));
    }
  }

  /**
   * Whether the member has this node's incarnation; false if unknown. Throws a StartError if another directory has
   * replaced it. The probe is an update with unchanged addresses, which the cluster accepts only from the listed
   * incarnation.
   */
  async #isOwn(url: string, { httpAddr, raftAddr }: ReportedMember): Promise<boolean> {
    const { nodeId, incarnation } = this.#identity;
    if (incarnation === null) return true;
    const body = { httpAddr, raftAddr, incarnation };
    const response = await this.#request("PATCH", url, `/cluster/members/${nodeId}`, body).catch(() => null);
    if (response?.body["code"] === "MEMBER_EXISTS") {
      throw new StartError(
        `another data directory is ${nodeId} in its cluster by now, and this one is damaged: it cannot be resynced`,
      );
    }
    return response?.status === 200;
  }

  /** Returns the first listing from this cluster that has a leader, else any listing from this cluster. */
  async #fetchListing(): Promise<MemberListing | null> {
    this.#denial = null;
    const listings = await Promise.all(
      this.#endpoints.map((endpoint) => this.#fetchListingAt(endpoint).catch(() => null)),
    );
    const found = listings.filter((listing) => listing !== null);
    return found.find(hasLeader) ?? found[0] ?? null;
  }

  async #fetchListingAt(endpoint: NodeEndpoint): Promise<MemberListing | null> {
    const status = await this.#request("GET", endpoint, "/status");
    if (status.status === 401) this.#denial = `${status.url} rejects this node: ${detailOf(status)}`;
    if (status.body["clusterId"] !== this.#identity.clusterId) return null;
    const { url } = status;
    const listed = await this.#request("GET", url, "/cluster/members");
    if (listed.status !== 200 && !isRetryable(listed)) this.#denial = `${url} rejects this node: ${detailOf(listed)}`;
    return Array.isArray(listed.body["members"]) ? { url, members: membersIn(listed) } : null;
  }

  #request(method: CallMethod, url: string, path: string, body?: object, timeoutMs = requestTimeoutMs) {
    const { calls, signal } = this.#dependencies;
    return calls.request(method, url, path, body, { timeoutMs, signal, memberOf: this.#identity.clusterId });
  }

  /** Logs a new reason, and waits for the next attempt. Throws the signal's reason. */
  async #pause(reason: string): Promise<void> {
    const { log, signal } = this.#dependencies;
    if (reason !== this.#lastLogged && signal?.aborted !== true) log.warn(reason);
    this.#lastLogged = reason;
    await sleep(pollMs, signal);
    signal?.throwIfAborted();
  }
}

function hasLeader({ members }: MemberListing): boolean {
  return members.some(({ matchIndex }) => matchIndex !== null);
}

// A node that lost its whole directory replaces its old member only at the addresses that the cluster has for it. So a
// mistyped `--id` removes no other member.

/** Like `join`. If the join is rejected because of this node's earlier directory, removes that member and retries. */
export async function joinOrReclaim(
  seeds: Seeds,
  request: JoinRequest,
  dependencies: ResyncDependencies & { readonly signal: AbortSignal; readonly onLost: () => void },
): Promise<void> {
  const { calls, peers, log, signal, silenceMs } = dependencies;
  const logWait = (reason: string): void => log.info(`not joined yet: ${reason}`);
  try {
    await join(calls, seeds, request, signal, logWait);
  } catch (error) {
    if (!(error instanceof MemberExistsError)) throw error;
    const { id, httpAddr, raftAddr } = request;
    const { urls, clusterId } = seeds;
    const member = new LostMember({ nodeId: id, clusterId, incarnation: null }, [...urls, ...peers], dependencies);
    const listed = await member.find();
    if (listed?.httpAddr !== httpAddr || listed.raftAddr !== raftAddr) throw error;
    log.warn(`${id} is a member of this cluster with another directory, which seems to be lost`);
    dependencies.onLost();
    const url = await member.remove((await member.waitUntilRemovable(null, silenceMs)).url);
    await join(calls, { ...seeds, urls: [url, ...urls] }, request, signal, logWait);
  }
}
