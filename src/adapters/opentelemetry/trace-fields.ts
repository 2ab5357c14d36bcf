/**
 * @module
 * Converts between a span's context and an item's fields. The app's propagator is not used: the stored format has to be
 * the same in every process, small, and free of baggage.
 */

import { createTraceState, isSpanContextValid, type SpanContext } from "@opentelemetry/api";
import { type TraceFields, traceFieldsOf } from "../../client/tasks/tracer.ts";

const parentPattern = /^00-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})$/i;

/** Undefined for the context of a span that was made without an SDK. */
export function encodeSpanContext(span: SpanContext): TraceFields | undefined {
  if (!isSpanContextValid(span)) return undefined;
  const flags = (span.traceFlags & 0xff).toString(16).padStart(2, "0");
  return traceFieldsOf(`00-${span.traceId}-${span.spanId}-${flags}`, span.traceState?.serialize());
}

/** Undefined if the fields are absent or invalid. */
export function parseSpanContext(fields: TraceFields | undefined): SpanContext | undefined {
  const [, traceId = "", spanId = "", flags = ""] = parentPattern.exec(String(fields?.traceparent)) ?? [];
  const span = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  if (!isSpanContextValid(span)) return undefined;
  return typeof fields?.tracestate === "string" ? { ...span, traceState: createTraceState(fields.tracestate) } : span;
}
