/**
 * @module
 * The headers `traceparent` and `tracestate` of W3C Trace Context, as an item stores them.
 */

import type { IncomingHttpHeaders } from "node:http";
import { type TraceFields, traceFieldsOf } from "../../client/tasks/tracer.ts";

/** No id is all zeros, and `ff` is no version. A version after `00` may append fields. */
const parentPattern = /^(?!ff)([\da-f]{2})-((?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2})(-.*)?$/;

/** Undefined without a valid `traceparent`. Never throws, since proxies and libraries add these headers by themselves. */
export function parseTrace({ traceparent, tracestate }: IncomingHttpHeaders): TraceFields | undefined {
  const [, version, ids, appended] = parentPattern.exec(String(traceparent)) ?? [];
  if (ids === undefined || (version === "00" && appended !== undefined)) return undefined;
  return traceFieldsOf(`00-${ids}`, typeof tracestate === "string" ? tracestate : undefined);
}
