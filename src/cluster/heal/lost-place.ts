/**
 * @module
 * Removes the old member of a node that has lost its data, once that is safe.
 */

import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { detailOf } from "../join/http-exchange.ts";
import { type JoinRequest, join } from "../join/join.ts";
import type { CallLimits, NodeCalls, NodePlace } from "../join/node-calls.ts";
import type { HealingRecord } from "./record.ts";

export interface Surroundings {
  readonly calls: NodeCalls;
  /** The configured URLs of other nodes. */
  readonly peers: readonly string[];
  readonly say: (level: "info" | "warn" | "error", message: string) => void;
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

const pollMs = 500;
const askTimeoutMs = 5_000;
const removeTimeoutMs = 40_000;

/** A member, as another node lists it. */
export interface ListedMember {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
  readonly role: "voter" | "learner";
  /** Whether it is a learner that will be promoted once it has caught up. */
  readonly joining: boolean;
  /** Whether it responded to the leader within an election timeout. */
  readonly healthy: boolean;
  /** Null if no leader responded. */
  readonly matchIndex: number | null;
}

/** Returns why the node has to wait, or null if it can be removed. `members` includes `id`. */
export function obstacleFor(id: string, members: readonly ListedMember[]): string | null {
  const own = members.find((member) => member.id === id);
  const others = members.filter((member) => member.id !== id);
  if (others.every(({ matchIndex }) => matchIndex === null)) return "no leader responds";
  if (own?.healthy === true) return `the leader still reaches a process with the id ${id}`;
  // A learner that does not respond may never catch up. It is in no quorum, so the check below does not depend on it.
  const joining = others.find((member) => member.joining && member.healthy);
  if (joining !== undefined) return `${joining.id} is catching up, and one member at a time is resynced`;
  const voters = members.filter(({ role }) => role === "voter");
  const silent = others.filter(({ role, healthy }) => role === "voter" && !healthy);
  const answering = voters.filter((voter) => voter.id !== id && voter.healthy);
  if (own?.role !== "voter" || answering.length * 2 > voters.length) return null;
  const names = silent.map((member) => member.id).join(", ");
  return names === "" ? "the others alone are no quorum" : `without ${names} the others are no quorum`;
}

/** The members, and the URL that listed them. */
interface View {
  readonly url: string;
  readonly members: readonly ListedMember[];
}

/** The member that this directory was, as its cluster sees it. */
export class LostPlace {
  readonly #identity: Claimant;
  readonly #places: readonly NodePlace[];
  readonly #surroundings: Surroundings;
  #said = "";
  /** Why a node denied the latest request for the members, if one did. */
  #denial: string | null = null;

  constructor(identity: Claimant, places: readonly NodePlace[], surroundings: Surroundings) {
    this.#identity = identity;
    this.#places = places;
    this.#surroundings = surroundings;
  }

  /** Returns the member as the cluster lists it. Undefined if it is not listed or no node responds. */
  async find(): Promise<ListedMember | undefined> {
    return (await this.#view())?.members.find(({ id }) => id === this.#identity.nodeId);
  }

  /**
   * Resolves once removal has been safe for `silenceMs`. `before` is the removal that an earlier process requested, if
   * any.
   */
  async awaitConsent(
    before: HealingRecord["givenUp"],
    silenceMs: number,
  ): Promise<{ readonly url: string; readonly learner: boolean }> {
    const { nodeId } = this.#identity;
    let freeSince: number | null = null;
    for (;;) {
      this.#surroundings.signal?.throwIfAborted();
      const view = await this.#view();
      const own = view?.members.find(({ id }) => id === nodeId);
      // Without a leader, a node may have applied too little to list this member.
      if (view !== null && own === undefined && isLed(view)) {
        if (before !== null) return { url: view.url, learner: before.learner };
        throw new StartError(
          `${nodeId} was removed from its cluster, and its data is damaged: it cannot be resynced`,
        );
      }
      const obstacle =
        view === null
          ? (this.#denial ?? `none of ${this.#places.join(", ")} responds`)
          : obstacleFor(nodeId, view.members);
      // The process that responds under this id may be its replacement.
      if (view !== null && own?.healthy === true) await this.#isOwn(view.url, own);
      if (view === null || own === undefined || obstacle !== null) {
        freeSince = null;
        this.#tell(`waiting to be refilled: ${obstacle}`);
      } else {
        freeSince ??= performance.now();
        this.#tell(`waiting until no process has responded as ${nodeId} for ${silenceMs / 1_000} s`);
        if (performance.now() - freeSince >= silenceMs && (await this.#isOwn(view.url, own))) {
          return { url: view.url, learner: own.role === "learner" && !own.joining };
        }
      }
      await sleep(pollMs, this.#surroundings.signal);
    }
  }

  /** Resolves once the cluster has removed the old incarnation. */
  async giveUp(url: string): Promise<void> {
    const { nodeId } = this.#identity;
    for (;;) {
      this.#surroundings.signal?.throwIfAborted();
      const why = await this.#post(url, { id: nodeId });
      if (why === null) return;
      this.#tell(`waiting to be refilled: ${why}`);
      await sleep(pollMs, this.#surroundings.signal);
    }
  }

  async #post(url: string, body: object): Promise<string | null> {
    try {
      const answer = await this.#surroundings.calls.ask("POST", url, "/remove", body, this.#within(removeTimeoutMs));
      if (answer.status === 200 || answer.body["code"] === "MEMBER_NOT_FOUND") return null;
      return detailOf(answer);
    } catch (cause) {
      return messageOf(cause);
    }
  }

  /**
   * Whether the member has this node's incarnation; false if unknown. Throws a StartError if another directory has
   * replaced it. The probe is an update with unchanged addresses, which the cluster accepts only from the listed
   * incarnation.
   */
  async #isOwn(url: string, { httpAddr, raftAddr }: ListedMember): Promise<boolean> {
    const { nodeId, incarnation } = this.#identity;
    if (incarnation === null) return true;
    const body = { httpAddr, raftAddr, incarnation };
    const { calls } = this.#surroundings;
    const asked = calls.ask("PATCH", url, `/cluster/members/${nodeId}`, body, this.#within(askTimeoutMs));
    const answer = await asked.catch(() => null);
    if (answer?.body["code"] === "MEMBER_EXISTS") {
      throw new StartError(
        `another data directory is ${nodeId} in its cluster by now, and this one is damaged: it cannot be resynced`,
      );
    }
    return answer?.status === 200;
  }

  /** Returns the first listing from this cluster that has a leader, else any listing from this cluster. */
  async #view(): Promise<View | null> {
    this.#denial = null;
    const views = await Promise.all(this.#places.map((place) => this.#viewAt(place).catch(() => null)));
    const found = views.filter((view) => view !== null);
    return found.find(isLed) ?? found[0] ?? null;
  }

  async #viewAt(place: NodePlace): Promise<View | null> {
    const { calls } = this.#surroundings;
    const status = await calls.ask("GET", place, "/status", undefined, this.#within(askTimeoutMs));
    if (status.status === 401) this.#denial = `${status.url} rejects this node: ${detailOf(status)}`;
    if (status.body["clusterId"] !== this.#identity.clusterId) return null;
    const { url } = status;
    const { body } = await calls.ask("GET", url, "/cluster/members", undefined, this.#within(askTimeoutMs));
    const members = body["members"];
    return Array.isArray(members) ? { url, members: members.map(listedOf) } : null;
  }

  #within(timeoutMs: number): CallLimits {
    return { timeoutMs, signal: this.#surroundings.signal };
  }

  #tell(what: string): void {
    if (what !== this.#said) this.#surroundings.say("warn", what);
    this.#said = what;
  }
}

function isLed({ members }: View): boolean {
  return members.some(({ matchIndex }) => matchIndex !== null);
}

function listedOf(value: unknown): ListedMember {
  const { id, httpAddr, raftAddr, role, joining, healthy, matchIndex } = value as Readonly<Record<string, unknown>>;
  return {
    id: String(id),
    httpAddr: String(httpAddr),
    raftAddr: String(raftAddr),
    role: role === "voter" ? "voter" : "learner",
    joining: joining === true,
    healthy: healthy === true,
    matchIndex: typeof matchIndex === "number" ? matchIndex : null,
  };
}

// A node that lost its whole directory replaces its old member only at the addresses that the cluster has for it. So a
// mistyped `--id` removes no other member.

/** Like `join`. If the join is rejected because of this node's earlier directory, removes that member and retries. */
export async function joinOrReclaim(
  url: string,
  request: JoinRequest,
  clusterId: string,
  surroundings: Surroundings & { readonly signal: AbortSignal; readonly onLost: () => void },
): Promise<void> {
  const { calls, peers, say, signal, silenceMs } = surroundings;
  const ask = (): Promise<void> => join(calls, url, request, signal, (why) => say("info", `not joined yet: ${why}`));
  try {
    await ask();
  } catch (refusal) {
    const { id, httpAddr, raftAddr } = request;
    const place = new LostPlace({ nodeId: id, clusterId, incarnation: null }, [url, ...peers], surroundings);
    const known = await place.find();
    if (known?.httpAddr !== httpAddr || known.raftAddr !== raftAddr) throw refusal;
    say("warn", `${id} is a member of this cluster with another directory, which seems to be lost`);
    surroundings.onLost();
    await place.giveUp((await place.awaitConsent(null, silenceMs)).url);
    await ask();
  }
}
