/**
 * @module
 * Parses and validates the bodies of membership requests.
 */

import type { JoiningMember, MemberChange } from "../../../actors/ingress/request.ts";
import { parseDialledAddress } from "../../../base/address/address.ts";
import { isIncarnation, isNodeId } from "../../../base/address/node-id.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { badRequest, quoteName } from "../../parse/fields.ts";
import { parseFields } from "../../parse/json-text.ts";

/** The body of `POST /join`. */
export function parseJoin(body: Uint8Array): JoiningMember {
  const fields = parseFields(body, ["id", "httpAddr", "raftAddr", "incarnation", "role"]);
  const incarnation = incarnationIn(fields);
  const joinsAs = fields.get("role") ?? "voter";
  if (joinsAs !== "voter" && joinsAs !== "learner") throw badRequest("role takes voter or learner");
  const nodeId = memberId(fields, "id");
  const [httpAddr, raftAddr] = [address(fields, "httpAddr"), address(fields, "raftAddr")];
  if (httpAddr === raftAddr) throw badRequest("httpAddr and raftAddr are the same address");
  return { nodeId, httpAddr, raftAddr, incarnation, joinsAs };
}

/** The body of `PATCH /cluster/members/<id>`: the new addresses, or the member's intent. */
export function parseUpdate(body: Uint8Array): Omit<Extract<MemberChange, { kind: "update" }>, "kind" | "nodeId"> {
  const fields = parseFields(body, ["httpAddr", "raftAddr", "incarnation", "intent"]);
  const [httpAddr, raftAddr] = [optionalAddress(fields, "httpAddr"), optionalAddress(fields, "raftAddr")];
  const intent = fields.get("intent");
  if (intent === "stay" || intent === "leave")
    return { httpAddr, raftAddr, incarnation: incarnationIn(fields), intent };
  if (intent !== undefined) throw badRequest("intent takes stay or leave");
  if (httpAddr === null && raftAddr === null) throw badRequest("the body names neither httpAddr nor raftAddr");
  return { httpAddr, raftAddr, incarnation: incarnationIn(fields) };
}

/**
 * The body of `POST /remove` (`id`) and of `POST /cluster/transfer` (`to`). Throws MEMBER_NOT_FOUND for a malformed id.
 */
export function parseMemberId(body: Uint8Array, field: "id" | "to"): string {
  const id = parseFields(body, [field]).get(field);
  if (id === undefined) throw badRequest(`the field ${field} is missing`);
  if (!isNodeId(id)) throw new BalsaError("MEMBER_NOT_FOUND", `no member can be called ${quoteName(id)}`);
  return id;
}

function memberId(fields: ReadonlyMap<string, string>, field: string): string {
  const id = fields.get(field);
  if (!isNodeId(id)) {
    throw badRequest(`${field} takes a member's id: 1 to 64 letters, digits, dots, underscores and hyphens`);
  }
  return id;
}

function incarnationIn(fields: ReadonlyMap<string, string>): string {
  const incarnation = fields.get("incarnation") ?? "";
  if (isIncarnation(incarnation)) return incarnation;
  throw badRequest("incarnation takes at most 64 letters, digits, dots, underscores and hyphens");
}

function optionalAddress(fields: ReadonlyMap<string, string>, field: string): string | null {
  return fields.has(field) ? address(fields, field) : null;
}

function address(fields: ReadonlyMap<string, string>, field: string): string {
  const text = fields.get(field) ?? "";
  if (parseDialledAddress(text) === null)
    throw badRequest(`${field} takes host:port without a scheme, such as 127.0.0.1:8091`);
  return text;
}
