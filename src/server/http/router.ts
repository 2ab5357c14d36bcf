/**
 * @module
 * Routes each request to its handler.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { ambientFields } from "../../base/http/cors.ts";
import { directoryHeaderOf, tokenAdvice } from "../../base/http/private-node.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import { Guard } from "../listener/guard.ts";
import type { Service } from "../service/service.ts";
import { ConsoleFiles } from "./console/console-files.ts";
import { Context, type ExchangeCall, type Target } from "./context.ts";
import { AuditLog, abandoned } from "./exchange/audit.ts";
import type { Exchange } from "./exchange/exchange.ts";
import type { HttpRequest } from "./exchange/message.ts";
import type { HttpOptions } from "./exchange/options.ts";
import { type Scheme, Schemes } from "./guard/schemes.ts";
import { findRoute, type GuardedEndpoint, type OpenEndpoint } from "./routes.ts";

export class Router {
  readonly #service: Service;
  readonly #context: Context;
  readonly #guard: Guard;
  readonly #audit: AuditLog;
  readonly #schemes = new Schemes();
  readonly #clusterId: CurrentClusterId;
  readonly #console: ConsoleFiles | undefined;

  constructor(service: Service, options: HttpOptions) {
    this.#service = service;
    this.#context = new Context(service, options, this);
    this.#guard = new Guard(options);
    this.#audit = new AuditLog(service.log, service.clock);
    this.#clusterId = () => service.clusterId;
    const { consoleDirectory, playgroundUrl } = options;
    this.#console = consoleDirectory === undefined ? undefined : new ConsoleFiles(consoleDirectory, playgroundUrl);
  }

  stop(): void {
    this.#audit.flush();
  }

  /** Updates the TLS credentials of the HTTP port. */
  setCredentials(credentials: Credentials): void {
    this.#guard.setCredentials(credentials);
  }

  /** Responds to the request, at once or later. Never throws. */
  onRequest(exchange: Exchange): void {
    exchange.closing ||= this.#service.stopping;
    exchange.audit = this.#audit.logIfDenied;
    try {
      exchange.origin = this.#guard.admit(exchange.request);
      this.#dispatch(exchange);
    } catch (error) {
      this.#service.fail(exchange, error);
    }
  }

  /** Cancels the request: its client has disconnected, or has received another response. */
  abandon(exchange: Exchange): void {
    exchange.audit?.(exchange, abandoned);
    exchange.responded = true;
    exchange.releaseBody?.();
    this.#service.cancel(exchange);
  }

  redirect(exchange: Exchange, httpAddr: string): void {
    const { socket, url = "/" } = exchange.request;
    const sendRedirect = (scheme: Scheme): void =>
      exchange.send(307, ["Location", `${scheme}://${httpAddr}${url}`], "");
    // A cluster that migrates to TLS has members with either scheme.
    if (this.#context.options.tls.mode === "off") return sendRedirect("http");
    this.#schemes.for(httpAddr, socket).then(sendRedirect, (error: unknown) => this.#service.fail(exchange, error));
  }

  #dispatch(exchange: Exchange): void {
    const { request } = exchange;
    const url = request.url ?? "";
    const method = request.method ?? "";
    if (request.httpVersionMajor !== 1) throw new BalsaError("BAD_REQUEST", "only HTTP/1.0 and HTTP/1.1 are supported");
    if (url.charCodeAt(0) !== 0x2f) throw new BalsaError("BAD_REQUEST", "the request target is not a path");
    if (isPreflight(request)) return respondToPreflight(exchange);
    const { tokens, privateDirectory } = this.#context.options;
    // Where tokens are required, only authenticated callers learn the cluster id.
    if (tokens !== "required") identifyCluster(exchange, this.#clusterId);
    const queryAt = url.indexOf("?");
    const path = queryAt < 0 ? url : url.slice(0, queryAt);
    if (path.includes("#")) throw new BalsaError("BAD_REQUEST", "a # in a path is written %23");
    const query = queryAt < 0 ? "" : url.slice(queryAt + 1);
    const found = findRoute(path);
    if (found === undefined && this.#console?.serve(exchange, path) === true) return;
    if (found === undefined)
      throw new BalsaError(
        "ROUTE_NOT_FOUND",
        `there is nothing at this path; ${adviceOn(path, this.#console !== undefined)}`,
      );
    const { endpoints } = found.route;
    const endpoint = endpoints.get(method);
    if (endpoint === undefined) {
      const allowed = [...endpoints.keys()].join(", ");
      return exchange.reject("METHOD_NOT_ALLOWED", `this path takes ${allowed}`, ["Allow", allowed]);
    }
    if (endpoint.scope === "none") return this.#onOpen(exchange, endpoint.handler, query);
    if (endpoint.withoutCredentials !== undefined && this.#service.auth.lacksCredentials(exchange))
      return this.#onOpen(exchange, endpoint.withoutCredentials, query);
    if (privateDirectory !== undefined && this.#service.auth.lacksCredentials(exchange))
      return exchange.reject("UNAUTHENTICATED", tokenAdvice(privateDirectory), directoryHeaderOf(privateDirectory));
    const target = { path, query, id: found.id };
    const call = this.#service.auth.authenticate(exchange);
    if (call !== undefined) return this.#onCall(call, endpoint, target);
    this.#service.auth.authenticateLater(exchange, (lateCall) => this.#onCall(lateCall, endpoint, target));
  }

  #onOpen(exchange: Exchange, handler: OpenEndpoint["handler"], query: string): void {
    this.#context.receiveNothing(exchange, () => handler(this.#context, exchange, query));
  }

  #onCall(call: ExchangeCall, { scope, handler, takesBody }: GuardedEndpoint, target: Target): void {
    const exchange = call.request;
    // 403 comes before any error in the query or the body.
    call.precheck(scope);
    if (this.#context.options.tokens === "required") identifyCluster(exchange, this.#clusterId);
    if (scope === "admin" && isAudited(exchange.request.method, target.path)) this.#audit.track(exchange);
    if (takesBody) handler(this.#context, call, target);
    else this.#context.receiveNothing(exchange, () => handler(this.#context, call, target), adviceOnBody(target.path));
  }
}

function adviceOn(unknownPath: string, hasConsole: boolean): string {
  if (unknownPath === "/")
    return `${hasConsole ? "the web console is at /ui, " : ""}the node's status is at /status, and keys are at /key/<key>`;
  if (/^\/healthz?\/?$/.test(unknownPath))
    return "/readyz reports whether this node can serve requests, and /livez whether it runs";
  if (unknownPath.startsWith("/watch/")) return "a watch is at /watch?prefix=<prefix> or /watch?key=<key>";
  if (unknownPath.startsWith("/queue"))
    return "the items of a queue are at /queue/<name>/items, with no / at the end, and %2F for a / in the name";
  return "keys are at /key/<key>, the items of a queue at /queue/<name>/items, members at /cluster/members";
}

function adviceOnBody(path: string): string | undefined {
  return path.startsWith("/increment/") ? "the amount is in the query, as in ?by=5" : undefined;
}

/** True for every change, and for the one read that exports all data. */
function isAudited(method: string | undefined, path: string): boolean {
  return method === "GET" ? path === "/snapshot" : method !== "HEAD";
}

/**
 * The id of this node's cluster. Null while the node is bootstrapping one: it may only have lost its directory, and
 * clients must not mistake that for a replaced cluster.
 */
type CurrentClusterId = () => string | null;

/**
 * `Balsa-Cluster-Id`: a response names its cluster, and a request may name the cluster that it is meant for.
 * Adds the id to the response. Throws COMPACTED if the request names another cluster: its revisions and lease ids mean
 * something else here. Throws NO_LEADER if that is not decided yet.
 */
function identifyCluster(exchange: Exchange, current: CurrentClusterId): void {
  exchange.clusterId = current;
  const expected = exchange.request.headers["balsa-cluster-id"];
  if (expected === undefined) return;
  const clusterId = current();
  if (clusterId === null) throw new BalsaError("NO_LEADER", "this node does not know yet which cluster it belongs to");
  if (expected === clusterId) return;
  throw new BalsaError(
    "COMPACTED",
    `the request names another cluster in Balsa-Cluster-Id; this is cluster ${clusterId}: read the state again`,
  );
}

// Responds to the CORS preflight requests of browsers.

const allowedFields = `Authorization, Content-Type, Accept, If-Match, If-None-Match, Balsa-Timeout, Balsa-Min-Revision, Idempotency-Key, Balsa-Session, Balsa-Cluster-Id, Last-Event-ID, Range, If-Range, ${ambientFields}`;

/** Whether this is a browser's CORS preflight request (Fetch standard). */
function isPreflight(request: HttpRequest): boolean {
  return request.method === "OPTIONS" && request.headers["access-control-request-method"] !== undefined;
}

/** The guard has already accepted the origin. Without an origin there is nothing to allow. */
function respondToPreflight(exchange: Exchange): void {
  if (exchange.origin === "") {
    exchange.reject("FORBIDDEN", "an OPTIONS request needs an Origin header that --cors-origin allows");
    return;
  }
  const headers = ["Access-Control-Allow-Methods", "GET, HEAD, PUT, POST, PATCH, DELETE"];
  headers.push("Access-Control-Allow-Headers", allowedFields, "Access-Control-Max-Age", "600");
  exchange.send(204, headers, "");
}
