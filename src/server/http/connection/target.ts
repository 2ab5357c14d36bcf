/**
 * @module
 * Request targets in absolute form, as clients send them that take this node for a proxy (RFC 9112 §3.2.2).
 */

import type { IncomingMessage } from "node:http";

/** Scheme, authority without user and password, path and query. */
const absoluteForm = /^https?:\/\/([^/?#@]+)((?:[/?#].*)?)$/i;

/**
 * Turns the target into its path and query, so that all who look at `url` see the same; its authority takes the place
 * of the Host. What has another form stays as it is.
 */
export function takeAbsoluteForm(request: Pick<IncomingMessage, "url" | "headers" | "httpVersionMinor">): void {
  const [, authority, rest = ""] = absoluteForm.exec(request.url ?? "") ?? [];
  if (authority === undefined) return;
  request.url = rest.startsWith("/") ? rest : `/${rest}`;
  // HTTP/1.1 requires the field all the same; that it is missing is for the guard to say.
  if (request.headers.host !== undefined || request.httpVersionMinor === 0) request.headers.host = authority;
}
