/**
 * @module
 * Who sends a request, and whether all of it is allowed. `src/kv/permission.ts` judges; this knows the tokens, and asks again
 * whenever time has passed: a token may have been revoked since, or its end may have come.
 */

import { timingSafeEqual } from "node:crypto";
import type { TokenMode } from "../../../actors/protocol/config.ts";
import { BalsaError, StartError } from "../../../base/errors/balsa-error.ts";
import { type Asked, isAllowed } from "../../../kv/permission.ts";
import type { Exchange } from "../../http/exchange/exchange.ts";
import type { HttpOptions } from "../../http/exchange/options.ts";
import type { Backend } from "../backend.ts";
import { Credential } from "./credential.ts";
import { forbiddenDetail } from "./forbidden.ts";
import { OpenAnswers } from "./open-streams.ts";
import { type Grant, TokenTable } from "./token-table.ts";

/** What a route asks for. `data`: what its request says, once that is decoded (`Access.require`). */
export type Right = "none" | "observe" | "admin" | "data";

/** Calls `onCaughtUp` once this node has applied everything that was answered anywhere before now; else refuses. */
export type CatchUp = (exchange: Exchange, onCaughtUp: () => void) => void;

export class Access {
  readonly #backend: Backend;
  readonly #mode: TokenMode;
  readonly #localTokenHash: Uint8Array;
  readonly #stateAgeMsMax: number;
  #hadTokens = false;
  /** The list that open responses were last checked against. */
  #revokedNodes: readonly string[] | undefined;
  readonly #tokens: TokenTable;
  readonly #open: OpenAnswers;
  readonly #catchUp: CatchUp;

  constructor(
    backend: Backend,
    { tokens, localTokenHash, stateAgeMsMax }: Pick<HttpOptions, "tokens" | "localTokenHash" | "stateAgeMsMax">,
    catchUp: CatchUp,
  ) {
    this.#backend = backend;
    this.#catchUp = catchUp;
    this.#mode = tokens;
    this.#localTokenHash = localTokenHash;
    this.#stateAgeMsMax = stateAgeMsMax;
    this.#tokens = new TokenTable(backend.settings);
    this.#open = new OpenAnswers(({ grant, node }) =>
      grant === undefined ? !this.#isRevoked(node) : this.#tokens.isValid(grant),
    );
    backend.settings.onChange("tokens", () => this.#open.look());
  }

  /**
   * Finds out who sends the request, and whether they may use this route. False when this node does not know the token,
   * or knows the certificate as revoked: then `admitLater` decides. Throws UNAUTHENTICATED and FORBIDDEN.
   */
  admit(exchange: Exchange, right: Right): boolean {
    if (this.#mode === "off" || right === "none") return true;
    const { headers, socket } = exchange.request;
    if (headers.authorization === undefined) {
      const node = this.#backend.nodeAt(socket);
      if (node !== undefined) return this.#admitNode(exchange, node, right) || this.#mode === "accepted";
      if (this.#mode === "accepted") return true;
      throw new BalsaError(
        "UNAUTHENTICATED",
        "this cluster takes requests with a token: Authorization: Bearer <token>",
      );
    }
    const credential = Credential.of(socket, headers.authorization);
    if (timingSafeEqual(credential.hash, this.#localTokenHash)) {
      exchange.sender = "the owner of this node";
      return true;
    }
    if (!this.#backend.settings.isKnown)
      throw new BalsaError("TOO_STALE", "this node has not read yet which tokens there are");
    const grant = this.#tokens.grantOf(credential);
    if (grant === undefined) return false;
    this.#enter(exchange, grant, right);
    return true;
  }

  /** A node's certificate grants everything. False when it is revoked. */
  #admitNode(exchange: Exchange, node: string, right: Right): boolean {
    if (this.#isRevoked(node)) return false;
    if (this.#mode === "required") {
      if (!this.#backend.isStarted())
        throw new BalsaError("TOO_STALE", "this node has not read yet which nodes were removed");
      // Unlike a write with a token, one with a certificate is not authorized again when it is applied.
      if (right !== "observe") this.#requireFresh("certificates");
    }
    exchange.node = node;
    exchange.sender = node;
    exchange.onOpen = (open) => this.#open.follow(open);
    return true;
  }

  #isRevoked(node: string): boolean {
    return this.#backend.revokedNodes()?.includes(node) ?? false;
  }

  /** Throws UNAUTHENTICATED if the request came with a node's certificate that has been revoked since. */
  requireNode({ node }: Exchange): void {
    if (node !== "" && this.#isRevoked(node)) throw revokedCertificate(node);
  }

  /** Cuts the open responses of nodes that were removed since the last call. */
  closeRevokedStreams(): void {
    const revoked = this.#backend.revokedNodes();
    if (revoked === this.#revokedNodes) return;
    this.#revokedNodes = revoked;
    this.#open.look();
  }

  /**
   * For a token that this node does not know, or a revoked certificate. The token may have been created, or the node added,
   * a moment ago, and a client does not retry a 401 at another node. So this node catches up first. `onAdmitted` serves
   * the request.
   */
  admitLater(exchange: Exchange, right: Right, onAdmitted: () => void): void {
    const { headers, socket } = exchange.request;
    const { authorization } = headers;
    const node = authorization === undefined ? this.#backend.nodeAt(socket) : undefined;
    this.#catchUp(exchange, () => {
      if (node === undefined) {
        const grant = this.#tokens.grantOf(Credential.of(socket, authorization ?? ""));
        if (grant === undefined) throw wrongToken();
        this.#enter(exchange, grant, right);
      } else if (!this.#admitNode(exchange, node, right)) {
        exchange.sender = `removed node ${node}`;
        throw revokedCertificate(node);
      }
      onAdmitted();
    });
  }

  #enter(exchange: Exchange, grant: Grant, right: Right): void {
    exchange.grant = grant;
    exchange.sender = `token ${grant.name}`;
    exchange.onOpen = (open) => this.#open.follow(open);
    if (right === "observe" || right === "admin") this.require(exchange, { kind: right });
  }

  /**
   * Throws FORBIDDEN unless the request's token has the right to all of it, and UNAUTHENTICATED when there is no such token
   * any more. To be asked when the request is decoded, and again when it is answered from a state that it waited for.
   */
  require(exchange: Exchange, asked: Asked): void {
    const { grant } = exchange;
    if (grant === undefined) return;
    if (!this.#tokens.isValid(grant)) throw wrongToken();
    if (!isAllowed(asked, grant.token.rights)) throw new BalsaError("FORBIDDEN", forbiddenDetail(grant, asked));
    exchange.isJudged = true;
  }

  /** What a request that this node passes on shows there. Its own token is for nobody else: it is known by its certificate. */
  authorizationFor({ request }: Exchange): string | undefined {
    const { authorization } = request.headers;
    if (authorization === undefined) return undefined;
    const isOwn = timingSafeEqual(Credential.of(request.socket, authorization).hash, this.#localTokenHash);
    return isOwn ? undefined : authorization;
  }

  /** A node that has lost touch with its leader serves no read for a token that may be revoked by now. */
  requireCurrent({ grant }: Exchange): void {
    if (grant !== undefined) this.#requireFresh("tokens");
  }

  #requireFresh(credentials: "tokens" | "certificates"): void {
    const freshAtMs = this.#backend.freshAtMs();
    if (freshAtMs !== 0 && this.#backend.nowMs() - freshAtMs <= this.#stateAgeMsMax) return;
    const detail = `this node has heard no leader for ${this.#stateAgeMsMax / 1_000} s, and cannot tell which ${credentials} are valid`;
    throw new BalsaError("NO_LEADER", detail);
  }

  /**
   * To be asked once the node knows the cluster's tokens. Without any, it would shut everybody out, so it ends. One that may
   * make others can be over or revoked: for that, the programs that have theirs are not to lose the node when it restarts.
   */
  requireTokens(): void {
    if (this.#mode !== "required" || this.#hadTokens) return;
    if (this.#tokens.isEmpty) throw new StartError(noTokens);
    this.#hadTokens = true;
    if (!this.#tokens.hasAdmin) this.#backend.warn(noAdmin, {});
  }
}

const noTokens =
  "tokens are required, and there is none: start with --tokens accepted, run balsa token create NAME --admin --data DIRECTORY, " +
  "then start with --tokens required";
const noAdmin =
  "no valid token may make others: run balsa token create NAME --admin --data DIRECTORY with this node's directory";

function revokedCertificate(node: string): BalsaError {
  const detail = `${node} was removed from this cluster: its certificate grants nothing until an admin runs balsa member add ${node}`;
  return new BalsaError("UNAUTHENTICATED", detail);
}

function wrongToken(): BalsaError {
  return new BalsaError("UNAUTHENTICATED", "the token is not known, is over, or was revoked");
}
