/**
 * @module
 * `GET /history`: a page of one key's changes, newest first.
 */

import { Fields } from "../../parse/fields.ts";
import type { AgedChange } from "../../service/key-history.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import { conditionHeaderNames, rejectHeaders, revisionHeaders } from "../exchange/header.ts";
import { levelParameters, parseLevel, parseQuery } from "../exchange/query.ts";
import { encodeChangeData } from "../watch/event.ts";
import { decodeHistoryCursor, encodeHistoryCursor } from "./cursor.ts";
import { parseLimit } from "./list-query.ts";
import { ResponsePage } from "./page.ts";

const historyParameters: readonly string[] = [...levelParameters, "key", "keyBase64", "limit", "cursor"];
const limitDefault = 100;
const limitMax = 1000;
const pageBytesMax = 4 * 1024 * 1024;

export function listHistory({ service, options, pages }: Context, call: ExchangeCall, { query }: Target): void {
  const exchange = call.request;
  rejectHeaders(exchange.request.headers, conditionHeaderNames);
  const parameters = parseQuery(query, historyParameters);
  const key = Fields.ofQuery(parameters).key("key", options.keyBytesMax);
  const limit = parseLimit(parameters.get("limit"), limitMax) ?? limitDefault;
  const cursor = parameters.get("cursor");
  const position = cursor === undefined ? undefined : decodeHistoryCursor(key, cursor);
  service.kv.history(call, { key, level: parseLevel(parameters), position }, async (reader) => {
    const { revision, since, ageMs } = reader;
    const page = new ResponsePage(exchange, pages, limit, encodeChange, pageBytesMax);
    try {
      const next = await reader.fill(page);
      const rest = next === undefined ? undefined : encodeHistoryCursor(key, { revision, since, next });
      page.respond({ revision, since, name: "changes", rest }, revisionHeaders(revision, ageMs));
    } finally {
      page.close();
    }
  });
  exchange.kind = "list";
}

/** The fields of a watch's event follow those of the history. */
function encodeChange({ change, ageMs }: AgedChange): string {
  const head = JSON.stringify({ kind: change.record === null ? "delete" : "put", revision: change.revision, ageMs });
  return `${head.slice(0, -1)},${encodeChangeData(change, change.previous).slice(1)}`;
}
