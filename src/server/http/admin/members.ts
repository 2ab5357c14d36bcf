/**
 * @module
 * Requests about members: who there is, and changes.
 */

import type { IngressRequest, MemberChange, Outcome } from "../../../actors/ingress/request.ts";
import { isNodeId } from "../../../base/address/node-id.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { parseNothing } from "../../parse/json-body.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { parseTimeoutMs } from "../exchange/header.ts";
import type { Answerer, PendingRequests } from "../exchange/pending-requests.ts";
import { parseQuery } from "../exchange/query.ts";
import { refuseWriteName } from "../writes/idempotency.ts";
import { parseJoin, parseMemberId, parseUpdate } from "./member-bodies.ts";

type ChangeRequest = Extract<IngressRequest, { readonly kind: "changeMembers" | "transfer" }>;

const noParameters: readonly string[] = [];

export class MemberRequests implements Answerer {
  readonly #requests: PendingRequests;

  constructor(requests: PendingRequests) {
    this.#requests = requests;
  }

  onList(exchange: Exchange, query: string): void {
    parseQuery(query, noParameters);
    exchange.kind = "cluster";
    const timeoutMs = parseTimeoutMs(exchange.request.headers, this.#requests.options.defaultTimeoutMs);
    this.#requests.submit(exchange, this, { kind: "members" }, timeoutMs);
  }

  onJoin(exchange: Exchange, query: string): void {
    this.#onChange(exchange, query, (body) => ({ kind: "join", member: parseJoin(body) }));
  }

  onCreate(exchange: Exchange, query: string): void {
    this.#onChange(exchange, query, (body) => {
      const member = parseJoin(body);
      exchange.success = "created";
      exchange.location = `/cluster/members/${member.nodeId}`;
      return { kind: "join", member };
    });
  }

  onRemove(exchange: Exchange, query: string): void {
    this.#onChange(exchange, query, (body) => ({ kind: "remove", nodeId: parseMemberId(body, "id") }));
  }

  onDelete(exchange: Exchange, id: string, query: string): void {
    const nodeId = decodeMemberId(id);
    this.#onChange(exchange, query, (body) => {
      parseNothing(body);
      exchange.success = "noContent";
      return { kind: "remove", nodeId };
    });
  }

  onPromote(exchange: Exchange, id: string, query: string): void {
    const nodeId = decodeMemberId(id);
    this.#onChange(exchange, query, (body) => {
      parseNothing(body);
      return { kind: "promote", nodeId };
    });
  }

  onUpdate(exchange: Exchange, id: string, query: string): void {
    const nodeId = decodeMemberId(id);
    this.#onChange(exchange, query, (body) => ({ kind: "update", nodeId, ...parseUpdate(body) }));
  }

  onTransfer(exchange: Exchange, query: string): void {
    const timeoutMs = this.#begin(exchange, query, this.#requests.options.defaultTimeoutMs);
    this.#receive(exchange, timeoutMs, (body) => ({ kind: "transfer", nodeId: parseMemberId(body, "to") }));
  }

  answer(exchange: Exchange, outcome: Outcome): void {
    if (outcome.kind === "done") exchange.succeed(outcome.body, outcome.created);
  }

  /** Who says how long to wait waits so long for anything; otherwise a member out of reach is told of sooner. */
  #onChange(exchange: Exchange, query: string, changeOf: (body: Uint8Array) => MemberChange): void {
    const { defaultTimeoutMs, membershipTimeoutMs } = this.#requests.options;
    const timeoutMs = this.#begin(exchange, query, membershipTimeoutMs);
    const isAsked = exchange.request.headers["balsa-timeout"] !== undefined;
    const reachMsMax = isAsked ? timeoutMs : defaultTimeoutMs;
    const caller = exchange.node === "" ? null : { caller: exchange.node };
    this.#receive(exchange, timeoutMs, (body) => ({
      kind: "changeMembers",
      change: { ...changeOf(body), ...caller },
      reachMsMax,
    }));
  }

  /** Checks what all changes have in common; gives how long this one may take. */
  #begin(exchange: Exchange, query: string, defaultMs: number): number {
    parseQuery(query, noParameters);
    exchange.kind = "cluster";
    refuseWriteName(exchange.request);
    return parseTimeoutMs(exchange.request.headers, defaultMs);
  }

  /**
   * What raft does with members is not judged when it is applied, as writes are. So this node knows first of every token that
   * was revoked before the request.
   */
  #receive(exchange: Exchange, timeoutMs: number, requestOf: (body: Uint8Array) => ChangeRequest): void {
    this.#requests.receive(exchange, this.#requests.options.bodyBytesMax, (body) => {
      const request = requestOf(body);
      describeForAudit(exchange, request);
      const submit = (): void => this.#requests.submit(exchange, this, request, timeoutMs);
      if (exchange.grant === undefined) return submit();
      this.#requests.catchUp(exchange, timeoutMs, () => {
        this.#requests.access.require(exchange, { kind: "admin" });
        submit();
      });
    });
  }
}

function describeForAudit(exchange: Exchange, request: ChangeRequest): void {
  const change = request.kind === "transfer" ? request : request.change;
  exchange.subject = `member ${JSON.stringify(change.kind === "join" ? change.member.nodeId : change.nodeId)}`;
  if (change.kind === "join") {
    const { httpAddr, raftAddr, joinsAs } = change.member;
    exchange.details = { httpAddr, raftAddr, joinsAs };
  } else if (change.kind === "update") {
    exchange.details = { httpAddr: change.httpAddr, raftAddr: change.raftAddr };
  }
}

/** Percent-decoded once. What no member can be called is not found. */
function decodeMemberId(id: string): string {
  let decoded: string;
  try {
    decoded = decodeURIComponent(id);
  } catch {
    throw new BalsaError("BAD_REQUEST", "the member's id in the path is not percent-encoded UTF-8");
  }
  if (!isNodeId(decoded)) throw new BalsaError("MEMBER_NOT_FOUND", "no member can be called as the path says");
  return decoded;
}
