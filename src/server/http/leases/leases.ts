/**
 * @module
 * Lease requests: grant, keep-alive, get, list and revoke.
 */

import type { Operation } from "../../../kv/command.ts";
import type { Result } from "../../../kv/result.ts";
import type { LeaseId } from "../../../kv/rows/lease-id.ts";
import { Fields, invalidRequest } from "../../parse/fields.ts";
import { textOrBase64 } from "../../parse/item-json.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import { decodePath } from "../../parse/percent.ts";
import { leaseNotFound } from "../../service/errors.ts";
import type { LeaseInfo } from "../../service/leases.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionHeaderNames, rejectHeaders, revisionHeaders } from "../exchange/header.ts";
import { levelParameters, parseLevel, parseQuery } from "../exchange/query.ts";
import { pageItemsDefault, parseLimit } from "../keys/list-query.ts";
import { ResponsePage } from "../keys/page.ts";
import { writeBody } from "../writes/key-writes.ts";
import { sendRejection } from "../writes/response.ts";
import { parseDispatchOptions, parseWriteOptions } from "../writes/write-options.ts";
import { parseLeaseId, tryParseLeaseId } from "./lease-id.ts";

const listParameters: readonly string[] = [...levelParameters, "limit", "cursor"];

export function grantLease(context: Context, call: ExchangeCall, { query }: Target): void {
  writeBody(context, call, query, parseGrant, (exchange, revision, result) => {
    const headers = revisionHeaders(revision);
    if (result.kind !== "leaseGranted") return sendRejection(exchange, result, headers);
    const id = String(result.leaseId);
    // A lock starts with a grant, and so learns the version without a request of its own.
    headers.push("Location", `/lease/${id}`, "Balsa-Cluster-Version", String(context.service.clusterVersion));
    exchange.json(201, { id, ttlMs: result.ttlMs }, headers);
  });
}

export function keepLeaseAlive(context: Context, call: ExchangeCall, { id, query }: Target): void {
  call.request.kind = "write";
  const leaseId = parseLeaseId(decodePath(id));
  const options = parseWriteOptions(call, query);
  context.service.leases.keepAlive(call, leaseId, parseDispatchOptions(call, options), sendLeaseResult);
}

export function revokeLease({ service }: Context, call: ExchangeCall, { id, query }: Target): void {
  call.request.kind = "write";
  const operation = { kind: "leaseRevoke", leaseId: parseLeaseId(decodePath(id)) } as const;
  service.kv.write(call, operation, parseDispatchOptions(call, parseWriteOptions(call, query)), sendLeaseResult);
}

export function getLease({ service }: Context, call: ExchangeCall, { id, query }: Target): void {
  const exchange = call.request;
  const leaseId = parseLeaseId(decodePath(id));
  rejectHeaders(exchange.request.headers, conditionHeaderNames);
  service.leases.get(call, leaseId, parseLevel(parseQuery(query, levelParameters)), ({ revision, ageMs }, lease) =>
    exchange.json(200, leaseObject(lease), revisionHeaders(revision, ageMs)),
  );
  exchange.kind = "list";
}

/** Lists leases in pages, ordered by id. Includes those created for a single key's TTL. */
export function listLeases({ service, pages }: Context, call: ExchangeCall, { query }: Target): void {
  const exchange = call.request;
  rejectHeaders(exchange.request.headers, conditionHeaderNames);
  const parameters = parseQuery(query, listParameters);
  const limit = parseLimit(parameters.get("limit")) ?? pageItemsDefault;
  const after = afterCursor(parameters.get("cursor"));
  service.leases.list(call, parseLevel(parameters), async (reader) => {
    const page = new ResponsePage(exchange, pages, limit, (lease: LeaseInfo) => JSON.stringify(leaseObject(lease)));
    try {
      const rest = (await reader.fill(page, after))?.toString();
      page.respond({ revision: undefined, name: "leases", rest }, revisionHeaders(reader.revision, reader.ageMs));
    } finally {
      page.close();
    }
  });
  exchange.kind = "list";
}

function parseGrant(body: Uint8Array): Operation {
  const ttlMs = Fields.of(parseJsonObject(body), "the body", ["ttl"]).ttl("ttl");
  if (ttlMs === undefined) throw invalidRequest("the body has no ttl");
  return { kind: "leaseGrant", ttlMs };
}

function leaseObject({ leaseId, ttlMs, remainingMs, keys }: LeaseInfo): object {
  const fields = keys.map((key) => textOrBase64("key", key));
  return { id: String(leaseId), ttlMs, remainingMs, keys: fields.map((field) => field["key"] ?? field) };
}

function sendLeaseResult(exchange: Exchange, revision: number, result: Result): void {
  const headers = revisionHeaders(revision);
  if (result.kind === "leasesRenewed") {
    const [renewed] = result.leases;
    if (renewed === undefined || renewed.ttlMs === 0) throw leaseNotFound(renewed?.leaseId ?? 0, revision);
    exchange.json(200, { id: String(renewed.leaseId), ttlMs: renewed.ttlMs }, headers);
  } else if (result.kind === "leaseEnded") {
    headers.push("Balsa-Deleted", String(result.deleted));
    exchange.send(204, headers, "");
  } else {
    sendRejection(exchange, result, headers);
  }
}

/** The id of the previous page's last lease; 0 for the first page. */
function afterCursor(cursor: string | undefined): LeaseId {
  if (cursor === undefined) return 0;
  const leaseId = tryParseLeaseId(cursor);
  if (leaseId !== undefined) return leaseId;
  throw invalidRequest("the cursor was not issued by this store");
}
