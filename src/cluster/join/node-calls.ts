/**
 * @module
 * The main thread's HTTP requests to nodes, including its own: to join, update addresses, find the cluster and resync.
 *
 * This node authenticates to others with its certificate or a configured token. The token is sent only to nodes.
 *
 * No header can identify the caller as a node: that takes a certificate from a CA in `--peer-tls-ca`. A rejected plain
 * request is retried over HTTPS, so an `http://` URL from before the cluster required TLS still works.
 */

import { Agent } from "node:https";
import { type InspectedMember } from "../../actors/ingress/members/list.ts";
import { codeOf, isError } from "../../base/errors/caught.ts";
import { isPlainResponse } from "../../base/errors/plain-response.ts";
import { mayReceiveToken, probeServer } from "../../base/tls/fingerprint.ts";
import { hasSecret } from "../../base/tls/mode.ts";
import { NodeAgents } from "../../base/tls/node-agents.ts";
import { TokenFile } from "../../base/tls/token-file.ts";
import { tlsFailureOf, untrustedCaCodes } from "../../client/transport/tls-failure.ts";
import type { NodeCredentials } from "../host/node-credentials.ts";
import { fieldsOf } from "../options/expectation.ts";
import { type CallMethod, exchangeJson, isRetryable, isTemporaryPage, type JsonResponse } from "./http-exchange.ts";

/** A node's URL as a user wrote it, or its `host:port` from the configuration. */
export type NodeEndpoint = string;

export interface NodeResponse extends JsonResponse {
  /** The base URL that responded. */
  readonly url: string;
}

export interface NodeCallOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** If given, a node of another cluster rejects the request. */
  readonly clusterId?: string;
  /** If given, only a node of this cluster gets the token. Default: `clusterId`. */
  readonly memberOf?: string | undefined;
}

/** TLS failed, and a retry cannot help. This excludes a closed connection, as at a node that starts or stops. */
export class TlsCallError extends Error {
  override readonly name = "TlsCallError";
}

/** Advice for the operator after a 401 or 403. Empty for other statuses. */
export function authAdvice(status: number): string {
  if (status !== 401 && status !== 403) return "";
  return ". A node authenticates with its certificate (--peer-tls-cert, at an https:// URL), or with an admin's token (--token-file)";
}

/** An unused connection is closed after this time. It does not keep the process alive. */
const idleMsMax = 10_000;

export class NodeCalls {
  readonly #credentials: Pick<NodeCredentials, "of">;
  readonly #token: string | undefined;
  readonly #tokenFile: TokenFile | undefined;
  readonly #agents: NodeAgents;
  /**
   * Skips verification: the port belongs to this process, the request stays on this machine, and the certificate may be
   * for other names.
   */
  readonly #ownAgent: Agent;
  #own: { readonly endpoint: NodeEndpoint; readonly token: string | undefined } | null = null;

  /**
   * `token` is sent to other nodes. `tokenPath` is its file, which is read again for each call. `keepAlive` reuses TLS
   * connections, for a node that polls.
   */
  constructor(
    credentials: Pick<NodeCredentials, "of">,
    token?: string,
    tokenPath?: string,
    { keepAlive = false }: { readonly keepAlive?: boolean } = {},
  ) {
    this.#credentials = credentials;
    const pooling = keepAlive ? { keepAlive, timeout: idleMsMax } : {};
    this.#agents = new NodeAgents((port) => credentials.of(port), pooling);
    this.#ownAgent = new Agent({ ...pooling, rejectUnauthorized: false });
    this.#token = token;
    this.#tokenFile = TokenFile.of(tokenPath, token);
  }

  /** Sets this node's own endpoint, and the token that is sent only there. */
  setOwn(endpoint: NodeEndpoint, token?: string): void {
    this.#own = { endpoint, token };
  }

  /**
   * Rejects on timeout or when `signal` aborts, and with a TlsCallError if TLS fails. For a bare `host:port`, the TLS
   * mode of this node's HTTP port selects the scheme; with `both`, TLS is tried first. A rejected plaintext request is
   * retried with TLS, but an `https:` URL is never downgraded.
   */
  async request(
    method: CallMethod,
    node: NodeEndpoint,
    path: string,
    body: unknown,
    limits: NodeCallOptions,
  ): Promise<NodeResponse> {
    const isOwn = node === this.#own?.endpoint;
    const urls = this.#urlsOf(node, isOwn);
    for (const [at, url] of urls.entries()) {
      try {
        const response = await this.#exchange(method, url, path, body, { ...limits, isOwn });
        // A URL in a unit file or in this node's identity may predate the other node's switch to TLS.
        if (isOwn || response.status !== 400 || !url.startsWith("http:")) return response;
        const secureUrl = url.replace("http:", "https:");
        return await this.#exchange(method, secureUrl, path, body, { ...limits, isOwn }).catch(() => response);
      } catch (cause) {
        if (!isPlainResponse(cause) || at + 1 === urls.length)
          throw explainTlsError(cause, url, hasSecret(this.#credentials.of("peer")));
      }
    }
    throw new RangeError(`there is no way to ask ${node}`);
  }

  /** Null if the request fails. */
  tryGet(node: NodeEndpoint, path: string, limits: NodeCallOptions): Promise<NodeResponse | null> {
    return this.request("GET", node, path, undefined, limits).catch(() => null);
  }

  async #exchange(
    method: CallMethod,
    url: string,
    path: string,
    body: unknown,
    { timeoutMs, signal, clusterId, memberOf = clusterId, isOwn }: NodeCallOptions & { readonly isOwn: boolean },
  ): Promise<NodeResponse> {
    const agent = url.startsWith("https:") && (isOwn ? this.#ownAgent : this.#agents.agent);
    const options = { timeoutMs, signal, ...(agent && { agent }) };
    const send = async (token?: string): Promise<NodeResponse> => ({
      ...(await exchangeJson(method, `${url}${path}`, body, { ...options, clusterId, token })),
      url,
    });
    const token = isOwn ? this.#own?.token : ((await this.#tokenFile?.read()) ?? this.#token);
    if (token === undefined || isOwn) return await send(token);
    const get = (route: string) => exchangeJson("GET", `${url}${route}`, undefined, options);
    for (let isFirst = true; ; isFirst = false) {
      const probe = await probeServer(get, (response) => response.body);
      if (mayReceiveToken(probe.body, memberOf)) return await send(token);
      // A proxy's backend may be up by the next request, and would reject it for good without the token.
      if (isRetryable(probe)) return { ...probe, url };
      // After a 404, the proxy either blocks the probes or had no backend. A second probe shows which.
      const response = await send();
      if (!(isFirst && isTemporaryPage(probe) && response.status === 401)) return response;
    }
  }

  #urlsOf(node: NodeEndpoint, isOwn: boolean): readonly string[] {
    if (/^https?:/i.test(node)) {
      // With a secret, every member has TLS, and a plain response could come from anyone.
      const isUpgraded = hasSecret(this.#credentials.of("peer"));
      return [
        node.replace(/^https?:/i, (scheme) => (isUpgraded ? "https:" : scheme.toLowerCase())).replace(/\/+$/, ""),
      ];
    }
    const schemes = isOwn && this.#credentials.of("http").mode === "both" ? ["http:"] : this.#agents.schemes;
    return schemes.map((scheme) => `${scheme}//${node}`);
  }
}

function explainTlsError(cause: unknown, url: string, usesSecret: boolean): unknown {
  if (!isError(cause) || !url.startsWith("https:") || codeOf(cause) === "ECONNRESET") return cause;
  if (!usesSecret && untrustedCaCodes.has(codeOf(cause) ?? "")) {
    // Not `--peer-tls-ca`, which would give admin permission to the node certificates of that CA.
    const message =
      "no CA that this node trusts has signed the certificate there: name it with --tls-ca, which needs --tls-cert, " +
      "or with NODE_EXTRA_CA_CERTS";
    return new TlsCallError(message, { cause });
  }
  const message = tlsFailureOf(cause, new URL(url).hostname, usesSecret);
  return message === undefined ? cause : new TlsCallError(message, { cause });
}

// Readiness polls back off: a node may wait for its peers for hours, and each poll opens a connection, with a TLS
// handshake where TLS is on.

const pauseMsMin = 10;
const pauseMsMax = 200;
/** The pause as a fraction of the time waited so far. It bounds how late readiness is noticed. */
const pauseFraction = 0.1;

/** The pause before the next poll. */
export function readinessPauseMs(waitedMs: number): number {
  return Math.min(Math.max(pauseMsMin, waitedMs * pauseFraction), pauseMsMax);
}

export interface MemberEndpoints {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
}

/** A member as `/status` and `/cluster/members` list it. */
export interface ReportedMember extends MemberEndpoints {
  readonly role: "voter" | "learner";
  /** Whether it is a learner that will be promoted once it has caught up. */
  readonly joining: boolean;
  /** Whether such a learner also waits for a voter's slot, which may never be free. */
  readonly standby: boolean;
  readonly leaving: boolean;
  /** Whether it responded to the leader within an election timeout. */
  readonly healthy: boolean;
  /** Null if no leader responded. */
  readonly matchIndex: number | null;
}

/** Empty if there is no response, or it lists no members. */
export function membersIn(response: JsonResponse | null): readonly ReportedMember[] {
  const members = response?.body["members"];
  return Array.isArray(members) ? members.flatMap((member) => listedMemberOf(member) ?? []) : [];
}

function listedMemberOf(value: unknown): ReportedMember | null {
  const member: Partial<InspectedMember> = fieldsOf(value);
  const { id, httpAddr, raftAddr, matchIndex } = member;
  if (typeof id !== "string" || typeof httpAddr !== "string" || typeof raftAddr !== "string") return null;
  return {
    id,
    httpAddr,
    raftAddr,
    role: member.role === "voter" ? "voter" : "learner",
    joining: member.joining === true,
    standby: member.standby === true,
    leaving: member.leaving === true,
    healthy: member.healthy === true,
    matchIndex: typeof matchIndex === "number" ? matchIndex : null,
  };
}
