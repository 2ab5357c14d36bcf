/**
 * @module
 * Requests and answers as handlers see them. Most are node:http's; the quick lane has its own of the same shape.
 */

import { IncomingMessage, type ServerResponse } from "node:http";
import type { QuickRequest } from "../fast-path/request.ts";

export type HttpRequest = IncomingMessage | QuickRequest;

/** Takes an answer that is whole when it is sent. */
export interface HttpResponse extends Pick<ServerResponse, "socket"> {
  /** Says that the request is being worked on (RFC 2518, section 10.1). */
  writeProcessing(): unknown;
  /** `headers` is a flat list of names and values. */
  writeHead(status: number, headers: string[]): unknown;
  /** The body as bytes, or as a string: in Latin-1 if that is said, else in UTF-8. */
  end(): unknown;
  end(body: string | Uint8Array): unknown;
  end(body: string, encoding: "latin1"): unknown;
}

/** Whether the body of the request comes as a stream, and some of it may be on its way. */
export function isStreamed(request: HttpRequest): request is IncomingMessage {
  return request instanceof IncomingMessage;
}

/** In the order in which `knownMethods` names them. */
const routeMethods = ["GET", "PUT", "DELETE", "POST", "PATCH"] as const;

export type Method = (typeof routeMethods)[number];

/** What any path takes, for a request whose path was not read. */
export const knownMethods: string = routeMethods.flatMap(withHead).join(", ");

export function withHead(method: string): readonly string[] {
  return method === "GET" ? [method, "HEAD"] : [method];
}
