/**
 * @module
 * Responds to the CORS preflight requests of browsers.
 */

import type { Exchange } from "../exchange/exchange.ts";
import type { HttpRequest } from "../exchange/message.ts";

const allowedFields =
  "Authorization, Content-Type, Accept, If-Match, If-None-Match, Balsa-Timeout, Balsa-Min-Revision, Idempotency-Key, Balsa-Session, Balsa-Cluster-Id, Last-Event-ID, Range, If-Range";

/** Whether this is a browser's CORS preflight request (Fetch standard). */
export function isPreflight(request: HttpRequest): boolean {
  return request.method === "OPTIONS" && request.headers["access-control-request-method"] !== undefined;
}

/** The guard has already accepted the origin. Without an origin there is nothing to allow. */
export function respondToPreflight(exchange: Exchange): void {
  if (exchange.origin === "") {
    exchange.reject("FORBIDDEN", "no origin is named that --cors-origin allows");
    return;
  }
  const headers = ["Access-Control-Allow-Methods", "GET, HEAD, PUT, POST, PATCH, DELETE"];
  headers.push("Access-Control-Allow-Headers", allowedFields, "Access-Control-Max-Age", "600");
  exchange.send(204, headers, "");
}
