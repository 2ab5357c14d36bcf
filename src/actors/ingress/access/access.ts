/**
 * @module
 * Who sends a request, and whether all of it is allowed. `src/kv/right.ts` judges; this knows the tokens, and asks again
 * whenever time has passed: a token may have been revoked since, or its end may have come.
 */

import { timingSafeEqual } from "node:crypto";
import { BalsaError, StartError } from "../../../errors/balsa-error.ts";
import { type Asked, isAllowed } from "../../../kv/right.ts";
import type { TokenMode } from "../../protocol/config.ts";
import type { Backend } from "../backend.ts";
import type { Exchange } from "../http/exchange.ts";
import type { HttpOptions } from "../http/options.ts";
import { Credential } from "./credential.ts";
import { OpenAnswers } from "./open-answers.ts";
import { type Grant, TokenTable } from "./token-table.ts";

/** What a route asks for. `data`: what its request says, once that is decoded (`Access.require`). */
export type Right = "none" | "observe" | "admin" | "data";

/** Calls `onCaughtUp` once this node has applied everything that was answered anywhere before now; else refuses. */
export type CatchUp = (exchange: Exchange, onCaughtUp: () => void) => void;

/** A node whose state is older may not know of a token that was revoked. */
const staleMsMax = 1_000;

export class Access {
  readonly #backend: Backend;
  readonly #mode: TokenMode;
  readonly #localTokenHash: Uint8Array;
  #hadTokens = false;
  readonly #tokens: TokenTable;
  readonly #open: OpenAnswers;
  readonly #catchUp: CatchUp;

  constructor(
    backend: Backend,
    { tokens, localTokenHash }: Pick<HttpOptions, "tokens" | "localTokenHash">,
    catchUp: CatchUp,
  ) {
    this.#backend = backend;
    this.#catchUp = catchUp;
    this.#mode = tokens;
    this.#localTokenHash = localTokenHash;
    this.#tokens = new TokenTable(backend.settings);
    this.#open = new OpenAnswers((exchange) => exchange.grant !== undefined && this.#tokens.isValid(exchange.grant));
    backend.settings.onChange("tokens", () => this.#open.look());
  }

  /**
   * Finds out who sends the request, and whether they may use this route. False when this node does not know the token:
   * then `admitLater` decides. Throws UNAUTHENTICATED and FORBIDDEN.
   */
  admit(exchange: Exchange, right: Right): boolean {
    if (this.#mode === "off" || right === "none") return true;
    const { headers, socket } = exchange.request;
    if (headers.authorization === undefined) {
      exchange.sender = this.#backend.nodeAt(socket) ?? "";
      if (exchange.sender !== "" || this.#mode === "accepted") return true;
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

  /**
   * For a token that this node does not know. It may have been made a moment ago, or while this node was away: what is
   * refused with 401 is not tried at another node. So this one catches up first. `onAdmitted` answers the request.
   */
  admitLater(exchange: Exchange, right: Right, onAdmitted: () => void): void {
    const { headers, socket } = exchange.request;
    const credential = Credential.of(socket, headers.authorization ?? "");
    this.#catchUp(exchange, () => {
      const grant = this.#tokens.grantOf(credential);
      if (grant === undefined) throw wrongToken();
      this.#enter(exchange, grant, right);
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

  /** A node that has not heard a leader for a second lets nobody read by a token that may be revoked by now. */
  requireCurrent({ grant }: Exchange): void {
    if (grant === undefined) return;
    const freshAtMs = this.#backend.freshAtMs();
    if (freshAtMs !== 0 && this.#backend.nowMs() - freshAtMs <= staleMsMax) return;
    throw new BalsaError(
      "NO_LEADER",
      "this node has heard no leader for a second, and cannot tell which tokens are valid",
    );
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

const everything = [new Uint8Array(0)];

/** Which right is missing, so that its owner knows what to ask for. */
function forbiddenDetail({ name, token }: Grant, asked: Asked): string {
  const { rights } = token;
  const who = `the token ${JSON.stringify(name)}`;
  if (asked.kind === "admin") return `${who} is not an admin's, which this needs`;
  if (asked.kind === "observe") return `${who} has no right to observe`;
  if (isAllowed(asked, { ...rights, read: everything })) return `${who} has no right to read all of this`;
  if (isAllowed(asked, { ...rights, write: everything })) return `${who} has no right to write all of this`;
  return `${who} has no right to read and write all of this`;
}

function wrongToken(): BalsaError {
  return new BalsaError("UNAUTHENTICATED", "the token is not known, is over, or was revoked");
}
