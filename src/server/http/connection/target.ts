/**
 * @module
 * Request targets in absolute form, which clients send when they treat this node as a proxy (RFC 9112 §3.2.2).
 */

import type { IncomingMessage } from "node:http";

/** Scheme, authority without user and password, path and query. */
const absoluteForm = /^https?:\/\/([^/?#@]+)((?:[/?#].*)?)$/i;

/**
 * Rewrites an absolute-form target to its path and query, so that all users of `url` see the same form. Its authority
 * replaces the Host. Other forms are left unchanged.
 */
export function normalizeAbsoluteForm(request: Pick<IncomingMessage, "url" | "headers" | "httpVersionMinor">): void {
  const [, authority, rest = ""] = absoluteForm.exec(request.url ?? "") ?? [];
  if (authority === undefined) return;
  request.url = rest.startsWith("/") ? rest : `/${rest}`;
  // HTTP/1.1 still requires the header; the guard reports a missing one.
  if (request.headers.host !== undefined || request.httpVersionMinor === 0) request.headers.host = authority;
}
