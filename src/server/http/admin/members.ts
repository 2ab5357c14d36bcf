/**
 * @module
 * Membership requests: listing and changing members, and transferring leadership.
 */

import type { JoiningMember, MemberChange, MemberEdit } from "../../../actors/ingress/request.ts";
import { parseDialledAddress } from "../../../base/address/address.ts";
import { isIncarnation, isNodeId } from "../../../base/address/node-id.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { invalidRequest, quoteName } from "../../parse/fields.ts";
import { parseFields } from "../../parse/json-text.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { validateTimeout } from "../exchange/header.ts";
import { parseQuery } from "../exchange/query.ts";
import { rejectRequestId } from "../writes/idempotency.ts";

export function getMembers({ service }: Context, call: ExchangeCall, { query }: Target): void {
  parseQuery(query, []);
  call.request.kind = "cluster";
  service.members.list(call, (members) => call.request.json(200, members));
}

export function listStatuses({ service }: Context, call: ExchangeCall, { query }: Target): void {
  parseQuery(query, []);
  call.request.kind = "observe";
  service.members.statuses(call, (statuses) => call.request.json(200, statuses));
}

export function listEndpoints({ service }: Context, call: ExchangeCall, { query }: Target): void {
  parseQuery(query, []);
  call.request.kind = "cluster";
  service.members.endpoints(call, (endpoints) => call.request.json(200, { endpoints }));
}

export function joinMember(context: Context, call: ExchangeCall, { query }: Target): void {
  changeMember(context, call, query, joinOf);
}

export function createMember(context: Context, call: ExchangeCall, { query }: Target): void {
  changeMember(context, call, query, joinOf, (result, created, { member }) => {
    if (!created) return call.request.json(200, result);
    const headers = ["Content-Type", "application/json", "Location", `/cluster/members/${member.nodeId}`];
    call.request.send(201, headers, JSON.stringify(result));
  });
}

export function removeMember(context: Context, call: ExchangeCall, { query }: Target): void {
  changeMember(context, call, query, (body) => ({ kind: "remove", nodeId: parseMemberId(body, "id") }));
}

export function deleteMember(context: Context, call: ExchangeCall, { id, query }: Target): void {
  const nodeId = decodeMemberId(id);
  validateChange(call.request, query);
  submit(context, call, { kind: "remove", nodeId }, () => call.request.send(204, [], ""));
}

export function promoteMember(context: Context, call: ExchangeCall, { id, query }: Target): void {
  const nodeId = decodeMemberId(id);
  validateChange(call.request, query);
  submit(context, call, { kind: "promote", nodeId }, (result) => call.request.json(200, result));
}

export function updateMember(context: Context, call: ExchangeCall, { id, query }: Target): void {
  const nodeId = decodeMemberId(id);
  changeMember(context, call, query, (body) => ({ kind: "update", nodeId, ...parseUpdate(body) }));
}

export function transferLeadership(context: Context, call: ExchangeCall, { query }: Target): void {
  validateChange(call.request, query);
  context.receiveJson(call, (body) => {
    const nodeId = parseMemberId(body, "to");
    call.request.subject = `member ${JSON.stringify(nodeId)}`;
    context.service.members.transfer(call, nodeId, (result) => call.request.json(200, result));
  });
}

function changeMember<Change extends MemberEdit>(
  context: Context,
  call: ExchangeCall,
  query: string,
  parse: (body: Uint8Array) => Change,
  respond = (result: object, _created: boolean, _change: Change): void => call.request.json(200, result),
): void {
  validateChange(call.request, query);
  context.receiveJson(call, (body) => {
    const change = parse(body);
    submit(context, call, change, (result, created) => respond(result, created, change));
  });
}

function submit(
  { service }: Context,
  call: ExchangeCall,
  change: MemberEdit,
  respond: (result: object, created: boolean) => void,
): void {
  describeForAudit(call.request, change);
  service.members.change(call, change, respond);
}

function validateChange(exchange: Exchange, query: string): void {
  parseQuery(query, []);
  exchange.kind = "cluster";
  rejectRequestId(exchange.request);
  validateTimeout(exchange.request.headers);
}

function joinOf(body: Uint8Array): MemberEdit & { readonly kind: "join" } {
  return { kind: "join", member: parseJoin(body) };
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

/** Percent-decodes the id once. Throws MEMBER_NOT_FOUND for a malformed id. */
function decodeMemberId(id: string): string {
  let decoded: string;
  try {
    decoded = decodeURIComponent(id);
  } catch {
    throw new BalsaError("BAD_REQUEST", "the member's id in the path is not percent-encoded UTF-8");
  }
  if (!isNodeId(decoded)) throw new BalsaError("MEMBER_NOT_FOUND", "the path has an invalid member id");
  return decoded;
}

// Parses and validates the bodies of membership requests.

/** The body of `POST /join`. */
export function parseJoin(body: Uint8Array): JoiningMember {
  const fields = parseFields(body, ["id", "httpAddr", "raftAddr", "incarnation", "role"]);
  const incarnation = parseIncarnation(fields);
  const joinsAs = fields.get("role") ?? "voter";
  if (joinsAs !== "voter" && joinsAs !== "learner") throw invalidRequest("role takes voter or learner");
  const nodeId = fields.get("id");
  if (!isNodeId(nodeId))
    throw invalidRequest("id takes a member's id: 1 to 64 letters, digits, dots, underscores and hyphens");
  const httpAddr = address(fields, "httpAddr");
  const raftAddr = address(fields, "raftAddr");
  if (httpAddr === raftAddr) throw invalidRequest("httpAddr and raftAddr are the same address");
  return { nodeId, httpAddr, raftAddr, incarnation, joinsAs };
}

/** The body of `PATCH /cluster/members/<id>`: the new addresses, or the member's intent. */
function parseUpdate(body: Uint8Array): Omit<Extract<MemberChange, { kind: "update" }>, "kind" | "nodeId"> {
  const fields = parseFields(body, ["httpAddr", "raftAddr", "incarnation", "intent"]);
  const httpAddr = optionalAddress(fields, "httpAddr");
  const raftAddr = optionalAddress(fields, "raftAddr");
  const intent = fields.get("intent");
  if (intent === "stay" || intent === "leave")
    return { httpAddr, raftAddr, incarnation: parseIncarnation(fields), intent };
  if (intent !== undefined) throw invalidRequest("intent takes stay or leave");
  if (httpAddr === null && raftAddr === null) throw invalidRequest("the body names neither httpAddr nor raftAddr");
  return { httpAddr, raftAddr, incarnation: parseIncarnation(fields) };
}

/**
 * The body of `POST /remove` (`id`) and of `POST /cluster/transfer` (`to`). Throws MEMBER_NOT_FOUND for a malformed id.
 */
function parseMemberId(body: Uint8Array, field: "id" | "to"): string {
  const id = parseFields(body, [field]).get(field);
  if (id === undefined) throw invalidRequest(`the field ${field} is missing`);
  if (!isNodeId(id)) throw new BalsaError("MEMBER_NOT_FOUND", `no member can be called ${quoteName(id)}`);
  return id;
}

function parseIncarnation(fields: ReadonlyMap<string, string>): string {
  const incarnation = fields.get("incarnation") ?? "";
  if (isIncarnation(incarnation)) return incarnation;
  throw invalidRequest("incarnation takes at most 64 letters, digits, dots, underscores and hyphens");
}

function optionalAddress(fields: ReadonlyMap<string, string>, field: string): string | null {
  return fields.has(field) ? address(fields, field) : null;
}

function address(fields: ReadonlyMap<string, string>, field: string): string {
  const text = fields.get(field) ?? "";
  if (parseDialledAddress(text) === null)
    throw invalidRequest(`${field} takes host:port without a scheme, such as 127.0.0.1:8091`);
  return text;
}
