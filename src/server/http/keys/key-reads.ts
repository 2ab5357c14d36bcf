/**
 * @module
 * GET and HEAD of a key.
 */

import type { Context, ExchangeCall, Target } from "../context.ts";
import { parseMinRevision, validateTimeout } from "../exchange/header.ts";
import { ReadQueryParser } from "../exchange/query.ts";
import { RecordPreference } from "./accept.ts";
import { keyIn } from "./key.ts";
import { parseReadConditions, sendReadResult } from "./read-response.ts";

const queries = new ReadQueryParser();
const preference = new RecordPreference();

export function getKey({ service, options }: Context, call: ExchangeCall, { path, query }: Target): void {
  const exchange = call.request;
  const { headers } = exchange.request;
  const level = queries.parse(query);
  const { revision } = level;
  parseMinRevision(headers);
  validateTimeout(headers);
  const key = keyIn(path, options.keyBytesMax);
  const conditions = parseReadConditions(headers, preference.isRecord(headers.accept));
  service.kv.get(call, { key, level, revision, conditions }, sendReadResult);
  // Set last, so that rejected requests stay out of the latencies of reads.
  if (revision === undefined) exchange.kind = level.stale ? "staleRead" : "read";
  else exchange.kind = "list";
}
