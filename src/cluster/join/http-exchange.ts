/**
 * @module
 * Sends one HTTP request with a JSON body, and parses the JSON response.
 */

import { type Agent, request as startRequest } from "node:http";
import { request as startSecureRequest } from "node:https";
import { joinSignals } from "../../base/async/abort.ts";
import { untraced } from "../../base/async/context.ts";
import { RequestLookup } from "../../base/dns/request-lookup.ts";
import { guardRequest } from "../../base/http/guard-request.ts";
import { isNodeError, isTemporaryStatus } from "../../base/http/proxy-response.ts";
import { parseJsonFields } from "../../base/json/lenient.ts";

export interface JsonResponse {
  readonly status: number;
  /** Empty when the body is not a JSON object. */
  readonly body: Readonly<Record<string, unknown>>;
}

export type Method = "GET" | "POST" | "PATCH";

export interface ExchangeOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  readonly token?: string | undefined;
  readonly clusterId?: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  /** For `https:`: holds the trusted CAs and the client certificate. */
  readonly agent?: Agent;
}

const responseBytesMax = 1 << 20;

/**
 * Rejects if no response arrives within `timeoutMs`, the connection breaks, or `signal` aborts. These requests maintain
 * the cluster, so they stay out of the trace of the call that has started the node.
 */
export function exchangeJson(
  method: Method,
  url: string,
  body: unknown,
  options: ExchangeOptions,
): Promise<JsonResponse> {
  return untraced(() => exchange(method, url, body, options));
}

function exchange(
  method: Method,
  url: string,
  body: unknown,
  { timeoutMs, signal: callerSignal, token, clusterId, agent, headers: given }: ExchangeOptions,
): Promise<JsonResponse> {
  const { signal, release } = joinSignals([AbortSignal.timeout(timeoutMs), callerSignal]);
  return new Promise<JsonResponse>((resolve, reject) => {
    const text = body === undefined ? undefined : JSON.stringify(body);
    const headers = {
      ...given,
      ...(text === undefined ? {} : { "content-type": "application/json" }),
      ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
      ...(clusterId === undefined ? {} : { "balsa-cluster-id": clusterId }),
    };
    const start = url.startsWith("https:") ? startSecureRequest : startRequest;
    const name = new RequestLookup(agent);
    const request = start(url, { method, headers, agent: agent ?? false, signal, lookup: name.lookup }, (response) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on("data", (chunk: Buffer) => {
        bytes += chunk.byteLength;
        if (bytes > responseBytesMax) response.destroy(new Error("the response is too large"));
        chunks.push(chunk);
      });
      const received = (): string => Buffer.concat(chunks).toString();
      response.on("end", () => resolve({ status: response.statusCode ?? 0, body: parseJsonFields(received()) }));
      response.on("error", reject);
    });
    guardRequest(name.attach(request)).on("error", reject);
    request.end(text);
  }).finally(release);
}

/** Returns an error response's `detail`, or its status if it has none. */
export function detailOf({ status, body }: JsonResponse): string {
  return typeof body["detail"] === "string" ? body["detail"] : `status ${status}`;
}

/** Whether the same request may succeed later. Only a proxy responds 429. */
export function isRetryable({ status, body }: JsonResponse): boolean {
  return status >= 500 || status === 408 || status === 429 || body["code"] === "CONFIG_CHANGE_PENDING";
}

/** Whether a proxy has responded in place of a node that may return. At an untried URL, its 404 may be a wrong URL. */
export function isTemporaryPage({ status, body }: JsonResponse): boolean {
  return isTemporaryStatus(status) && !isNodeError(body);
}
