/**
 * @module
 * The members of a cluster, as a client sees and changes them.
 */

import { type JsonObject, successOf } from "../call/response.ts";
import { checkName } from "../check/value.ts";
import { about } from "../support/refusal.ts";
import type { Answer } from "../transport/exchange.ts";

export type MemberRole = "voter" | "learner";

export interface Member {
  readonly id: string;
  /** `host:port`, as is `raftAddr`. */
  readonly httpAddr: string;
  readonly raftAddr: string;
  readonly role: MemberRole;
  readonly leader: boolean;
  /** Of a learner that is to vote once it has caught up. */
  readonly joining: boolean;
}

export interface ListedMember extends Member {
  /** How far its log is known to equal the leader's; null when no leader answered. */
  readonly matchIndex: number | null;
  /** Whether it has responded to the leader within an election timeout, and is neither stalled nor a lagging voter. */
  readonly healthy: boolean;
}

export interface NewMember {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
  readonly role?: MemberRole;
  /** Of the only data directory that shall be let in under this id; any when it is not given. */
  readonly incarnation?: string;
}

export interface MemberAddresses {
  readonly httpAddr?: string;
  readonly raftAddr?: string;
}

/** One request and its answer, whatever its status. */
export type AskCluster = (
  method: "GET" | "POST" | "PATCH" | "DELETE",
  path: string,
  body?: JsonObject,
) => Promise<Answer>;

/** Every call throws a BalsaError and nothing else; all of them may be sent again. */
export class Members {
  readonly #ask: AskCluster;

  constructor(ask: AskCluster) {
    this.#ask = ask;
  }

  async list(): Promise<readonly ListedMember[]> {
    return await about("members.list", undefined, async () => {
      const { members } = successOf(await this.#ask("GET", "/cluster/members"));
      return Array.isArray(members) ? members.map(listedMemberOf) : [];
    });
  }

  /**
   * Resolves once it is a member in the role that is asked for. `TIMEOUT` when it has not come to vote in time: it is a
   * learner then, and becomes a voter by itself.
   */
  async add(member: NewMember): Promise<Member> {
    return await about("members.add", member?.id, async () =>
      memberOf(successOf(await this.#ask("POST", "/cluster/members", { ...member }))),
    );
  }

  /** Resolves once it is no member; a leader hands over first. */
  async remove(id: string): Promise<void> {
    await about("members.remove", id, async () => successOf(await this.#ask("DELETE", pathOf(id))));
  }

  /** Resolves once it votes. */
  async promote(id: string): Promise<Member> {
    return await about("members.promote", id, async () =>
      memberOf(successOf(await this.#ask("POST", `${pathOf(id)}/promote`))),
    );
  }

  /** Resolves once the cluster knows it there. */
  async update(id: string, addresses: MemberAddresses): Promise<Member> {
    return await about("members.update", id, async () =>
      memberOf(successOf(await this.#ask("PATCH", pathOf(id), { ...addresses }))),
    );
  }
}

/** Throws a BalsaError `BAD_REQUEST` for what is no id. */
function pathOf(id: string): string {
  checkName("the id", id);
  return `/cluster/members/${encodeURIComponent(id)}`;
}

function memberOf({ id, httpAddr, raftAddr, role, leader, joining }: JsonObject): Member {
  return {
    id: textOf(id),
    httpAddr: textOf(httpAddr),
    raftAddr: textOf(raftAddr),
    role: role === "voter" ? "voter" : "learner",
    leader: leader === true,
    joining: joining === true,
  };
}

function listedMemberOf(value: unknown): ListedMember {
  const fields: JsonObject = typeof value === "object" && value !== null ? { ...value } : {};
  const { matchIndex, healthy } = fields;
  return {
    ...memberOf(fields),
    matchIndex: typeof matchIndex === "number" ? matchIndex : null,
    healthy: healthy === true,
  };
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}
