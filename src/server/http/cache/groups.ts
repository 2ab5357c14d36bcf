/**
 * @module
 * `/cache`: listing, showing, creating and deleting cache groups.
 */

import { isGroupName } from "../../../base/cache/group-rules.ts";
import type { MetadataChange } from "../../../kv/metadata.ts";
import { parseGroup } from "../../cache/group-settings.ts";
import { invalidRequest } from "../../parse/fields.ts";
import { decodePath } from "../../parse/percent.ts";
import { type Context, type ExchangeCall, type Target } from "../context.ts";
import { parseQuery } from "../exchange/query.ts";
import { formatEntityTag } from "../keys/entity-tag.ts";
import { parseWriteCondition } from "../writes/key-writes.ts";
import { parseDispatchOptions, parseWriteOptions } from "../writes/write-options.ts";

export function listGroups({ service }: Context, call: ExchangeCall, { query }: Target): void {
  parseQuery(query, []);
  call.request.json(200, { groups: service.caches.listGroups(call) });
}

export function getGroup({ service }: Context, call: ExchangeCall, { id, query }: Target): void {
  parseQuery(query, []);
  const { description, index } = service.caches.showGroup(call, decodePath(id));
  call.request.json(200, description, index === 0 ? [] : ["ETag", formatEntityTag(index)]);
}

export function putGroup(context: Context, call: ExchangeCall, { path, id, query }: Target): void {
  const { caches } = context.service;
  call.request.kind = "write";
  const name = decodePath(id);
  if (!isGroupName(name)) throw invalidRequest("a group's name is text of 1 to 64 characters without slashes");
  caches.precheckPutGroup(call, name);
  const parsed = parseWriteOptions(call, query, undefined, ["balsa-min-revision"]);
  const expected = parseExpected(call);
  context.receiveJson(call, (body) => {
    const put = { name, settings: parseGroup(body), expected };
    caches.putGroup(call, put, parseDispatchOptions(call, parsed, body), (existed) => {
      if (existed) call.request.send(204, [], "");
      else call.request.send(201, ["Location", path], "");
    });
  });
}

/** A group's tag is the log index of its settings. Throws BAD_REQUEST. */
function parseExpected({ request: exchange }: ExchangeCall): MetadataChange["expected"] {
  const condition = parseWriteCondition(exchange.request.headers, "PUT");
  if (condition.kind === "modRevisions") throw invalidRequest("for a group, If-Match takes one ETag");
  // The log stores the index with a small offset, which has to stay a safe integer. No group has the index 0.
  if (condition.kind === "modRevision") return condition.revision < 2 ** 52 ? condition.revision : 0;
  return condition.kind === "none" ? "any" : condition.kind;
}

export function deleteGroup({ service }: Context, call: ExchangeCall, { id, query }: Target): void {
  call.request.kind = "write";
  const name = decodePath(id);
  const options = parseDispatchOptions(call, parseWriteOptions(call, query));
  service.caches.deleteGroup(call, name, options, () => call.request.send(204, [], ""));
}
