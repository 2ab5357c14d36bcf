/**
 * @module
 * Requests and responses as handlers see them. They come from node:http, or from the fast path in the same shape.
 */

import { IncomingMessage, type ServerResponse } from "node:http";
import type { FastPathRequest } from "../fast-path/request.ts";

export type HttpRequest = IncomingMessage | FastPathRequest;

/** A response that is sent in one piece. */
export interface HttpResponse extends Pick<ServerResponse, "socket"> {
  /** Sends `102 Processing` (RFC 2518, section 10.1). */
  writeProcessing(): unknown;
  /** `headers` is a flat list of names and values. */
  writeHead(status: number, headers: string[]): unknown;
  /** Sends the body. A string is encoded as UTF-8, unless Latin-1 is specified. */
  end(): unknown;
  end(body: string | Uint8Array): unknown;
  end(body: string, encoding: "latin1"): unknown;
}

/** A response that can also be written in pieces: that of node:http, or of the in-memory cluster. */
export interface StreamableResponse
  extends HttpResponse,
    Pick<ServerResponse, "statusCode" | "destroyed" | "shouldKeepAlive" | "writableLength"> {
  writeContinue(): void;
  flushHeaders(): void;
  /** Returns false if the caller should wait for `drain`. */
  write(bytes: string | Uint8Array, onFlushed?: (error?: Error | null) => void): boolean;
  destroy(): unknown;
  on(event: "error", listener: () => void): unknown;
  once(event: "close" | "drain", listener: () => void): unknown;
  off(event: "close" | "drain", listener: () => void): unknown;
}

export function isStreamable(response: HttpResponse): response is StreamableResponse {
  return "write" in response;
}

/** Whether the request's body is a stream, which may still be arriving. */
export function isStreamed(request: HttpRequest): request is IncomingMessage {
  return request instanceof IncomingMessage;
}

/** The order is that of `knownMethods`. */
const routeMethods = ["GET", "PUT", "DELETE", "POST", "PATCH"] as const;

export type Method = (typeof routeMethods)[number];

/** The methods of all routes, for `Allow` when the request's path could not be parsed. */
export const knownMethods: string = routeMethods.flatMap(withHead).join(", ");

export function withHead(method: string): readonly string[] {
  return method === "GET" ? [method, "HEAD"] : [method];
}
