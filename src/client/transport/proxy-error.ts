/**
 * @module
 * The failure of an attempt to which a proxy has responded in place of its node.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isNodeError, isTemporaryStatus } from "../../base/http/proxy-response.ts";
import { parseJson } from "../support/parse-json.ts";
import { baseOf } from "./endpoints.ts";
import type { BufferedResponse } from "./exchange.ts";

/** A temporary failure. Its outcome is unknown: a proxy may send any such page after it has forwarded the request. */
export class ProxyError extends BalsaError {
  readonly status: number;
  readonly retryAfter: string | undefined;

  constructor({ status, headers }: BufferedResponse, endpoint: URL) {
    const advice = status === 404 ? ", or the URL is wrong" : "";
    const detail = `${baseOf(endpoint)}: a proxy responded ${status} in place of the node${advice}`;
    super(status === 504 ? "TIMEOUT" : "CONNECTION_LOST", detail);
    this.status = status;
    this.retryAfter = headers.get("retry-after");
  }
}

export function isTemporaryProxyPage(response: BufferedResponse): boolean {
  return response.status >= 400 && isTemporaryStatus(response.status) && nodeErrorIn(response) === undefined;
}

/** The fields of a node's error response; undefined for any other response. */
export function nodeErrorIn({ headers, body }: BufferedResponse): Readonly<Record<string, unknown>> | undefined {
  const parsed = parseJson(body);
  return isNodeError(parsed, headers.get("content-type")) ? parsed : undefined;
}
