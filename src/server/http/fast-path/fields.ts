/**
 * @module
 * Header fields of one shape: each name once, values of printable ASCII, and nothing that changes how the message or its
 * connection is read.
 */

import type { IncomingHttpHeaders } from "node:http";

/** As node:http gives them. Requests with the same fields share them, so nobody may change them. */
export interface HeaderFields {
  readonly headers: Readonly<IncomingHttpHeaders>;
  readonly rawHeaders: readonly string[];
  readonly contentLength: number;
}

/** One field a line, with a space behind the colon or none. */
const fieldLine = /^([A-Za-z0-9-]+): ?([!-~](?:[ -~]*[!-~])?)$/;
const decimal = /^(?:0|[1-9]\d{0,8})$/;
/** Those that ask something of the connection or say how the body is sent, and the one of which node:http makes a list. */
const unusual: ReadonlySet<string> = new Set([
  "expect",
  "proxy-connection",
  "set-cookie",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

/** `text` is what stands between the request line and the empty line. Undefined where a field is of another shape. */
export function readFields(text: string): HeaderFields | undefined {
  const headers: Record<string, string> = {};
  const rawHeaders: string[] = [];
  for (const line of text.split("\r\n")) {
    const [, rawName, value] = fieldLine.exec(line) ?? [];
    if (rawName === undefined || value === undefined) return undefined;
    const name = rawName.toLowerCase();
    // Also those that every object has.
    if (name in headers || unusual.has(name)) return undefined;
    if (name === "connection" && value.toLowerCase() !== "keep-alive") return undefined;
    headers[name] = value;
    rawHeaders.push(rawName, value);
  }
  const { host, "content-length": length = "0" } = headers;
  if (host === undefined || !decimal.test(length)) return undefined;
  return { headers, rawHeaders, contentLength: Number(length) };
}
