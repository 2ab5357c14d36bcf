/**
 * @module
 * A client's endpoints, and which of them it tries first.
 */

import { base64Of } from "../support/base64.ts";
import { formatValue, OptionError } from "../support/call-error.ts";

/** Endpoints are tried in list order, starting with the one that responded last. */
export class Endpoints {
  readonly urls: readonly URL[];
  #preferred = 0;

  /** `access` decides the scheme of an endpoint that has none. Throws an OptionError for an invalid list or URL. */
  constructor(texts: readonly string[], protocols: readonly string[], access: Access = {}) {
    this.urls = texts.map((text) => parseEndpoint(text, protocols, access));
    if (this.urls.length === 0) throw new OptionError("a client needs at least one endpoint");
  }

  get count(): number {
    return this.urls.length;
  }

  /** The index at which a call starts: the endpoint that responded last. */
  get first(): number {
    return this.#preferred;
  }

  /** The endpoint at an index, which wraps around the end of the list. */
  at(index: number): URL {
    const url = this.urls[index % this.urls.length];
    if (url === undefined) throw new RangeError(`there is no endpoint ${index}`);
    return url;
  }

  prefer(index: number): void {
    this.#preferred = index % this.urls.length;
  }

  /** After a failure at this index, later calls start at the next one. A call that cannot be repeated gets only one try. */
  avoid(index: number): void {
    if (this.#preferred === index % this.urls.length) this.prefer(index + 1);
  }

  /** Whether the URL is one of these endpoints. No other server may see tokens or stored data. */
  includes(url: URL): boolean {
    return this.urls.some((own) => isSameServer(own, url) && prefixOf(own) === prefixOf(url));
  }

  /**
   * The endpoint that a redirect leads to, and the path below its prefix. Undefined if it leads anywhere else: another
   * path of the same proxy may be another cluster.
   */
  redirectTarget(location: string, from: URL): { readonly endpoint: URL; readonly path: string } | undefined {
    if (!URL.canParse(location, from.href)) return undefined;
    const url = new URL(location, from);
    // Not the parsed path, which has lost the dot segments of a key.
    const path = location.replace(/^(?:[a-z]+:)?\/\/[^/]*/i, "");
    const [own] = this.urls
      .filter((one) => isSameServer(one, url) && path.startsWith(`${prefixOf(one)}/`))
      .sort((one, other) => prefixOf(other).length - prefixOf(one).length);
    if (own === undefined) return undefined;
    const endpoint = new URL(own);
    endpoint.protocol = url.protocol;
    endpoint.port = url.port;
    return { endpoint, path: path.slice(prefixOf(own).length) };
  }
}

/** Allows an upgrade to TLS, but never a downgrade. */
function isSameServer(own: URL, url: URL): boolean {
  const isSecureEnough = own.protocol === url.protocol || url.protocol === "https:";
  return own.hostname === url.hostname && portOf(own) === portOf(url) && isSecureEnough;
}

/** The path under which a proxy serves the node, without a final slash; empty for none. Every request starts with it. */
export function prefixOf({ pathname }: URL): string {
  return pathname === "/" ? "" : pathname.replace(/\/+$/, "");
}

/**
 * Whether a proxy that resolves `..` would route this path, with its query, outside the endpoint's prefix: perhaps to
 * another cluster. Proxies may decode dots and slashes and merge slashes first, so no escaping prevents that.
 */
export function leavesPrefix(endpoint: URL, target: string): boolean {
  if (prefixOf(endpoint) === "") return false;
  const [path = ""] = target.split("?", 1);
  let depth = 0;
  for (const segment of path.replace(/%2e/gi, ".").split(/\/|%2f/i)) {
    if (segment === "..") depth--;
    else if (segment !== "" && segment !== ".") depth++;
    if (depth < 0) return true;
  }
  return false;
}

/** The endpoint with its prefix and without its credentials: for messages, and to append a path to. */
export function baseOf(endpoint: URL): string {
  return `${endpoint.origin}${prefixOf(endpoint)}`;
}

export function hasCredentials({ username, password }: URL): boolean {
  return username !== "" || password !== "";
}

/** The `Authorization` header for the `user:password@` of an endpoint (RFC 7617). */
export function basicAuthorization({ username, password }: URL): string {
  // URLs escape every byte beyond ASCII. Unlike decodeURIComponent, this accepts a lone %.
  const text = `${username}:${password}`.replace(/%([\da-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return `Basic ${base64Of(Uint8Array.from(text, (character) => character.charCodeAt(0)))}`;
}

/** The URL's port, or the scheme's default port, which `URL.port` omits. */
export function portOf({ port, protocol }: URL): number {
  if (port !== "") return Number(port);
  return protocol === "https:" ? 443 : 80;
}

/** The client's TLS options and token. */
interface Access {
  readonly tls?: unknown;
  readonly token?: unknown;
}

const loopback = /^(?:[^/]*@)?(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d*)?(?:\/|$)/i;

function parseEndpoint(given: string, protocols: readonly string[], { tls, token }: Access): URL {
  // Also accepts a URL object.
  const text = String(given);
  // A missing scheme must not expose a token or a password on the network.
  const hasSecret = token !== undefined || /^[^/]*@/.test(text);
  const isSecure = tls !== undefined || (hasSecret && !loopback.test(text));
  const full = text.includes("://") ? text : `${isSecure ? "https" : "http"}://${text}`;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  // With a scheme, a password is recognized and hidden.
  const name = formatValue(text.includes("@") ? full : text);
  if (url === undefined || !protocols.includes(url.protocol))
    throw new OptionError(`${name} is not an endpoint as http://127.0.0.1:8091`);
  if (url.search !== "" || url.hash !== "")
    throw new OptionError(`the endpoint ${name} has a query or a fragment; only a path may follow the port`);
  // The route of keys is no prefix: below it, a node would take the path of every request for a key.
  url.pathname = url.pathname.replace(/\/key\/*$/, "/");
  if (url.pathname.startsWith("/key/"))
    throw new OptionError(`the endpoint ${name} is the URL of a key; remove /key and what follows it`);
  if (token !== undefined && hasCredentials(url))
    throw new OptionError(
      `the endpoint ${baseOf(url)} has user:password@, and a token is given too; the Authorization header takes only one`,
    );
  return url;
}
