/**
 * @module
 * Parses the headers that the fast path supports: unique names, printable ASCII values, and nothing that changes how
 * the message or its connection is read.
 */

import type { IncomingHttpHeaders } from "node:http";

/** Headers in node:http's form. Requests with the same headers share this object, so it must not be modified. */
export interface HeaderFields {
  readonly headers: Readonly<IncomingHttpHeaders>;
  readonly rawHeaders: readonly string[];
  readonly contentLength: number;
}

/** One header line, with at most one space after the colon. */
const fieldLine = /^([A-Za-z0-9-]+): ?([!-~](?:[ -~]*[!-~])?)$/;
const decimal = /^(?:0|[1-9]\d{0,8})$/;
/** Headers that affect the connection or the body's framing, and `set-cookie`, which node:http turns into an array. */
const unsupported: ReadonlySet<string> = new Set([
  "expect",
  "proxy-connection",
  "set-cookie",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

/** `text` lies between the request line and the empty line. Returns undefined if any header is unsupported. */
export function readFields(text: string): HeaderFields | undefined {
  const headers: Record<string, string> = {};
  const rawHeaders: string[] = [];
  for (const line of text.split("\r\n")) {
    const [, rawName, value] = fieldLine.exec(line) ?? [];
    if (rawName === undefined || value === undefined) return undefined;
    const name = rawName.toLowerCase();
    // `in` also excludes inherited names, such as `constructor`.
    if (name in headers || unsupported.has(name)) return undefined;
    if (name === "connection" && value.toLowerCase() !== "keep-alive") return undefined;
    headers[name] = value;
    rawHeaders.push(rawName, value);
  }
  const { host, "content-length": length = "0" } = headers;
  if (host === undefined || !decimal.test(length)) return undefined;
  return { headers, rawHeaders, contentLength: Number(length) };
}
