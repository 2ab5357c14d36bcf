/**
 * @module
 * How main asks nodes over HTTP, its own among them: to join, to tell addresses, to find its cluster, to heal.
 *
 * Other nodes know this one by its certificate, or by a token that it was given.
 */

import { Agent } from "node:https";
import { isError } from "../../base/errors/caught.ts";
import { isPlainAnswer, NodeAgents } from "../../base/tls/node-agents.ts";
import { TokenFile } from "../../base/tls/token-file.ts";
import { tlsFailureOf } from "../../client/transport/tls-failure.ts";
import type { NodeCredentials } from "../host/node-credentials.ts";
import { exchangeJson, type JsonAnswer, type Method } from "./http-exchange.ts";

/** The URL of a node as somebody wrote it, or the `host:port` at which its cluster has it. */
export type NodePlace = string;

export interface NodeAnswer extends JsonAnswer {
  /** Where it came from. */
  readonly url: string;
}

export interface CallLimits {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** There is somebody, and TLS is what keeps the two from talking. */
export class TlsCallError extends Error {
  override readonly name = "TlsCallError";
}

/** OpenSSL's verdicts on a certificate whose authority is not among those that are accepted. */
const unknownAuthority = /^(UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|CERT_SIGNATURE_FAILURE|CERT_UNTRUSTED)/;

/** What an operator can do when a node does not let this one in; empty when it is about something else. */
export function adviceOn(status: number): string {
  if (status !== 401 && status !== 403) return "";
  return ". A node is known by its certificate (--peer-tls-cert, at an https:// URL), or by an admin's token (--token-file)";
}

export class NodeCalls {
  readonly #credentials: Pick<NodeCredentials, "of">;
  readonly #token: string | undefined;
  readonly #tokenFile: TokenFile | undefined;
  readonly #agents: NodeAgents;
  #own: { readonly place: NodePlace; readonly token: string | undefined } | null = null;

  /** `token`: for other nodes. `tokenPath`: its file, which is read again for each call. */
  constructor(credentials: Pick<NodeCredentials, "of">, token?: string, tokenPath?: string) {
    this.#credentials = credentials;
    this.#agents = new NodeAgents((port) => credentials.of(port));
    this.#token = token;
    this.#tokenFile = TokenFile.of(tokenPath, token);
  }

  /** This node itself is asked there, with a token that is for nobody else. */
  setOwn(place: NodePlace, token?: string): void {
    this.#own = { place, token };
  }

  /**
   * Rejects when nobody answers in time or `signal` aborts, and with a TlsCallError that says what is wrong. Of an address
   * alone, the mode of this node's own HTTP port says how it is asked; with `both`, TLS comes first. A node that refuses a
   * plain request is asked with TLS, never the other way round.
   */
  async ask(method: Method, node: NodePlace, path: string, body: unknown, limits: CallLimits): Promise<NodeAnswer> {
    const isOwn = node === this.#own?.place;
    const urls = this.#urlsOf(node, isOwn);
    for (const [at, url] of urls.entries()) {
      try {
        const answer = await this.#exchange(method, url, path, body, { ...limits, isOwn });
        // A URL may be from before its node was closed: in a unit file, or in what this node has stored.
        if (isOwn || answer.status !== 400 || !url.startsWith("http:")) return answer;
        const secureUrl = url.replace("http:", "https:");
        return await this.#exchange(method, secureUrl, path, body, { ...limits, isOwn }).catch(() => answer);
      } catch (cause) {
        if (!isPlainAnswer(cause) || at + 1 === urls.length) throw inWords(cause, url);
      }
    }
    throw new RangeError(`there is no way to ask ${node}`);
  }

  async #exchange(
    method: Method,
    url: string,
    path: string,
    body: unknown,
    { timeoutMs, signal, isOwn }: CallLimits & { readonly isOwn: boolean },
  ): Promise<NodeAnswer> {
    const answer = await exchangeJson(method, `${url}${path}`, body, {
      timeoutMs,
      ...(signal === undefined ? {} : { signal }),
      token: isOwn ? this.#own?.token : ((await this.#tokenFile?.read()) ?? this.#token),
      ...(url.startsWith("https:") ? { agent: isOwn ? ownAgent : this.#agents.agent } : {}),
    });
    return { ...answer, url };
  }

  #urlsOf(node: NodePlace, isOwn: boolean): readonly string[] {
    if (/^https?:/i.test(node))
      return [node.replace(/^https?:/i, (scheme) => scheme.toLowerCase()).replace(/\/+$/, "")];
    const schemes = isOwn && this.#credentials.of("http").mode === "both" ? ["http:"] : this.#agents.schemes;
    return schemes.map((scheme) => `${scheme}//${node}`);
  }
}

/** The port is this process' own, and the request stays on this machine: its certificate may be for other names. */
const ownAgent = new Agent({ rejectUnauthorized: false });

function inWords(cause: unknown, url: string): unknown {
  if (!isError(cause) || !url.startsWith("https:")) return cause;
  if ("code" in cause && unknownAuthority.test(String(cause.code))) {
    const words = "no authority that this node accepts has signed the certificate there: name it with --peer-tls-ca";
    return new TlsCallError(words, { cause });
  }
  const words = tlsFailureOf(cause, new URL(url).hostname);
  return words === undefined ? cause : new TlsCallError(words, { cause });
}

// Readiness polls back off: a node may wait for its peers for hours, and each poll opens a connection, with a TLS
// handshake where TLS is on.

const pauseMsMin = 10;
const pauseMsMax = 200;
/** Of the time so far: nobody hears of a ready node later than that. */
const part = 0.1;

/** The pause before the next question. */
export function pollPauseMs(waitedMs: number): number {
  return Math.min(Math.max(pauseMsMin, waitedMs * part), pauseMsMax);
}

/** A member as `/status` and `/cluster/members` list it. */
export interface KnownMember {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
}

/** None when nobody has answered, or the answer names none. */
export function membersIn(answer: JsonAnswer | null): readonly KnownMember[] {
  const members = answer?.body["members"];
  return Array.isArray(members) ? members.filter(isMember) : [];
}

function isMember(value: unknown): value is KnownMember {
  if (typeof value !== "object" || value === null) return false;
  const { id, httpAddr, raftAddr } = value as Readonly<Record<string, unknown>>;
  return typeof id === "string" && typeof httpAddr === "string" && typeof raftAddr === "string";
}
