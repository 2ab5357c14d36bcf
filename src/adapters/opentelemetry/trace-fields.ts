/**
 * @module
 * Converts between a span's context and an item's fields. The app's propagator is not used: the stored format has to be
 * the same in every process, small, and free of baggage.
 */

import { createTraceState, isSpanContextValid, type SpanContext } from "@opentelemetry/api";
import type { TraceFields } from "../../client/tasks/tracer.ts";

/** A take ignores all of `own`, with the item's attempts and backoff, if it exceeds 1024 bytes or is not ASCII. */
const stateBytesMax = 512;
const parentPattern = /^00-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})$/i;

/** Undefined for the context of a span that was made without an SDK. */
export function fieldsOf(span: SpanContext): TraceFields | undefined {
  if (!isSpanContextValid(span)) return undefined;
  const flags = (span.traceFlags & 0xff).toString(16).padStart(2, "0");
  const state = span.traceState?.serialize() ?? "";
  const fits = /^[ -~]+$/.test(state) && JSON.stringify(state).slice(1, -1).length <= stateBytesMax;
  return { traceparent: `00-${span.traceId}-${span.spanId}-${flags}`, tracestate: fits ? state : undefined };
}

/** Undefined if the fields are absent or invalid. */
export function spanContextOf(fields: TraceFields | undefined): SpanContext | undefined {
  const [, traceId = "", spanId = "", flags = ""] = parentPattern.exec(String(fields?.traceparent)) ?? [];
  const span = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  if (!isSpanContextValid(span)) return undefined;
  return typeof fields?.tracestate === "string" ? { ...span, traceState: createTraceState(fields.tracestate) } : span;
}
