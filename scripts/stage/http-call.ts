/**
 * @module
 * A minimal HTTP call over a keep-alive connection.
 */

import { type Agent, type IncomingHttpHeaders, request as startRequest } from "node:http";
import { type RequestOptions, request as startSecureRequest } from "node:https";

export interface CallResponse {
  readonly status: number;
  readonly body: string;
  readonly headers: IncomingHttpHeaders;
}

export interface Call {
  readonly agent: Agent;
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly url: string;
  readonly body?: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
}

/** Why there was no response. After a refused connection, the request was certainly not sent. */
export type CallFailure = "refused" | "broken";

export function call(options: Call): Promise<CallResponse | CallFailure> {
  const { agent, method, url, body, headers: extraHeaders, timeoutMs } = options;
  return new Promise((resolve) => {
    const headers = { ...extraHeaders, ...(body === undefined ? {} : { "content-length": Buffer.byteLength(body) }) };
    const request = startRequest(url, { agent, method, headers, timeout: timeoutMs }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => resolve({ status: response.statusCode ?? 0, body: text, headers: response.headers }));
      response.on("error", () => resolve("broken"));
    });
    request.on("timeout", () => request.destroy(new Error("timeout")));
    request.on("error", (error: NodeJS.ErrnoException) =>
      resolve(error.code === "ECONNREFUSED" ? "refused" : "broken"),
    );
    request.end(body);
  });
}

/** The status; 0 without a response. */
export function statusIn(result: CallResponse | CallFailure): number {
  return typeof result === "object" ? result.status : 0;
}

/** The status and the start of the body, or why there was no response. */
export function describeResult(result: CallResponse | CallFailure): string {
  return typeof result === "object" ? `${result.status} ${result.body.slice(0, 200)}` : result;
}

/** Whether a write was certainly not applied. */
export function wasNotApplied(result: CallResponse | CallFailure): boolean {
  return result === "refused" || (typeof result === "object" && result.body.includes('"not-applied"'));
}

/** Fetches with a server-side timeout of one second. Null without a complete response within `timeoutMs`. */
export async function tryFetch(url: string, init: RequestInit, timeoutMs: number): Promise<CallResponse | null> {
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await fetch(url, { ...init, headers: { "balsa-timeout": "1s" }, signal });
    return { status: response.status, body: await response.text(), headers: Object.fromEntries(response.headers) };
  } catch {
    return null;
  }
}

/** The status, or 0 without a response. Uses a new connection and does not read the body, because a watch never ends. */
export function requestStatus(url: string, options: RequestOptions, body?: string): Promise<number> {
  return new Promise((resolve) => {
    const start = url.startsWith("https:") ? startSecureRequest : startRequest;
    const request = start(url, { ...options, agent: false }, (response) => {
      resolve(response.statusCode ?? 0);
      response.on("error", () => undefined);
      request.destroy();
    });
    request.on("timeout", () => request.destroy());
    request.on("error", () => resolve(0));
    request.end(body);
  });
}
