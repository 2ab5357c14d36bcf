/**
 * @module
 * `/cache`: listing, showing, creating and deleting cache groups.
 */

import { isGroupName } from "../../../base/cache/group-rules.ts";
import { parseGroup } from "../../cache/group-settings.ts";
import { badRequest } from "../../parse/fields.ts";
import { decodePath } from "../../parse/percent.ts";
import { type Context, type ExchangeCall, type Target } from "../context.ts";
import { parseQuery } from "../exchange/query.ts";
import { parseWriteOptions, writeOptionsOf } from "../writes/write-options.ts";

export function listGroups({ service }: Context, call: ExchangeCall, { query }: Target): void {
  parseQuery(query, []);
  call.request.json(200, { groups: service.caches.listGroups(call) });
}

export function getGroup({ service }: Context, call: ExchangeCall, { id, query }: Target): void {
  parseQuery(query, []);
  call.request.json(200, service.caches.showGroup(call, decodePath(id)));
}

export function putGroup(context: Context, call: ExchangeCall, { path, id, query }: Target): void {
  const { caches } = context.service;
  call.request.kind = "write";
  const name = decodePath(id);
  if (!isGroupName(name)) throw badRequest("a group's name is text of 1 to 64 characters without slashes");
  caches.precheckPutGroup(call, name);
  const parsed = parseWriteOptions(call, query);
  context.receiveJson(call, (body) => {
    caches.putGroup(call, { name, settings: parseGroup(body) }, writeOptionsOf(call, parsed, body), (existed) => {
      if (existed) call.request.send(204, [], "");
      else call.request.send(201, ["Location", path], "");
    });
  });
}

export function deleteGroup({ service }: Context, call: ExchangeCall, { id, query }: Target): void {
  call.request.kind = "write";
  const name = decodePath(id);
  const options = writeOptionsOf(call, parseWriteOptions(call, query));
  service.caches.deleteGroup(call, name, options, () => call.request.send(204, [], ""));
}
