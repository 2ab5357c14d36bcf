/**
 * @module
 * The failure of an attempt to which a proxy has responded in place of its node.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isNodeError, isTemporaryStatus } from "../../base/http/proxy-response.ts";
import { parseJson } from "../../base/json/lenient.ts";
import { baseOf } from "./endpoints.ts";
import type { AnyResponse, BufferedResponse, TimedRequest } from "./exchange.ts";

/** A temporary failure. Its outcome is unknown: a proxy may send any such page after it has forwarded the request. */
export class ProxyError extends BalsaError {
  readonly status: number;
  readonly retryAfter: string | undefined;

  constructor({ status, headers, proxyAdvice = "" }: BufferedResponse, endpoint: URL) {
    const or = status === 404 ? ", or the URL is wrong" : "";
    const detail = `${baseOf(endpoint)}: a proxy responded ${status} in place of the node${or}${proxyAdvice}`;
    super(status === 504 ? "TIMEOUT" : "CONNECTION_LOST", detail);
    this.status = status;
    this.retryAfter = headers.get("retry-after");
  }
}

/** The statuses with which proxies reject `%2F` in a path. */
const escapeStatuses: readonly number[] = [400, 403, 404];
/** These pages are about credentials and sizes, and not about the route. */
const routelessStatuses: readonly number[] = [401, 413];
const routePattern = /^\/(?:queue\/take|[^/?]*\/?)/;

/**
 * Adds `proxyAdvice` to a proxy's error page. The advice has a condition, because a blocked route and an outage may
 * produce the same page.
 */
export function withProxyAdvice<A extends AnyResponse>(response: A, request: Pick<TimedRequest, "method" | "path">): A {
  if (response.status < 400 || !("body" in response) || nodeErrorIn(response) !== undefined) return response;
  return { ...response, proxyAdvice: adviceOn(response.status, request) };
}

function adviceOn(status: number, { method, path }: Pick<TimedRequest, "method" | "path">): string {
  if (routelessStatuses.includes(status)) return "";
  const advice = `; if other calls work, the proxy has to allow ${method} ${routePattern.exec(path)?.[0]}`;
  if (!escapeStatuses.includes(status) || !/^[^?]*%2F/.test(path)) return advice;
  return `${advice} with %2F in the path. Apache needs "AllowEncodedSlashes NoDecode" and "nocanon"; see docs/operate/proxies.md`;
}

export function isTemporaryProxyPage(response: BufferedResponse): boolean {
  return response.status >= 400 && isTemporaryStatus(response.status) && nodeErrorIn(response) === undefined;
}

/** The fields of a node's error response; undefined for any other response. */
export function nodeErrorIn({ headers, body }: BufferedResponse): Readonly<Record<string, unknown>> | undefined {
  const parsed = parseJson(body);
  return isNodeError(parsed, headers.get("content-type")) ? parsed : undefined;
}
