/**
 * @module
 * The header fields that say how long a request may take, and which revision its answer has to reflect.
 *
 * node:http joins a repeated field with a comma, so that each of these refuses repetition by its form.
 */

import type { IncomingHttpHeaders } from "node:http";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { parseDurationMs } from "../../parse/duration.ts";

const timeoutMsMax = 60_000;

/** Milliseconds that the request may take; `defaultMs` when it does not say. */
export function parseTimeoutMs(headers: IncomingHttpHeaders, defaultMs: number): number {
  const text = headers["balsa-timeout"];
  if (text === undefined) return defaultMs;
  const timeoutMs = typeof text === "string" ? parseDurationMs(text) : undefined;
  if (timeoutMs === undefined || timeoutMs === 0 || timeoutMs > timeoutMsMax) {
    throw new BalsaError("BAD_REQUEST", "Balsa-Timeout takes a duration such as 500ms or 5s, at most 60s");
  }
  return timeoutMs;
}

/** 0 when the request does not say. */
export function parseMinRevision(headers: IncomingHttpHeaders): number {
  const text = headers["balsa-min-revision"];
  if (text === undefined) return 0;
  const revision = typeof text === "string" && /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(revision)) {
    throw new BalsaError("BAD_REQUEST", "Balsa-Min-Revision takes one revision, a whole number");
  }
  return revision;
}

/** What reads of more than one key have no use for. An Idempotency-Key on a read is ignored. */
export const conditionFields: readonly string[] = ["if-match", "if-none-match"];

/** Refuses fields that this request has no use for, rather than let them pass as if they were obeyed. */
export function refuseFields(headers: IncomingHttpHeaders, names: readonly string[]): void {
  for (const name of names) {
    if (headers[name] === undefined) continue;
    throw new BalsaError("BAD_REQUEST", `the header field ${name} is not supported on this request`);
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
