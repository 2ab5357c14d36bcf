/**
 * @module
 * Parses the headers for a request's timeout and minimum revision.
 *
 * node:http joins a repeated header with commas, so each format here also rejects repetition.
 */

import type { IncomingHttpHeaders } from "node:http";
import { parsePlainDurationMs } from "../../../base/json/duration.ts";
import { invalidRequest } from "../../parse/fields.ts";

const timeoutMsMax = 60_000;

/** The request's timeout in milliseconds; `defaultMs` if the header is absent. */
export function parseTimeoutMs(headers: IncomingHttpHeaders, defaultMs: number): number {
  const text = headers["balsa-timeout"];
  if (text === undefined) return defaultMs;
  const timeoutMs = typeof text === "string" ? parsePlainDurationMs(text) : undefined;
  if (timeoutMs === undefined || timeoutMs === 0 || timeoutMs > timeoutMsMax) {
    throw invalidRequest("Balsa-Timeout takes a duration such as 500ms or 5s, at most 60s");
  }
  return timeoutMs;
}

/** Returns 0 if the header is absent. */
export function parseMinRevision(headers: IncomingHttpHeaders): number {
  const text = headers["balsa-min-revision"];
  if (text === undefined) return 0;
  const revision = typeof text === "string" && /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(revision)) {
    throw invalidRequest("Balsa-Min-Revision takes one revision, a whole number");
  }
  return revision;
}

/** Headers that reads of several keys do not support. An Idempotency-Key on a read is ignored. */
export const conditionHeaderNames: readonly string[] = ["if-match", "if-none-match"];

/** Rejects headers that this request does not support, so that they do not appear to be honoured. */
export function rejectHeaders(headers: IncomingHttpHeaders, names: readonly string[]): void {
  for (const name of names) {
    if (headers[name] === undefined) continue;
    throw invalidRequest(`the header field ${name} is not supported on this request`);
  }
}

/** Throws BAD_REQUEST for a malformed `Balsa-Timeout`. Lets a handler reject it before it reads the body. */
export function validateTimeout(headers: IncomingHttpHeaders): void {
  parseTimeoutMs(headers, 0);
}

/** `Balsa-Revision`, and `Balsa-Age-Ms` unless `ageMs` is negative. */
export function revisionHeaders(revision: number, ageMs = -1): string[] {
  const headers = ["Balsa-Revision", String(revision)];
  if (ageMs >= 0) headers.push("Balsa-Age-Ms", String(ageMs));
  return headers;
}
