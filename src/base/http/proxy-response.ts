/**
 * @module
 * Decides whether an error response is a node's, or a proxy's own page. Such a page says nothing about the data, or
 * about what a node supports.
 *
 * A status alone proves nothing, because a proxy may send any status, even after it has forwarded the request. So the
 * body decides. The client treats a proxy's temporary error page, such as a 404 or 502, like a broken connection, and
 * matches errors by their code (`hasCode`). It retries a blocked route too, because that may have the same page as a
 * node that is down.
 */

import { type ErrorCode, isErrorCode } from "../errors/codes.ts";

/**
 * `body` is the parsed JSON, if any. A node's errors have an outcome, even if this release does not know their code. A
 * code alone proves nothing: API gateways use the same words.
 */
export function isNodeError(body: unknown, contentType?: string | null): body is Readonly<Record<string, unknown>> {
  const { code, outcome } = (body ?? {}) as Readonly<Record<string, unknown>>;
  if (outcome === "not-applied" || outcome === "unknown") return true;
  return isErrorCode(code) && contentType?.startsWith("application/problem+json") === true;
}

/**
 * Whether a proxy's page with this status may pass, as Traefik's 404 does when its node has restarted. The request may
 * have been forwarded.
 */
export function isTemporaryStatus(status: number): boolean {
  return status >= 500 ? status !== 501 : [404, 408, 425, 429, 499].includes(status);
}

/** A proxy does not forward a request that it rejects with one of these statuses. */
export const proxyRejections: Readonly<Record<number, ErrorCode>> = {
  401: "UNAUTHENTICATED",
  403: "FORBIDDEN",
  413: "VALUE_TOO_LARGE",
};
