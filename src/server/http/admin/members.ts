/**
 * @module
 * Requests about members: who there is, and changes.
 */

import type { MemberEdit } from "../../../actors/ingress/request.ts";
import { isNodeId } from "../../../base/address/node-id.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { parseNothing } from "../../parse/json-text.ts";
import type { OnMembers } from "../../service/members.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { validateTimeout } from "../exchange/header.ts";
import { parseQuery } from "../exchange/query.ts";
import { refuseWriteName } from "../writes/idempotency.ts";
import { parseJoin, parseMemberId, parseUpdate } from "./member-bodies.ts";

export function listMembers({ service }: Context, call: ExchangeCall, { query }: Target): void {
  parseQuery(query, []);
  call.request.kind = "cluster";
  service.members.list(call, sendOk);
}

export function joinMember(context: Context, call: ExchangeCall, { query }: Target): void {
  receiveChange(context, call, query, (body) => changeMember(context, call, { kind: "join", member: parseJoin(body) }));
}

export function createMember(context: Context, call: ExchangeCall, { query }: Target): void {
  receiveChange(context, call, query, (body) => {
    const member = parseJoin(body);
    changeMember(context, call, { kind: "join", member }, (exchange, result, created) => {
      if (!created) return sendOk(exchange, result);
      const headers = ["Content-Type", "application/json", "Location", `/cluster/members/${member.nodeId}`];
      exchange.send(201, headers, JSON.stringify(result));
    });
  });
}

export function removeMember(context: Context, call: ExchangeCall, { query }: Target): void {
  receiveChange(context, call, query, (body) => {
    changeMember(context, call, { kind: "remove", nodeId: parseMemberId(body, "id") });
  });
}

export function deleteMember(context: Context, call: ExchangeCall, { id, query }: Target): void {
  const nodeId = decodeMemberId(id);
  receiveChange(context, call, query, (body) => {
    parseNothing(body);
    changeMember(context, call, { kind: "remove", nodeId }, (exchange) => exchange.send(204, [], ""));
  });
}

export function promoteMember(context: Context, call: ExchangeCall, { id, query }: Target): void {
  const nodeId = decodeMemberId(id);
  receiveChange(context, call, query, (body) => {
    parseNothing(body);
    changeMember(context, call, { kind: "promote", nodeId });
  });
}

export function updateMember(context: Context, call: ExchangeCall, { id, query }: Target): void {
  const nodeId = decodeMemberId(id);
  receiveChange(context, call, query, (body) => {
    changeMember(context, call, { kind: "update", nodeId, ...parseUpdate(body) });
  });
}

export function transferLeadership(context: Context, call: ExchangeCall, { query }: Target): void {
  receiveChange(context, call, query, (body) => {
    const nodeId = parseMemberId(body, "to");
    call.request.subject = `member ${JSON.stringify(nodeId)}`;
    context.service.members.transfer(call, nodeId, sendOk);
  });
}

/** Validates what all changes have in common, then reads the body. */
function receiveChange(context: Context, call: ExchangeCall, query: string, onBody: (body: Uint8Array) => void): void {
  const exchange = call.request;
  parseQuery(query, []);
  exchange.kind = "cluster";
  refuseWriteName(exchange.request);
  validateTimeout(exchange.request.headers);
  context.receiveJson(call, onBody);
}

function changeMember(
  { service }: Context,
  call: ExchangeCall,
  change: MemberEdit,
  onDone: OnMembers<Exchange> = sendOk,
): void {
  describeForAudit(call.request, change);
  service.members.change(call, change, onDone);
}

function sendOk(exchange: Exchange, body: object): void {
  exchange.json(200, body);
}

function describeForAudit(exchange: Exchange, change: MemberEdit): void {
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
