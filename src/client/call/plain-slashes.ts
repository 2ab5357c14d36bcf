/**
 * @module
 * The fallback for a proxy that rejects `%2F`, as Apache does by default. A key goes with plain slashes instead, but only
 * after the node has shown that the proxy keeps such a path. A proxy that tidies the path would name another key.
 */

import type { AnyResponse, BufferedResponse } from "../transport/exchange.ts";
import { nodeErrorIn, ProxyError } from "../transport/proxy-error.ts";
import type { AttemptResult } from "./failures.ts";
import { hasCode } from "./response.ts";

/** Reads a path at one endpoint. Returns undefined after a failure or a proxy's temporary page. */
export type Probe = (path: string) => Promise<BufferedResponse | undefined>;

const escapedKeyPath = /^(\/key\/|\/increment\/|\/_geecache\/[^/]+\/)([^?]*%2F[^?]*)(.*)$/;
const rejectingStatuses: readonly number[] = [400, 403, 404];
/** A node responds BAD_REQUEST. If the proxy removes a final slash, the node responds METHOD_NOT_ALLOWED. */
const emptyKeyPath = "/key/";
/** For each untidy segment, the path of a valid key that tidying turns into the empty key. */
const segmentPaths: readonly (readonly [segment: RegExp, path: string])[] = [
  [/(^|\/)\//, "/key//"],
  [/(^|\/)%2E(\/|$)/, "/key/%2E/"],
  [/(^|\/)%2E%2E(\/|$)/, "/key/a/%2E%2E/"],
];

export class PlainSlashes {
  /** For each endpoint that rejects `%2F`, the probes' paths that have reached the node unchanged. */
  readonly #kept = new Map<string, readonly string[]>();

  /** The form of `path` to send to this endpoint. */
  pathFor(endpoint: URL, path: string): string {
    const kept = this.#kept.get(endpoint.href);
    if (kept === undefined) return path;
    const plain = plainFormOf(path);
    return plain?.probePaths.every((each) => kept.includes(each)) === true ? plain.path : path;
  }

  /** Examines a failed attempt. Returns whether `pathFor` now has another form of its path. */
  async fallBack(endpoint: URL, path: string, result: AttemptResult<AnyResponse>, probe: Probe): Promise<boolean> {
    const plain = plainFormOf(path);
    if (plain === undefined || !isProxyRejection(result)) return false;
    const empty = await probe(emptyKeyPath);
    if (empty === undefined || !hasCode(empty, "BAD_REQUEST") || isValidKey(await probe("/key/%2F"))) return false;
    for (const each of plain.probePaths) if (!isValidKey(await probe(each))) return false;
    this.#kept.set(endpoint.href, [...new Set([...(this.#kept.get(endpoint.href) ?? []), ...plain.probePaths])]);
    return true;
  }
}

/** Undefined unless the path has a key with escaped slashes. */
function plainFormOf(path: string): { readonly path: string; readonly probePaths: readonly string[] } | undefined {
  const [, route, escaped, query] = escapedKeyPath.exec(path) ?? [];
  if (escaped === undefined) return undefined;
  const key = escaped.replaceAll("%2F", "/");
  const probePaths = segmentPaths.filter(([segment]) => segment.test(key)).map(([, probePath]) => probePath);
  return { path: `${route}${key}${query}`, probePaths };
}

function isProxyRejection({ response, error }: AttemptResult<AnyResponse>): boolean {
  if (error instanceof ProxyError) return rejectingStatuses.includes(error.status);
  if (response === undefined || !("body" in response)) return false;
  return rejectingStatuses.includes(response.status) && nodeErrorIn(response) === undefined;
}

/** Whether a node has parsed the key. It checks the permission for a key only after that. */
function isValidKey(response: BufferedResponse | undefined): boolean {
  if (response === undefined) return false;
  if (response.status === 200) return response.headers.has("balsa-revision");
  return hasCode(response, "KEY_NOT_FOUND") || hasCode(response, "FORBIDDEN");
}
