/**
 * @module
 * The client for the caches of other members: finds a key's owner, loads from it, and tracks unreachable members. All
 * cache calls to members go through here.
 */

import { ownerOf } from "../../base/cache/owners.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { CallError, type HttpCallResponse } from "../../base/http/buffered-call.ts";
import { parseJsonFields } from "../../base/json/lenient.ts";
import { type HttpCall } from "../peers/http-call.ts";
import { MemberCaller } from "../peers/member-caller.ts";
import {
  credentialAdvice,
  type PeerCredentialOptions,
  PeerCredentials,
  rejectsCredentials,
} from "../peers/peer-credentials.ts";
import { type ProbeResult, UnreachableMembers } from "./down-members.ts";
import type { CacheMember, InvalidateRequest, PeerRequest } from "./group.ts";
import { escapedKey } from "./key.ts";
import { defaultContentType, type ValueMetadata } from "./source.ts";

export interface PeerOptions extends PeerCredentialOptions {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly valueBytesMax: number;
  readonly connectionsMax: number;
  readonly members: () => readonly CacheMember[];
}

/** A load from a key's owner. */
export interface LoadRequest extends PeerRequest {
  /** The log index of the group's settings at this node. The owner waits until it has applied that index. */
  readonly groupIndex: number;
}

/** An owner's response to a load. */
export interface OwnedValue {
  /** Null when its source does not have the key. */
  readonly value: Uint8Array | null;
  /** How long the result may be cached. */
  readonly freshMs: number;
  readonly metadata?: ValueMetadata;
}

interface MemberCall extends Pick<HttpCall, "method" | "path" | "timeoutMs" | "isWanted"> {
  readonly authorization?: string | undefined;
  readonly fields?: Readonly<Record<string, string>>;
}

/** Names the calling node. A node serves such a request itself, and never forwards it. */
export const peerField = "balsa-cache-peer";
export const freshField = "balsa-cache-fresh-ms";
export const groupIndexField = "balsa-cache-group-index";
/** With DELETE: invalidates the entire group. */
export const wholeGroupField = "balsa-cache-whole-group";
/** A member that sends nothing for this long is skipped. While its source is slow, an owner sends keep-alives. */
export const silenceMs = 1_000;
/** Added to the source's timeout, for the network. */
const networkAllowanceMs = 500;
const problemBytesMax = 64 * 1024;

export class Peers {
  readonly #options: PeerOptions;
  readonly #caller: MemberCaller;
  readonly #unreachable: UnreachableMembers;
  readonly #credentials: PeerCredentials;

  constructor(options: PeerOptions) {
    this.#options = options;
    this.#credentials = new PeerCredentials(options);
    this.#caller = new MemberCaller(options.clusterId, options.credentialsOf, options.connectionsMax);
    this.#unreachable = new UnreachableMembers({
      members: options.members,
      probe: (member) => this.#probe(member),
      invalidate: async (member, request) => isInvalidated(await this.#sendInvalidation(member, request)),
    });
  }

  /** Returns undefined if this node owns the key. */
  ownerOf(key: string): CacheMember | undefined {
    const { nodeId, members } = this.#options;
    const owner = ownerOf(
      key,
      members().filter(({ id }) => !this.#unreachable.has(id)),
    );
    return owner?.id === nodeId ? undefined : owner;
  }

  /**
   * Resolves with undefined if the owner must be skipped. Rethrows an error of its source, since a local load would
   * fail too.
   */
  async load(owner: CacheMember, request: LoadRequest, timeoutMs: number): Promise<OwnedValue | undefined> {
    const fields = { [groupIndexField]: String(request.groupIndex) };
    const response = await this.#call(owner, "GET", request, { fields, timeoutMs: timeoutMs + networkAllowanceMs });
    if (response === undefined) return undefined;
    const { status, headers, body } = response;
    const freshMs = Number(headers[freshField] ?? 0);
    if (status === 200) return { value: body, freshMs, metadata: parseMetadata(response) };
    const { code, detail } = parseJsonFields(Buffer.from(body).toString());
    // Otherwise the server at that address is not a Balsa node.
    if (typeof detail !== "string") return undefined;
    if (code === "KEY_NOT_FOUND") return { value: null, freshMs };
    if (code === "SOURCE_FAILED" || code === "TIMEOUT") throw new BalsaError(code, detail);
    return undefined;
  }

  /**
   * Invalidates the key at all other members, and returns the ids of those that may still have it. Unreachable members
   * get the invalidation once they respond. Throws INTERNAL if a member rejects this node's credentials, which no retry
   * would change.
   */
  async invalidate(request: PeerRequest): Promise<readonly string[]> {
    const { nodeId, members } = this.#options;
    const others = members().filter(({ id }) => id !== nodeId);
    const rejecting: string[] = [];
    const remaining = await Promise.all(
      others.map(async (member) => {
        const { id } = member;
        const response = this.#unreachable.isSilent(id) ? undefined : await this.#sendInvalidation(member, request);
        if (isInvalidated(response)) return [];
        if (response !== undefined && rejectsCredentials(response)) rejecting.push(id);
        // A process that has ended has no cache. A member that rejects the invalidation is running, and is reported.
        return this.#unreachable.has(id) && !this.#unreachable.queueInvalidation(id, request) ? [] : id;
      }),
    );
    if (rejecting.length === 0) return remaining.flat();
    const detail = `${rejecting.sort().join(", ")} rejected the credentials of ${nodeId}, and may still have the key`;
    throw new BalsaError("INTERNAL", `${detail}: ${credentialAdvice}`);
  }

  close(): void {
    this.#unreachable.close();
    this.#caller.close();
  }

  async #sendInvalidation(member: CacheMember, request: InvalidateRequest): Promise<HttpCallResponse | undefined> {
    const fields: Readonly<Record<string, string>> = request.isWholeGroup === true ? { [wholeGroupField]: "1" } : {};
    return await this.#call(member, "DELETE", request, { fields, timeoutMs: silenceMs });
  }

  async #probe(member: CacheMember): Promise<ProbeResult> {
    try {
      const { status } = await this.#send(member, { method: "GET", path: "/livez", timeoutMs: silenceMs });
      return status === 200 ? "alive" : "silent";
    } catch (error) {
      return error instanceof CallError && error.reason === "refused" ? "ended" : "silent";
    }
  }

  /** Resolves with undefined if the member did not respond, and marks it unreachable. */
  async #call(
    member: CacheMember,
    method: "GET" | "DELETE",
    request: PeerRequest,
    { fields, timeoutMs }: { readonly fields: Readonly<Record<string, string>>; readonly timeoutMs: number },
  ): Promise<HttpCallResponse | undefined> {
    const path = `/_geecache/${encodeURIComponent(request.group)}/${escapedKey(request.key)}`;
    try {
      // Reads skip an unreachable member, even those queued earlier. Invalidations are sent regardless.
      const isWanted = (): boolean => method === "DELETE" || !this.#unreachable.isSilent(member.id);
      return await this.#credentials.send(member.id, request.authorization, (authorization) =>
        this.#send(member, { method, path, authorization, fields, timeoutMs, isWanted }),
      );
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      // An oversized value does not mean that the member is unreachable.
      if (error.reason !== "tooLarge")
        this.#unreachable.add(member.id, error.reason === "refused" ? "ended" : "silent");
      return undefined;
    }
  }

  #send({ httpAddr }: CacheMember, { authorization, fields, ...callOptions }: MemberCall): Promise<HttpCallResponse> {
    return this.#caller.call(httpAddr, {
      ...callOptions,
      headers: {
        ...fields,
        [peerField]: this.#options.nodeId,
        ...(authorization === undefined ? {} : { authorization }),
      },
      silenceMs,
      bodyBytesMax: Math.max(this.#options.valueBytesMax, problemBytesMax),
    });
  }
}

/** Parses the value's metadata from the standard response headers. */
function parseMetadata({ headers }: HttpCallResponse): ValueMetadata {
  const { age, "content-type": type, "cache-control": cacheControl } = headers;
  return {
    contentType: type === defaultContentType ? undefined : type,
    createdAtMs: age === undefined ? undefined : performance.now() - Number(age) * 1000,
    isPrivate: cacheControl === "no-store",
  };
}

/** Whether the response to a DELETE shows that the member has nothing left to invalidate. */
function isInvalidated(response: HttpCallResponse | undefined): boolean {
  return response?.status === 204 || response?.status === 404;
}
