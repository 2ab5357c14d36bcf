/**
 * @module
 * `GET /count`: the number of keys in a range, or in each of several folders.
 */

import { rangeOfPrefix } from "../../../kv/transaction.ts";
import { checkedKey, Fields, invalidRequest } from "../../parse/fields.ts";
import type { CountOptions } from "../../service/kv.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import { conditionHeaderNames, rejectHeaders, revisionHeaders } from "../exchange/header.ts";
import { levelParameters, parseLevel, parseQuery, parseRevision } from "../exchange/query.ts";
import { parseKeyRange, rangeParameters } from "./key.ts";

const countParameters = [...levelParameters, ...rangeParameters, "revision", "suffix", "suffixBase64", "folders"];
const foldersMax = 16;

export function getKeyCounts({ service, options }: Context, call: ExchangeCall, { query }: Target): void {
  const exchange = call.request;
  rejectHeaders(exchange.request.headers, conditionHeaderNames);
  const parameters = parseQuery(query, countParameters);
  const fields = Fields.ofQuery(parameters);
  const ranges = parseRanges(fields, options.keyBytesMax);
  const suffix = fields.bytes("suffix");
  if (suffix !== undefined && suffix.length > options.keyBytesMax)
    throw invalidRequest(`the suffix has ${suffix.length} bytes, at most ${options.keyBytesMax} are allowed`);
  const read = { ranges, suffix, level: parseLevel(parameters), revision: parseRevision(parameters) };
  service.kv.count(call, read, ({ revision, ageMs }, counts) => {
    const count = counts.reduce((sum, each) => sum + each, 0);
    const body = fields.has("folders") ? { count, counts, revision } : { count, revision };
    exchange.json(200, body, revisionHeaders(revision, ageMs));
  });
  exchange.kind = "list";
}

function parseRanges(fields: Fields, keyBytesMax: number): CountOptions["ranges"] {
  const range = parseKeyRange(fields, keyBytesMax);
  const folders = fields.text("folders")?.split(",");
  if (folders === undefined) return [range];
  if ((fields.bytes("start") ?? fields.bytes("end")) !== undefined)
    throw invalidRequest("folders follow a prefix, and exclude start and end");
  if (folders.length > foldersMax || folders.includes(""))
    throw invalidRequest(`folders takes 1 to ${foldersMax} names, separated by commas, and none may be empty`);
  const [first = range, ...others] = folders.map((folder) =>
    rangeOfPrefix(checkedKey(Buffer.concat([range.from, Buffer.from(folder)]), keyBytesMax)),
  );
  return [first, ...others];
}
