/**
 * @module
 * From a request to those who answer it.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import type { NamedCounts } from "../cache/groups.ts";
import type { Backend } from "../service/backend.ts";
import { AuditLog, abandoned } from "./exchange/audit.ts";
import type { Exchange } from "./exchange/exchange.ts";
import type { HttpOptions } from "./exchange/options.ts";
import { PendingRequests } from "./exchange/pending-requests.ts";
import { type CurrentClusterId, identifyCluster } from "./guard/cluster-id.ts";
import { Guard } from "./guard/guard.ts";
import { answerPreflight, isPreflight } from "./guard/preflight.ts";
import { createSubjects, type Subjects } from "./handlers.ts";
import { type Endpoint, findRoute, type Target } from "./routes.ts";
import type { WatchCounts } from "./watch/watches.ts";

const nothingHere = "there is nothing at this path; keys are at /key/<key>, members at /cluster/members";

export class Router {
  readonly #requests: PendingRequests;
  readonly #guard: Guard;
  readonly #audit: AuditLog;
  readonly #subjects: Subjects;
  readonly #clusterId: CurrentClusterId;

  constructor(backend: Backend, options: HttpOptions) {
    this.#requests = new PendingRequests(backend, options);
    this.#guard = new Guard(options);
    this.#audit = new AuditLog(backend);
    this.#subjects = createSubjects(this.#requests);
    this.#clusterId = () => (backend.isFounding() ? null : options.clusterId);
  }

  get watches(): WatchCounts {
    return this.#subjects.watches.counts;
  }

  get caches(): readonly NamedCounts[] {
    return this.#subjects.caches.counts;
  }

  /** From now on requests about data and members are refused, connections end with their answers, and watches end. */
  stop(): void {
    this.#requests.stop();
    this.#subjects.watches.stop();
    this.#subjects.caches.stop();
    this.#audit.flush();
  }

  /** Whether anybody wants to hear of every change. */
  get isWatched(): boolean {
    return this.#subjects.watches.isWatched;
  }

  /** The state may have moved on: whoever watches it is to see. Costs nothing when it has not. */
  wake(): void {
    this.#requests.access.closeRevokedStreams();
    this.#subjects.watches.wake();
  }

  /** Of this port. */
  setCredentials(credentials: Credentials): void {
    this.#guard.setCredentials(credentials);
  }

  /** Answers the request, at once or later; never throws. */
  onRequest(exchange: Exchange): void {
    exchange.closing ||= this.#requests.stopping;
    exchange.audit = this.#audit.logIfDenied;
    try {
      exchange.origin = this.#guard.admit(exchange.request);
      this.#dispatch(exchange);
    } catch (error) {
      this.#requests.fail(exchange, error);
    }
  }

  /** The client is gone, or has been answered otherwise. */
  abandon(exchange: Exchange): void {
    exchange.audit?.(exchange, abandoned);
    this.#requests.abandon(exchange);
  }

  #dispatch(exchange: Exchange): void {
    const { request } = exchange;
    const url = request.url ?? "";
    const method = request.method ?? "";
    if (request.httpVersionMajor !== 1)
      throw new BalsaError("BAD_REQUEST", "only HTTP/1.0 and HTTP/1.1 are spoken here");
    if (url.charCodeAt(0) !== 0x2f) throw new BalsaError("BAD_REQUEST", "the request target is not a path");
    if (isPreflight(request)) return answerPreflight(exchange);
    const { tokens } = this.#requests.options;
    // Where tokens are required, only authenticated callers learn the cluster id.
    if (tokens !== "required") identifyCluster(exchange, this.#clusterId);
    const mark = url.indexOf("?");
    const path = mark < 0 ? url : url.slice(0, mark);
    if (path.includes("#")) throw new BalsaError("BAD_REQUEST", "a # in a path is written %23");
    const query = mark < 0 ? "" : url.slice(mark + 1);
    const found = findRoute(path);
    if (found === undefined) throw new BalsaError("ROUTE_NOT_FOUND", nothingHere);
    const { endpoints } = found.route;
    const endpoint = endpoints.get(method);
    if (endpoint === undefined) {
      const allowed = [...endpoints.keys()].join(", ");
      return exchange.refuse("METHOD_NOT_ALLOWED", `this path takes ${allowed}`, ["Allow", allowed]);
    }
    const { access } = this.#requests;
    const target = { path, query, id: found.id };
    if (access.admit(exchange, endpoint.right)) return this.#onAdmitted(exchange, endpoint, target);
    access.admitLater(exchange, endpoint.right, () => this.#onAdmitted(exchange, endpoint, target));
  }

  #onAdmitted(exchange: Exchange, endpoint: Endpoint, target: Target): void {
    const { tokens } = this.#requests.options;
    if (tokens === "required" && endpoint.right !== "none") identifyCluster(exchange, this.#clusterId);
    if (endpoint.right === "admin" && isAudited(exchange.request.method, target.path)) this.#audit.follow(exchange);
    endpoint.answer(this.#subjects, exchange, target);
  }
}

/** Every change, and the one read that takes all data out of the cluster. */
function isAudited(method: string | undefined, path: string): boolean {
  return method === "GET" ? path === "/snapshot" : method !== "HEAD";
}
