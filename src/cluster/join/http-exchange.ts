/**
 * @module
 * Sends one HTTP request with a JSON body, and parses the JSON response.
 */

import type { Agent } from "node:http";
import { urlToHttpOptions } from "node:url";
import { joinSignals } from "../../base/async/abort.ts";
import { untraced } from "../../base/async/context.ts";
import { callBuffered } from "../../base/http/buffered-call.ts";
import { isNodeError, isTemporaryStatus } from "../../base/http/proxy-response.ts";
import { parseJsonFields } from "../../base/json/lenient.ts";

export interface JsonResponse {
  readonly status: number;
  /** Empty when the body is not a JSON object. */
  readonly body: Readonly<Record<string, unknown>>;
}

export type CallMethod = "GET" | "POST" | "PATCH";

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
  method: CallMethod,
  url: string,
  body: unknown,
  options: ExchangeOptions,
): Promise<JsonResponse> {
  return untraced(() => exchange(method, url, body, options));
}

async function exchange(
  method: CallMethod,
  url: string,
  body: unknown,
  { timeoutMs, signal: callerSignal, token, clusterId, agent, headers: given }: ExchangeOptions,
): Promise<JsonResponse> {
  const text = body === undefined ? undefined : JSON.stringify(body);
  const headers = {
    ...given,
    ...(text === undefined ? {} : { "content-type": "application/json" }),
    ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
    ...(clusterId === undefined ? {} : { "balsa-cluster-id": clusterId }),
  };
  const request = { ...urlToHttpOptions(new URL(url)), method, headers, agent, body: text };
  const { signal, release } = joinSignals([AbortSignal.timeout(timeoutMs), callerSignal]);
  const response = await callBuffered({ ...request, signal }, { bodyBytesMax: responseBytesMax }).finally(release);
  return { status: response.status, body: parseJsonFields(Buffer.from(response.body).toString()) };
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
