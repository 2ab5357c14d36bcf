/**
 * @module
 * The media type of a streamed listing, and its end line. HTTP does not show that a stream is complete: a proxy that
 * speaks HTTP/1.0 to the node takes any close for the end.
 */

/** Requests the end line in `Accept`, and announces it in `Content-Type`. */
export const typeWithEndLine = "application/x-ndjson; end=true";
/** Also requests each key's own `ttl` as an expiry. */
export const typeWithExpiries: string = `${typeWithEndLine}; ttl=expires`;
export const endLine = '{"end":true}';

/** Whether an `Accept` or `Content-Type` header has the parameter of `typeWithEndLine`. */
export function namesEndLine(header: string | undefined): boolean {
  return /;\s*end=(?:true|"true")\s*(?:[;,]|$)/i.test(header ?? "");
}

/** Whether an `Accept` header has the parameter that `typeWithExpiries` adds. */
export function namesExpiries(header: string | undefined): boolean {
  return /;\s*ttl=(?:expires|"expires")\s*(?:[;,]|$)/i.test(header ?? "");
}
