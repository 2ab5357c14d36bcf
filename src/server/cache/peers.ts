/**
 * @module
 * The caches of the other members: who owns a key, what an owner says, and who does not answer. All calls of caches to
 * members leave here.
 */

import { parseAddress } from "../../base/address/address.ts";
import { ownerOf } from "../../base/cache/owners.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isErrorCode } from "../../base/errors/codes.ts";
import type { PortTls, TlsPort } from "../../base/tls/mode.ts";
import { isPlainAnswer, NodeAgents } from "../../base/tls/node-agents.ts";
import { AwayMembers, type Sign } from "./down-members.ts";
import type { CacheMember, ForgetAsk, PeerAsk } from "./group.ts";
import { CallError, type HttpAnswer, type HttpCall, HttpCaller, keptConnections } from "./http-call.ts";
import { escapedKey } from "./key.ts";
import { credentialAdvice, isRejected, type PeerCredentialOptions, PeerCredentials } from "./peer-credentials.ts";
import { defaultContentType, type Metadata } from "./source.ts";

export interface PeerOptions extends PeerCredentialOptions {
  readonly nodeId: string;
  readonly valueBytesMax: number;
  readonly connectionsMax: number;
  readonly members: () => readonly CacheMember[];
  /** Of this node's ports: other nodes are asked as they ask it. */
  readonly credentialsOf: (port: TlsPort) => PortTls;
}

/** What an owner is asked for. */
export interface LoadAsk extends PeerAsk {
  /** Of the group's settings that this node goes by: the owner waits until it knows them. */
  readonly groupIndex: number;
}

/** What an owner said. */
export interface OwnedValue {
  /** Null when its source does not have the key. */
  readonly value: Uint8Array | null;
  /** How long that may be believed. */
  readonly freshMs: number;
  readonly metadata?: Metadata;
}

interface MemberCall extends Pick<HttpCall, "method" | "path" | "timeoutMs" | "isWanted"> {
  readonly authorization?: string | undefined;
  readonly fields?: Readonly<Record<string, string>>;
}

/** Names the node that asks. Who is asked so answers by itself, and never asks another. */
export const peerField = "balsa-cache-peer";
export const freshField = "balsa-cache-fresh-ms";
export const groupIndexField = "balsa-cache-group-index";
/** With DELETE: the whole group is forgotten. */
export const wholeGroupField = "balsa-cache-whole-group";
/** A member that says nothing for so long is passed over. While its source is slow, an owner says that it is alive. */
export const silenceMs = 1_000;
/** Beside the time that the source may take. */
const wayMs = 500;
const problemBytesMax = 64 * 1024;

export class Peers {
  readonly #options: PeerOptions;
  readonly #caller: HttpCaller;
  readonly #agents: NodeAgents;
  readonly #away: AwayMembers;
  readonly #credentials: PeerCredentials;

  constructor(options: PeerOptions) {
    this.#options = options;
    this.#credentials = new PeerCredentials(options);
    this.#caller = new HttpCaller(options.connectionsMax);
    this.#agents = new NodeAgents(options.credentialsOf, keptConnections(options.connectionsMax));
    this.#away = new AwayMembers({
      members: options.members,
      look: (member) => this.#look(member),
      forget: async (member, ask) => isForgotten(await this.#tellToForget(member, ask)),
    });
  }

  /** Undefined: this node does. */
  ownerOf(key: string): CacheMember | undefined {
    const { nodeId, members } = this.#options;
    const owner = ownerOf(
      key,
      members().filter(({ id }) => !this.#away.has(id)),
    );
    return owner?.id === nodeId ? undefined : owner;
  }

  /** Undefined when the member is to be passed over. Throws what its source failed with: another load would meet it too. */
  async load(owner: CacheMember, ask: LoadAsk, timeoutMs: number): Promise<OwnedValue | undefined> {
    const fields = { [groupIndexField]: String(ask.groupIndex) };
    const answer = await this.#ask(owner, "GET", ask, { fields, timeoutMs: timeoutMs + wayMs });
    if (answer === undefined) return undefined;
    const { status, headers, body } = answer;
    const freshMs = Number(headers[freshField] ?? 0);
    if (status === 200) return { value: body, freshMs, metadata: metadataIn(answer) };
    const { code, detail } = problemIn(body);
    if (code === "KEY_NOT_FOUND") return { value: null, freshMs };
    if (code === "SOURCE_FAILED" || code === "TIMEOUT") throw new BalsaError(code, detail);
    return undefined;
  }

  /**
   * Gives the ids of members that may still have the key. Those that do not answer are told when they do. Throws INTERNAL
   * if a member rejects this node's credentials, which no retry would change.
   */
  async forget(ask: PeerAsk): Promise<readonly string[]> {
    const { nodeId, members } = this.#options;
    const others = members().filter(({ id }) => id !== nodeId);
    const rejecting: string[] = [];
    const left = await Promise.all(
      others.map(async (member) => {
        const { id } = member;
        const answer = this.#away.isSilent(id) ? undefined : await this.#tellToForget(member, ask);
        if (isForgotten(answer)) return [];
        if (answer !== undefined && isRejected(answer)) rejecting.push(id);
        // A process that has ended remembers nothing. Who refuses to forget is here, and is named.
        return this.#away.has(id) && !this.#away.owe(id, ask) ? [] : id;
      }),
    );
    if (rejecting.length === 0) return left.flat();
    const detail = `${rejecting.sort().join(", ")} rejected the credentials of ${nodeId}, and may still have the key`;
    throw new BalsaError("INTERNAL", `${detail}: ${credentialAdvice}`);
  }

  close(): void {
    this.#away.close();
    this.#agents.close();
    this.#caller.close();
  }

  async #tellToForget(member: CacheMember, ask: ForgetAsk): Promise<HttpAnswer | undefined> {
    const fields: Readonly<Record<string, string>> = ask.isWholeGroup === true ? { [wholeGroupField]: "1" } : {};
    return await this.#ask(member, "DELETE", ask, { fields, timeoutMs: silenceMs });
  }

  async #look(member: CacheMember): Promise<Sign> {
    try {
      const { status } = await this.#send(member, { method: "GET", path: "/livez", timeoutMs: silenceMs });
      return status === 200 ? "alive" : "silent";
    } catch (error) {
      return error instanceof CallError && error.why === "refused" ? "ended" : "silent";
    }
  }

  /** Undefined when the member did not answer: then it is away. */
  async #ask(
    member: CacheMember,
    method: "GET" | "DELETE",
    ask: PeerAsk,
    { fields, timeoutMs }: { readonly fields: Readonly<Record<string, string>>; readonly timeoutMs: number },
  ): Promise<HttpAnswer | undefined> {
    const path = `/_geecache/${encodeURIComponent(ask.group)}/${escapedKey(ask.key)}`;
    try {
      // Once it is away no reader waits for it, also not who had asked before. What it is to forget it is told all the same.
      const isWanted = (): boolean => method === "DELETE" || !this.#away.isSilent(member.id);
      return await this.#credentials.send(member.id, ask.authorization, (authorization) =>
        this.#send(member, { method, path, authorization, fields, timeoutMs, isWanted }),
      );
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      // A value that is too large to be taken says nothing of who has it.
      if (error.why !== "tooLarge") this.#away.add(member.id, error.why === "refused" ? "ended" : "silent");
      return undefined;
    }
  }

  async #send({ httpAddr }: CacheMember, { authorization, fields, ...asked }: MemberCall): Promise<HttpAnswer> {
    const address = parseAddress(httpAddr);
    if (address === null) throw new CallError("broken", `${httpAddr} is no address`);
    const call = {
      hostname: address.host,
      port: address.port,
      ...asked,
      headers: {
        ...fields,
        [peerField]: this.#options.nodeId,
        ...(authorization === undefined ? {} : { authorization }),
      },
      silenceMs,
      bodyBytesMax: Math.max(this.#options.valueBytesMax, problemBytesMax),
    };
    const { schemes } = this.#agents;
    for (const [at, protocol] of schemes.entries()) {
      try {
        const secure = protocol === "https:" ? { agent: this.#agents.agent } : {};
        return await this.#caller.call({ ...call, protocol, ...secure });
      } catch (error) {
        if (!isPlainAnswer(error) || at + 1 === schemes.length) throw error;
      }
    }
    throw new CallError("broken", `there is no way to ask ${httpAddr}`);
  }
}

/** Reads what the owner sends to any client. */
function metadataIn({ headers }: HttpAnswer): Metadata {
  const { age, "content-type": type, "cache-control": cacheControl } = headers;
  return {
    contentType: type === defaultContentType ? undefined : type,
    createdAtMs: age === undefined ? undefined : performance.now() - Number(age) * 1000,
    isPrivate: cacheControl === "no-store",
  };
}

/** Whether the response to a DELETE shows that the member has nothing left to forget. */
function isForgotten(answer: HttpAnswer | undefined): boolean {
  return answer?.status === 204 || answer?.status === 404;
}

function problemIn(body: Uint8Array): { readonly code: string; readonly detail: string } {
  try {
    const problem: unknown = JSON.parse(Buffer.from(body).toString());
    if (typeof problem === "object" && problem !== null && "code" in problem && "detail" in problem) {
      const { code, detail } = problem;
      if (isErrorCode(code) && typeof detail === "string") return { code, detail };
    }
  } catch {
    // Whatever answers there is no node.
  }
  return { code: "", detail: "" };
}
