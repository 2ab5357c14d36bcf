/**
 * @module
 * What the CORS preflights of all ports allow.
 */

/** Request headers that tracing libraries and HTTP clients add by themselves. No request needs any of them. */
export const ambientFields: string = [
  "Cache-Control, Pragma, X-Requested-With, X-Request-Id",
  "traceparent, tracestate, baggage, sentry-trace",
  "b3, X-B3-TraceId, X-B3-SpanId, X-B3-ParentSpanId, X-B3-Sampled, X-B3-Flags",
].join(", ");
