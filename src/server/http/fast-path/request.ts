/**
 * @module
 * Parses the requests that the fast path supports: complete, for a key, a counter, a channel or a cached value, and in
 * the form that most clients send.
 *
 * It rejects nothing: any other input goes to node:http, which accepts or rejects it. So it must return only requests
 * that node:http accepts too, and parse them identically.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import { isSameSecret } from "../../service/auth/secret.ts";

/** Not a literal: see `IdMap`. */
export class FastPathRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: HeaderFields["headers"];
  readonly rawHeaders: readonly string[];
  readonly httpVersionMajor = 1;
  readonly httpVersionMinor = 1;
  readonly socket: Socket;
  /** The request has fully arrived. */
  readonly complete = true;
  /** Its buffer also holds the headers, and is not shared with anything else. */
  readonly body: Uint8Array;

  constructor(
    method: string,
    url: string,
    { headers, rawHeaders }: Pick<HeaderFields, "headers" | "rawHeaders">,
    socket: Socket,
    body: Uint8Array,
  ) {
    this.method = method;
    this.url = url;
    this.headers = headers;
    this.rawHeaders = rawHeaders;
    this.socket = socket;
    this.body = body;
  }
}

/** Requests with a larger line and headers go to node:http. */
const headBytesMax = 2048;
const lineEnd = "\r\n";
const headEnd = "\r\n\r\n";
/** The target has only visible characters, and no `#`. */
const requestLine =
  /^((?:GET|HEAD|PUT|DELETE)(?= \/(?:key|_geecache)\/[^ ])|POST(?= \/increment\/[^ ])|PUT(?= \/channel\?)) ([!"$-~]+) HTTP\/1\.1$/;

/** Reads the requests of one connection. Most clients send the same headers each time, which are parsed only once. */
export class RequestReader {
  readonly #socket: Socket;
  readonly #headBytesMax: number;
  #fieldsText = "";
  #fields: HeaderFields | undefined;

  constructor(socket: Socket, headerBytesMax: number) {
    this.#socket = socket;
    this.#headBytesMax = Math.min(headBytesMax, headerBytesMax);
  }

  /** Returns undefined unless `bytes` is exactly one supported request. */
  read(bytes: Buffer): FastPathRequest | undefined {
    const text = bytes.toString("latin1", 0, this.#headBytesMax);
    const lineLength = text.indexOf(lineEnd);
    const headLength = text.indexOf(headEnd, lineLength);
    if (lineLength < 0 || headLength < 0) return undefined;
    // Decode separate strings: handlers keep them, and a slice of `text` would retain all of it.
    const [, method, url] = requestLine.exec(bytes.toString("latin1", 0, lineLength)) ?? [];
    if (method === undefined || url === undefined) return undefined;
    const fields = this.#fieldsIn(bytes.toString("latin1", lineLength + lineEnd.length, headLength));
    const bodyAt = headLength + headEnd.length;
    if (fields === undefined || bytes.length !== bodyAt + fields.contentLength) return undefined;
    if (fields.contentLength > 0 && method !== "PUT") return undefined;
    return new FastPathRequest(method, url, fields, this.#socket, bytes.subarray(bodyAt));
  }

  #fieldsIn(text: string): HeaderFields | undefined {
    const hasSecret = this.#fields?.headers.authorization !== undefined;
    if (hasSecret ? isSameSecret(text, this.#fieldsText) : text === this.#fieldsText) return this.#fields;
    this.#fields = readFields(text);
    this.#fieldsText = text;
    return this.#fields;
  }
}

/** Headers in node:http's form. Requests with the same headers share this object, so it must not be modified. */
interface HeaderFields {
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

/**
 * Parses the headers that the fast path supports: unique names, printable ASCII values, and nothing that changes how
 * the message or its connection is read.
 * `text` lies between the request line and the empty line. Returns undefined if any header is unsupported.
 */
function readFields(text: string): HeaderFields | undefined {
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
