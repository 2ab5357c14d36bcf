/**
 * @module
 * Parses the requests that the fast path supports: complete, for a key, a counter or a cached value, and in the form
 * that most clients send.
 *
 * It rejects nothing: any other input goes to node:http, which accepts or rejects it. So it must return only requests
 * that node:http accepts too, and parse them identically.
 */

import type { Socket } from "node:net";
import { isSameSecret } from "../../service/auth/secret.ts";
import { type HeaderFields, readFields } from "./fields.ts";

export interface FastPathRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: HeaderFields["headers"];
  readonly rawHeaders: readonly string[];
  readonly httpVersionMajor: 1;
  readonly httpVersionMinor: 1;
  readonly socket: Socket;
  /** The request has fully arrived. */
  readonly complete: true;
  /** Its buffer also holds the headers, and is not shared with anything else. */
  readonly body: Uint8Array;
}

/** Requests with a larger line and headers go to node:http. */
const headBytesMax = 2048;
const lineEnd = "\r\n";
const headEnd = "\r\n\r\n";
/** The target has only visible characters, and no `#`. */
const requestLine =
  /^((?:GET|HEAD|PUT|DELETE)(?= \/(?:key|_geecache)\/[^ ])|POST(?= \/increment\/[^ ])) ([!"$-~]+) HTTP\/1\.1$/;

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
    return {
      method,
      url,
      headers: fields.headers,
      rawHeaders: fields.rawHeaders,
      httpVersionMajor: 1,
      httpVersionMinor: 1,
      socket: this.#socket,
      complete: true,
      body: bytes.subarray(bodyAt),
    };
  }

  #fieldsIn(text: string): HeaderFields | undefined {
    const hasSecret = this.#fields?.headers.authorization !== undefined;
    if (hasSecret ? isSameSecret(text, this.#fieldsText) : text === this.#fieldsText) return this.#fields;
    this.#fields = readFields(text);
    this.#fieldsText = text;
    return this.#fields;
  }
}
