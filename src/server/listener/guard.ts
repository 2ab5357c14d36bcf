/**
 * @module
 * Keeps browsers out by validating a request's `Host` and `Origin`.
 *
 * A page of any site can make its visitor's browser send requests to addresses that only the visitor reaches. If the
 * site points its own name at such an address (DNS rebinding), `Host` shows it. `Origin` or `Sec-Fetch-Site` reveals a
 * cross-site request.
 */

import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { isLoopback } from "../../base/address/address.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type Credentials, dnsNamesOf } from "../../base/tls/credentials.ts";
import type { PortTls } from "../../base/tls/mode.ts";

/** Captures the name without a trailing dot, and the port with its colon. */
const hostPattern = /^(\[[0-9a-f:.]+\]|[^:/?#@[\]\s]+?)\.?(:\d{1,5})?$/;
/** Load balancers and orchestrators put any name into the Host of their probes. */
const probePath = /^\/(?:livez|readyz)(?:\?|$)/;

export interface GuardOptions {
  /** Host names, with or without a port, that this node accepts besides the loopback names. */
  readonly allowedHosts: readonly string[];
  /** The HTTP port's TLS settings. Over TLS, the names in the certificate are accepted too. */
  readonly tls: PortTls;
  /** Origins that may call from a browser, exactly as browsers send them. */
  readonly corsOrigins: readonly string[];
}

/** The parts of a request that the guard checks. */
export interface GuardedRequest extends Pick<IncomingMessage, "method" | "url" | "headers" | "httpVersionMinor"> {
  readonly rawHeaders: readonly string[];
  readonly socket: Pick<IncomingMessage["socket"], "localAddress"> & { readonly encrypted?: boolean };
}

export class Guard {
  readonly #allowedHosts: ReadonlySet<string>;
  readonly #corsOrigins: ReadonlySet<string>;
  #certificateHosts: ReadonlySet<string> = new Set();
  /** Holders of a secret reach a node by any name, since they verify its CA instead. */
  #acceptsAnyName = false;
  /** The last Host that was accepted by name, which holds on any address. Nearly every request repeats it. */
  #lastAcceptedHost = "";

  constructor(options: GuardOptions) {
    this.#allowedHosts = new Set(options.allowedHosts.map(normalizeHost));
    this.#corsOrigins = new Set(options.corsOrigins);
    if (options.tls.mode !== "off") this.setCredentials(options.tls.credentials);
  }

  setCredentials(credentials: Credentials): void {
    this.#certificateHosts = new Set(dnsNamesOf(credentials));
    this.#acceptsAnyName = credentials.isFromSecret === true;
  }

  /**
   * Throws BAD_REQUEST, WRONG_HOST or FORBIDDEN. Returns the origin for the response's CORS headers; empty for none.
   */
  admit(request: GuardedRequest): string {
    this.#checkHost(request);
    const headers = request.headers;
    if (headers.origin === undefined && headers["sec-fetch-site"] === undefined) return "";
    return this.#checkOrigin(request.method ?? "", headers);
  }

  #checkHost(request: GuardedRequest): void {
    const host = request.headers.host;
    if (countHosts(request.rawHeaders) > 1) throw new BalsaError("BAD_REQUEST", "the request has two Host fields");
    if (host === this.#lastAcceptedHost && host !== "") return;
    if (host === undefined || host === "") {
      if (request.httpVersionMinor === 0) return;
      throw new BalsaError("BAD_REQUEST", "the request has no Host field");
    }
    const [, name, port = ""] = hostPattern.exec(host.toLowerCase()) ?? [];
    if (name === undefined) throw new BalsaError("BAD_REQUEST", "the Host field is not a name with a port");
    const address = name.replace(/^\[(.*)\]$/, "$1");
    if (isLoopback(address) || this.#allowedHosts.has(name) || this.#allowedHosts.has(name + port)) {
      this.#lastAcceptedHost = host;
      return;
    }
    // With a rebound name, a browser fails certificate verification before it sends a request.
    if (request.socket.encrypted === true && (this.#acceptsAnyName || this.#certificateHosts.has(name))) return;
    // An IP address cannot be rebound. On loopback, no client needs any other address.
    const isOutside = !isLoopback(request.socket.localAddress ?? "127.0.0.1");
    if (isOutside && (isIP(address) !== 0 || probePath.test(request.url ?? ""))) return;
    throw new BalsaError(
      "WRONG_HOST",
      `this node does not accept the host name ${name.slice(0, 100)}; --allowed-host can name it`,
    );
  }

  #checkOrigin(method: string, headers: IncomingHttpHeaders): string {
    const origin = headers.origin;
    if (origin === undefined) {
      const followsLink = method === "GET" && headers["sec-fetch-mode"] === "navigate";
      if (headers["sec-fetch-site"] !== "cross-site" || followsLink) return "";
      throw new BalsaError("FORBIDDEN", "the request comes from another site");
    }
    if (this.#corsOrigins.has(origin)) return origin;
    if (origin === `http://${headers.host}` || origin === `https://${headers.host}`) return "";
    throw new BalsaError("FORBIDDEN", "the request comes from another site; --cors-origin can name it");
  }
}

function countHosts(rawHeaders: readonly string[]): number {
  let hosts = 0;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? "";
    if (name.length === 4 && (name === "Host" || name.toLowerCase() === "host")) hosts++;
  }
  return hosts;
}

/** Normalises a host for comparison: lower case, without a trailing dot. */
function normalizeHost(host: string): string {
  const lower = host.toLowerCase();
  const [, name, port = ""] = hostPattern.exec(lower) ?? [];
  return name === undefined ? lower : name + port;
}
