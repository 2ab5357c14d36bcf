/**
 * @module
 * Authentication, which turns a request into a `Call`, and the permission checks on a call. `isAllowed` has the rules.
 * Operations check again after each wait, because the credentials may have been revoked or have expired meanwhile.
 */

import { timingSafeEqual } from "node:crypto";
import { type ServerClock } from "../../../base/async/server-clock.ts";
import { BalsaError, StartError } from "../../../base/errors/balsa-error.ts";
import { hasSecret } from "../../../base/tls/mode.ts";
import { type AccessRequest, isAllowed } from "../../../kv/permission.ts";
import type { KeyRange } from "../../../kv/rows/keys.ts";
import type { Backend } from "../backend.ts";
import type { ServiceOptions } from "../options.ts";
import type { ServiceRequest } from "../request.ts";
import { Credential } from "./credential.ts";
import { forbiddenDetail } from "./forbidden.ts";
import { type CallerIdentity, tokenIdentity, unrestrictedIdentity } from "./identity.ts";
import { type Grant, TokenTable } from "./token-table.ts";

/** A class of operations. `data` needs the permissions of the keys that the operation names. */
export type AccessScope = "observe" | "admin" | "data";

/** Calls `onCaughtUp` once this node has applied every write acknowledged before now, or rejects the request. */
export type AwaitCaughtUp = (call: Call, onCaughtUp: () => void) => void;

/** A client that has presented a certificate of the CA that its port requires. */
export interface CertificateHolder {
  /** The certificate's common name, for the audit log. */
  readonly name: string;
  /** The node that its URI names, if any. */
  readonly node: string | undefined;
}

/** The state that all calls are checked against. */
interface AuthState {
  readonly backend: Backend;
  readonly options: ServiceOptions;
  readonly tokens: TokenTable;
  readonly streams: OpenStreams;
  /** By connection. */
  readonly holders: WeakMap<object, CertificateHolder>;
}

/**
 * An authenticated request. Every operation of the service takes one. Only the type is exported, and its private fields
 * make it nominal, so `Access` is the only source of calls.
 */
class Call<Request extends ServiceRequest = ServiceRequest> {
  readonly request: Request;
  /** The request's token; undefined if it needs none. */
  readonly grant: Grant | undefined;
  /** The node whose certificate authenticated it; empty for any other request. */
  readonly node: string;
  readonly #state: AuthState;
  #isCertificateChecked = false;

  constructor(state: AuthState, request: Request, grant: Grant | undefined, node: string) {
    this.#state = state;
    this.request = request;
    this.grant = grant;
    this.node = node;
  }

  /**
   * Whether every check passes: the request needs no credentials, or has this node's own token, the secret, or a
   * certificate of its port's client CA.
   */
  get isUnrestricted(): boolean {
    return this.grant === undefined && this.node === "";
  }

  /** Whether the token or certificate is still valid. */
  get isValid(): boolean {
    const { backend, tokens } = this.#state;
    if (this.node !== "" && isRevoked(backend, this.node)) return false;
    return this.grant === undefined || tokens.isValid(this.grant);
  }

  /** Needs no permission and no leader, so that a caller can find out why its other requests fail. */
  get identity(): CallerIdentity {
    const { backend, options } = this.#state;
    if (this.grant !== undefined) return tokenIdentity(this.grant);
    if (this.node !== "") return unrestrictedIdentity("node", this.node);
    if (options.tokens === "off") return unrestrictedIdentity("anonymous");
    if (this.request.authorization !== undefined) return unrestrictedIdentity("owner");
    return unrestrictedIdentity(backend.isAdminAt?.(this.request.connection) === true ? "secret" : "anonymous");
  }

  /** Lets a protocol reject a call before it parses the rest. Optional: each operation authorizes the call itself. */
  precheck(scope: AccessScope): void {
    if (scope === "data") this.#checkCertificate();
    else this.authorize({ kind: scope });
  }

  /** Throws UNAUTHENTICATED if the token or certificate is no longer valid, and FORBIDDEN for a missing permission. */
  authorize(action: AccessRequest): void {
    if (action.kind !== "observe") this.#checkCertificate();
    const { grant, node } = this;
    if (node !== "" && !this.isValid) throw revokedCertificate(node);
    if (grant === undefined) return;
    if (!this.isValid) throw invalidToken();
    if (!isAllowed(action, grant.token.permissions)) throw new BalsaError("FORBIDDEN", forbiddenDetail(grant, action));
  }

  /** For a response that leaves out what the caller may not read, instead of being rejected. */
  mayRead(range: KeyRange): boolean {
    return (
      this.isValid && (this.grant === undefined || isAllowed({ kind: "read", range }, this.grant.token.permissions))
    );
  }

  /**
   * Throws NO_LEADER for a request with a token if this node has lost contact with its leader: the token may have been
   * revoked.
   */
  requireCurrent(): void {
    if (this.grant !== undefined) this.#requireFresh("tokens");
  }

  /** Aborts the request as soon as its credentials become invalid, until the returned function is called. */
  abortOnRevocation(): () => void {
    return this.isUnrestricted ? () => undefined : this.#state.streams.add(this);
  }

  /** The token to send with a request to another node. This node's own token is never forwarded. */
  get forwardedAuthorization(): string | undefined {
    const { authorization, connection } = this.request;
    if (authorization === undefined) return undefined;
    return isLocalToken(Credential.of(connection, authorization), this.#state.options) ? undefined : authorization;
  }

  #checkCertificate(): void {
    if (this.node === "" || this.#isCertificateChecked) return;
    // Unlike a write with a token, one with a certificate is not authorized again when it is applied.
    const { options, holders } = this.#state;
    if (options.tokens === "required" || holders.has(this.request.connection)) this.#requireFresh("certificates");
    this.#isCertificateChecked = true;
  }

  #requireFresh(credentials: "tokens" | "certificates"): void {
    const { backend, options } = this.#state;
    const freshAtMs = backend.freshAtMs();
    if (freshAtMs !== 0 && backend.nowMs() - freshAtMs <= options.stateAgeMsMax) return;
    const detail = `this node has heard no leader for ${options.stateAgeMsMax / 1_000} s, and cannot tell which ${credentials} are valid`;
    throw new BalsaError("NO_LEADER", detail);
  }
}

export type { Call };

export class Access {
  readonly #state: AuthState;
  readonly #catchUp: AwaitCaughtUp;
  #hadTokens = false;
  /** The list that the open streams were last checked against. */
  #revokedNodes: readonly string[] | undefined;

  constructor(backend: Backend, options: ServiceOptions, catchUp: AwaitCaughtUp) {
    const streams = new OpenStreams(options.clock);
    this.#state = {
      backend,
      options,
      tokens: new TokenTable(backend.metadata, backend.leaderClock ?? options.clock),
      streams,
      holders: new WeakMap(),
    };
    this.#catchUp = catchUp;
    backend.metadata.onChange("tokens", () => streams.abortInvalid());
  }

  /** Grants every permission to this connection's requests without a token, unless the holder is a removed node. */
  admitHolder(connection: object, holder: CertificateHolder): void {
    this.#state.holders.set(connection, holder);
  }

  /** Whether the request needs credentials and has none. */
  lacksCredentials({ authorization, connection }: ServiceRequest): boolean {
    const { backend, options } = this.#state;
    if (options.tokens !== "required" || authorization !== undefined) return false;
    return backend.isAdminAt?.(connection) !== true && backend.nodeAt(connection) === undefined;
  }

  /**
   * Returns undefined if this node does not know the token, or knows the certificate as revoked: `authenticateLater` then
   * decides. Throws UNAUTHENTICATED.
   */
  authenticate<Request extends ServiceRequest>(request: Request): Call<Request> | undefined {
    const { backend, options, holders } = this.#state;
    const { authorization, connection } = request;
    const holder = holders.get(connection);
    if (holder !== undefined) return this.#authenticateHolder(request, holder);
    if (options.tokens === "off") return this.#unrestricted(request);
    if (authorization === undefined) {
      // Only a rotation revokes the secret, so this needs neither the cluster's state nor a leader.
      if (backend.isAdminAt?.(connection) === true) {
        request.sender = "a holder of the secret";
        return this.#unrestricted(request);
      }
      const node = backend.nodeAt(connection);
      if (node !== undefined && !isRevoked(backend, node)) return this.#nodeCall(request, node);
      if (options.tokens === "accepted") return this.#unrestricted(request);
      if (node !== undefined) return undefined;
      throw new BalsaError("UNAUTHENTICATED", "this cluster requires a token: Authorization: Bearer <token>");
    }
    return this.#authenticateToken(request, authorization, "");
  }

  /** A removed node is rejected in every token mode, and with any token: this port requires a valid certificate. */
  #authenticateHolder<Request extends ServiceRequest>(
    request: Request,
    holder: CertificateHolder,
  ): Call<Request> | undefined {
    const { backend, options } = this.#state;
    const { authorization, connection } = request;
    const node = holder.node ?? backend.nodeAt(connection) ?? "";
    request.sender = node === "" ? `certificate ${holder.name}` : node;
    if (node !== "" || backend.mayBeNodeAt?.(connection) === true) {
      if (!backend.isStarted()) throw removalsUnknown();
      if (node === "" || isRevoked(backend, node)) return undefined;
    }
    if (authorization === undefined || options.tokens === "off") return new Call(this.#state, request, undefined, node);
    return this.#authenticateToken(request, authorization, node);
  }

  #authenticateToken<Request extends ServiceRequest>(
    request: Request,
    authorization: string,
    node: string,
  ): Call<Request> | undefined {
    const { backend, options, tokens } = this.#state;
    const credential = Credential.of(request.connection, authorization);
    if (isLocalToken(credential, options)) {
      request.sender = "the owner of this node";
      return this.#unrestricted(request);
    }
    if (!backend.metadata.isLoaded)
      throw new BalsaError("TOO_STALE", "this node has not read yet which tokens there are");
    const grant = tokens.grantOf(credential);
    return grant === undefined ? undefined : this.#tokenCall(request, grant, node);
  }

  /**
   * For an unknown token, or a revoked certificate. The token may just have been created, or the node added, and a client
   * does not retry UNAUTHENTICATED at another node. So this node catches up first.
   */
  authenticateLater<Request extends ServiceRequest>(request: Request, onCall: (call: Call<Request>) => void): void {
    const { backend, tokens, holders } = this.#state;
    const { authorization, connection } = request;
    const node = authorization === undefined ? backend.nodeAt(connection) : undefined;
    // This call only waits for the read barrier. It never reaches the protocol.
    this.#catchUp(this.#unrestricted(request), () => {
      if (holders.has(connection)) {
        const call = this.authenticate(request);
        if (call === undefined)
          throw new BalsaError("UNAUTHENTICATED", "the token is invalid, or the certificate is a removed node's");
        return onCall(call);
      }
      if (node === undefined) {
        const grant = tokens.grantOf(Credential.of(connection, authorization ?? ""));
        if (grant === undefined) throw invalidToken();
        return onCall(this.#tokenCall(request, grant));
      }
      if (!isRevoked(backend, node)) return onCall(this.#nodeCall(request, node));
      request.sender = `removed node ${node}`;
      throw revokedCertificate(node);
    });
  }

  #unrestricted<Request extends ServiceRequest>(request: Request): Call<Request> {
    return new Call(this.#state, request, undefined, "");
  }

  #tokenCall<Request extends ServiceRequest>(request: Request, grant: Grant, node = ""): Call<Request> {
    request.sender = `token ${grant.name}`;
    return new Call(this.#state, request, grant, node);
  }

  /** A node's certificate grants every permission. */
  #nodeCall<Request extends ServiceRequest>(request: Request, node: string): Call<Request> {
    const { backend, options } = this.#state;
    if (options.tokens === "required" && !backend.isStarted()) throw removalsUnknown();
    request.sender = node;
    return new Call(this.#state, request, undefined, node);
  }

  /** Aborts the open streams of nodes that were removed since the last call. */
  closeRevokedStreams(): void {
    const revoked = this.#state.backend.revokedNodes();
    if (revoked === this.#revokedNodes) return;
    this.#revokedNodes = revoked;
    this.#state.streams.abortInvalid();
  }

  /**
   * Call once the node has loaded the cluster's tokens. If tokens are required and there are none, it would lock out
   * every client, so this throws. A missing admin token is only a warning: it may have expired or been revoked, and
   * clients with valid tokens must not lose the node when it restarts.
   *
   * Outside loopback, no other mode is secure, so the node keeps running until the first token is created through its
   * directory. A cluster with a secret needs no token, and neither do etcd's clients with a certificate.
   */
  requireTokens(): void {
    const { backend, options, tokens } = this.#state;
    if (options.tokens !== "required" || this.#hadTokens) return;
    if (hasSecret(backend.credentialsOf("peer"))) return;
    const http = backend.credentialsOf("http");
    const hasClientCa = http.mode !== "off" && http.credentials.etcdClientCa !== undefined;
    if (tokens.isEmpty && options.isExposed !== true && !hasClientCa) throw new StartError(noTokens);
    this.#hadTokens = true;
    if (!tokens.hasAdmin) backend.warn(tokens.isEmpty && !hasClientCa ? awaitsToken : noAdmin, {});
  }
}

const noTokens =
  "tokens are required, and there is none: start with --tokens accepted, run balsa token create NAME --admin --data DIRECTORY, " +
  "then start with --tokens required";
const awaitsToken =
  "tokens are required, and there is none yet, so clients are rejected: run balsa token create NAME --admin --data DIRECTORY " +
  "with this node's directory";
const noAdmin =
  "no valid token may create others: run balsa token create NAME --admin --data DIRECTORY with this node's directory";

function isRevoked(backend: Backend, node: string): boolean {
  return backend.revokedNodes()?.includes(node) ?? false;
}

function isLocalToken({ hash }: Credential, { localTokenHash }: ServiceOptions): boolean {
  return timingSafeEqual(hash, localTokenHash);
}

function revokedCertificate(node: string): BalsaError {
  const detail = `${node} was removed from this cluster: its certificate grants nothing until an admin runs balsa member add ${node}`;
  return new BalsaError("UNAUTHENTICATED", detail);
}

function removalsUnknown(): BalsaError {
  return new BalsaError("TOO_STALE", "this node has not read yet which nodes were removed");
}

function invalidToken(): BalsaError {
  return new BalsaError("UNAUTHENTICATED", "the token is unknown, has expired, or was revoked");
}

/** The longest delay before an expired token is noticed. */
const checkIntervalMs = 250;

/** Open watches, streams and backups. They are aborted when their credentials are revoked or expire. */
class OpenStreams {
  /** One entry for each stream: a call may have several. */
  readonly #streams = new Set<{ readonly call: Call }>();
  readonly #clock: ServerClock;
  #stopChecks: (() => void) | undefined;

  constructor(clock: ServerClock) {
    this.#clock = clock;
  }

  /** Returns the function to call when the stream has ended. */
  add(call: Call): () => void {
    const stream = { call };
    this.#streams.add(stream);
    this.#stopChecks ??= this.#clock.poll(checkIntervalMs, () => this.abortInvalid());
    return () => {
      this.#streams.delete(stream);
      if (this.#streams.size > 0) return;
      this.#stopChecks?.();
      this.#stopChecks = undefined;
    };
  }

  abortInvalid(): void {
    for (const { call } of this.#streams) if (!call.isValid) call.request.abort();
  }
}
