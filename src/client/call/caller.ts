/**
 * @module
 * Sends calls to the cluster, with failover and safe retries within one deadline.
 */

import { type Clock, systemClock } from "../../base/async/clock.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { formatValue, OptionError } from "../support/call-error.ts";
import {
  baseOf,
  basicAuthorization,
  type Endpoints,
  hasCredentials,
  leavesPrefix,
  Rotation,
} from "../transport/endpoints.ts";
import {
  type AnyResponse,
  type BufferedResponse,
  type Exchange,
  exchange,
  openExchange,
} from "../transport/exchange.ts";
import { isTemporaryProxyPage, ProxyError } from "../transport/proxy-error.ts";
import type { Transport } from "../transport/transport.ts";
import {
  type Call,
  type CallHooks,
  expectationHeaders,
  isTransient,
  mayRetry,
  nextRetryPolicy,
  read,
  requestIdHeaders,
} from "./call.ts";
import { type AttemptResult, Failures, finalResponse, foreignError, replacedError, unsentDetail } from "./failures.ts";
import { ClusterTracker, clusterIdHeader } from "./known-cluster.ts";
import { PlainSlashes, type Probe } from "./plain-slashes.ts";
import { type RetryPolicy, withGeneratedKey } from "./request-ids.ts";
import { errorOf, isRejectedToken } from "./response.ts";

export interface CallerOptions {
  readonly transport: Transport;
  readonly hooks: CallHooks;
  readonly endpoints: Endpoints;
  readonly timeoutMs: number;
  /** The maximum number of passes over all endpoints for one call. */
  readonly roundsMax: number;
  /** The bearer token. It is sent only to the endpoints. */
  readonly token: string | undefined;
  /** Called when an endpoint fails in a way that another one may not. */
  readonly onEndpointFailure?: () => void;
}

/** How much longer the client waits than the timeout that it sends to the node. */
const graceMs = 500;
export const timeoutMsMax = 60_000;
/** The minimum timeout of one attempt, if the call has that much time left. */
const attemptMsMin = 1_000;
const redirectsMax = 3;
/** The limit of calls in flight, and so of their connections. More would not raise the write throughput. */
const callsMax = 128;
/** A call that waits by design counts towards `callsMax` only this long: what it waits for may be queued behind it. */
const waitingCountsMs = 250;
const pauseMsMin = 50;
const pauseMsMax = 1_000;

interface AuthorizedCall extends Call {
  /** Headers that replace the client's own credentials. */
  readonly credentials?: Readonly<Record<string, string>>;
  /** Receives the credentials, as the endpoints do. */
  readonly trustedEndpoint?: URL;
  /** The cluster that the endpoint was a member of. Its address may since have passed to another. */
  readonly memberOf?: string | undefined;
}

/** The path of the next attempt, which goes to the same endpoint. */
interface Fallback {
  readonly endpoint: URL;
  readonly path: string;
}

type Send<A> = (transport: Transport, request: Exchange) => Promise<A>;

export class Caller {
  readonly clusters: ClusterTracker = new ClusterTracker();
  readonly clock: Clock;
  readonly #endpoints: Endpoints;
  readonly #timeoutMs: number;
  #roundsMax: number;
  readonly #transport: Transport;
  readonly #hooks: CallHooks;
  readonly #credentials: Readonly<Record<string, string>>;
  /** The endpoints that serve requests only without their `user:password@`. */
  readonly #passwordless = new Set<string>();
  /** The last call that has tried the endpoints, and reached none. */
  #outage: { readonly message: string; readonly atMs: number } | undefined;
  readonly #slashes: PlainSlashes;
  readonly #onEndpointFailure: (() => void) | undefined;
  readonly #closing = new AbortController();
  readonly #semaphore = new Semaphore(callsMax);
  /** For calls that wait by design, so that no other call queues behind them. */
  readonly #waitingSemaphore = new Semaphore(callsMax);

  constructor({ transport, hooks, endpoints, timeoutMs, roundsMax, token, onEndpointFailure }: CallerOptions) {
    this.#onEndpointFailure = onEndpointFailure;
    this.#transport = transport;
    this.#hooks = hooks;
    this.clock = transport.clock ?? systemClock;
    this.#slashes = new PlainSlashes(this.clock);
    this.#endpoints = endpoints;
    this.#timeoutMs = checkedTimeout(timeoutMs);
    this.#roundsMax = roundsMax;
    this.#credentials = token === undefined ? {} : { authorization: `Bearer ${token}` };
  }

  /**
   * Returns the first final response, which may be an error response. Throws a BalsaError if no node sends one in time,
   * or the reason of the call's signal.
   */
  call(call: Call): Promise<BufferedResponse> {
    return this.#intercepted(this.#call(call));
  }

  #intercepted<A extends AnyResponse>(result: Promise<A>): Promise<A> {
    return this.#hooks.intercept?.(result) ?? result;
  }

  async #call(call: Call): Promise<BufferedResponse> {
    const deadline = this.#deadlineOf(call);
    if (call.urgent === true) return await this.#run(call, deadline, exchange);
    const waits = call.waits === true || (call.minRevision ?? 0) > 0;
    const semaphore = waits ? this.#waitingSemaphore : this.#semaphore;
    const { clock } = this;
    if (!semaphore.tryAcquire() && !(await semaphore.acquireWithin(deadline - clock.monotonic(), call.signal, clock))) {
      const detail = `${unsentDetail}: ${callsMax} other calls of this client were in flight`;
      throw new BalsaError("TIMEOUT", detail, "not-applied");
    }
    let hasPermit = true;
    const release = (): void => {
      if (hasPermit) semaphore.release();
      hasPermit = false;
    };
    const timer = waits ? clock.setTimer(waitingCountsMs, release).unref() : undefined;
    try {
      return await this.#run(call, deadline, exchange);
    } finally {
      timer?.cancel();
      release();
    }
  }

  /** Like `call`, but leaves the body of a 200 open for streaming. The signal also cancels the stream. */
  async open(call: Call): Promise<AnyResponse> {
    return await this.#intercepted(this.#run(call, this.#deadlineOf(call), openExchange));
  }

  /** Sends the call to this endpoint only. */
  async callAt(endpoint: URL, call: Call): Promise<BufferedResponse> {
    const timeoutMs = checkedTimeout(call.timeoutMs ?? this.#timeoutMs);
    const current = this.#hooks.tokenSource === undefined ? call : await this.#withCurrentToken(call);
    const timeouts = { attemptMs: timeoutMs, remainingMs: timeoutMs };
    return await this.#intercepted(this.#attempt(endpoint, current, timeouts, exchange));
  }

  /** Like `callAt`, and sends the credentials although the node may not be one of the endpoints yet. */
  async callAtSeed(endpoint: URL, call: Call): Promise<BufferedResponse> {
    const trusted: AuthorizedCall = { ...call, trustedEndpoint: endpoint };
    return await this.callAt(endpoint, trusted);
  }

  get endpoints(): readonly URL[] {
    return this.#endpoints.urls;
  }

  /** Fires when the client is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  get closed(): boolean {
    return this.#closing.signal.aborted;
  }

  close(): void {
    this.#closing.abort(new Error("this client is closed"));
    this.#transport.close();
    this.#semaphore.admitAll();
    this.#waitingSemaphore.admitAll();
  }

  /** Throws a RangeError for an invalid timeout. */
  timeoutMsOf({ timeoutMs = this.#timeoutMs }: Pick<Call, "timeoutMs">): number {
    return checkedTimeout(timeoutMs);
  }

  #deadlineOf(call: Call): number {
    return this.clock.monotonic() + this.timeoutMsOf(call);
  }

  async #run<A extends AnyResponse>(original: Call, deadline: number, send: Send<A>): Promise<A> {
    if (original.waitFor !== undefined) await this.#awaitPrerequisite(original.waitFor, original);
    original.onSend?.();
    const call = this.#hooks.tokenSource === undefined ? original : await this.#withCurrentToken(original);
    const { requestIds } = call;
    if (requestIds === undefined) return await this.#sendWithRetries(call, deadline, send);
    const retryPolicy = requestIds.assign();
    try {
      return await this.#sendWithRetries({ ...call, retryPolicy }, deadline, send);
    } finally {
      requestIds.settle(retryPolicy);
    }
  }

  /** All attempts of a call send the same token: the cluster recognizes a repeated write only from the token that sent it. */
  async #withCurrentToken(call: Call): Promise<AuthorizedCall> {
    return { ...call, credentials: { authorization: `Bearer ${await this.#hooks.tokenSource?.read()}` } };
  }

  async #sendWithRetries<A extends AnyResponse>(call: Call, deadline: number, send: Send<A>): Promise<A> {
    const rotation = new Rotation(this.#endpoints);
    const failures = new Failures();
    let { retryPolicy, cluster } = call;
    let fallback: Fallback | undefined;
    let pauseMs = 0;
    while (rotation.rounds < this.#roundsMax) {
      const remainingMs = Math.ceil(deadline - this.clock.monotonic() - pauseMs);
      if (remainingMs <= 0 || this.closed) break;
      if (pauseMs > 0) {
        call.onPause?.(failures.finalError(false));
        await sleep(pauseMs, call.signal, { background: call.background, clock: this.clock });
        call.signal?.throwIfAborted();
      }
      const canFailOver = this.#endpoints.urls.length > 1 && retryPolicy.kind !== "once";
      const attemptMs = canFailOver
        ? Math.max(Math.ceil(remainingMs / 2), Math.min(remainingMs, attemptMsMin))
        : remainingMs;
      if (cluster?.replaced.aborted === true) throw replacedError(call, cluster, failures.uncertainError);
      const sentTo = this.clusters.current;
      const endpoint = rotation.current();
      if (this.#slashes.needsRecheck(endpoint, call.path)) {
        await this.#slashes.recheck(endpoint, this.#probeAt(endpoint, call, deadline));
        call.signal?.throwIfAborted();
        pauseMs = 0;
        continue;
      }
      const path = fallback?.endpoint === endpoint ? fallback.path : this.#slashes.pathFor(endpoint, call.path);
      const sent = { ...call, path, retryPolicy, cluster, memberOf: this.#endpoints.clusterId };
      let result = await this.#try(endpoint, sent, { attemptMs, remainingMs }, send);
      if (result.error !== undefined)
        ({ result, fallback } = await this.#findFallback(endpoint, sent, result, deadline));
      const { response, error } = result;
      if (response !== undefined && cluster?.isForeign(response) === true) {
        if ("close" in response) response.close();
        const mayBeApplied = retryPolicy.kind !== "read" && error?.outcome !== "not-applied";
        throw replacedError(call, cluster, failures.uncertainError, mayBeApplied);
      }
      if (call.isMonotonic === true && error !== undefined && sentTo.replaced.aborted) {
        // The read required a revision of the previous cluster. It starts over without that requirement.
        pauseMs = 0;
        continue;
      }
      const isSessionUnknown = hasSessionEnded(retryPolicy, error);
      // The outcome of the earlier attempt can no longer be determined.
      if (isSessionUnknown && failures.uncertainError !== undefined && error?.code === "SESSION_EXPIRED")
        throw failures.uncertainError;
      if (isSessionUnknown && failures.uncertainError === undefined) {
        // The node cannot tell whether this is a retry. It is not, so it was not applied: resend it immediately.
        retryPolicy = withGeneratedKey();
        pauseMs = 0;
        continue;
      }
      if (error === undefined || (fallback === undefined && !mayRetry(retryPolicy, error)))
        return finalResponse(result, retryPolicy, failures.uncertainError);
      failures.add(error, { responded: response !== undefined, isWrite: retryPolicy.kind !== "read" });
      if (failures.uncertainError !== undefined) call.onDoubt?.();
      // Only the cluster that may have applied the write can recognize a repeat. A restored one would apply it again.
      if (failures.uncertainError !== undefined && retryPolicy.kind !== "idempotent")
        cluster ??= response === undefined ? sentTo : this.clusters.of(response);
      retryPolicy = nextRetryPolicy(retryPolicy, error, failures.uncertainError !== undefined);
      const retryAfter = error instanceof ProxyError ? error.retryAfter : response?.headers.get("retry-after");
      pauseMs = fallback === undefined && rotation.advance() ? pauseAfter(rotation.rounds, retryAfter, this.clock) : 0;
    }
    throw this.#finalError(failures, deadline - this.timeoutMsOf(call));
  }

  /** In an outage, a queued call may have no time left for an attempt. It fails like the calls that were ahead of it. */
  #finalError(failures: Failures, startMs: number): BalsaError {
    const error = failures.finalError(this.closed);
    if (error.code === "UNREACHABLE") this.#outage = { message: error.message, atMs: this.clock.monotonic() };
    const outage = this.#outage;
    const wasBehind = error.message === unsentDetail && outage !== undefined && outage.atMs > startMs;
    return wasBehind ? new BalsaError("UNREACHABLE", outage.message) : error;
  }

  /** Whether plain slashes may help a failed attempt. If the probes meet an outage, that becomes the attempt's error. */
  async #findFallback<A extends AnyResponse>(
    endpoint: URL,
    call: Call,
    result: AttemptResult<A>,
    deadline: number,
  ): Promise<{ readonly result: AttemptResult<A>; readonly fallback?: Fallback }> {
    const { signal, retryPolicy } = call;
    try {
      const path = await this.#slashes.fallBack(endpoint, call.path, result, this.#probeAt(endpoint, call, deadline));
      return path === undefined || retryPolicy.kind === "once" ? { result } : { result, fallback: { endpoint, path } };
    } catch (cause) {
      signal?.throwIfAborted();
      if (!(cause instanceof BalsaError && isTransient(cause)) || result.kind === "failed") return { result };
      const error = new BalsaError(cause.code, cause.message, result.error?.outcome);
      return { result: { kind: "failed", response: undefined, error } };
    }
  }

  #probeAt(endpoint: URL, { signal, background }: Call, deadline: number): Probe {
    return (path) => {
      const timeoutMs = Math.max(1, Math.floor((deadline - this.clock.monotonic()) / 2));
      // `waits` keeps the request out of a batch, where the proxy would not see its path.
      const options = { retryPolicy: read, waits: true, signal, background, timeoutMs };
      return this.callAt(endpoint, { ...options, method: "GET", path: `${path}?level=stale` });
    };
  }

  async #awaitPrerequisite(follows: Promise<unknown>, call: Call): Promise<void> {
    const { signal, background, timeoutMs = this.#timeoutMs } = call;
    await sleep(timeoutMs / 2, signal, { until: follows, background, clock: this.clock });
    signal?.throwIfAborted();
  }

  async #try<A extends AnyResponse>(
    endpoint: URL,
    call: AuthorizedCall,
    timeouts: Timeouts,
    send: Send<A>,
  ): Promise<AttemptResult<A>> {
    try {
      const sentTo = this.clusters.current;
      const response = await this.#attempt(endpoint, call, timeouts, send);
      const error = response.status >= 400 && "body" in response ? errorOf(response) : undefined;
      const { clusterId } = this.#endpoints;
      // The client may have moved to a successor meanwhile, which rejects a request that names its predecessor.
      const expectedId = response.status === 410 ? (call.memberOf ?? clusterId) : clusterId;
      if (expectedId !== undefined && (response.headers.get(clusterIdHeader) ?? expectedId) !== expectedId) {
        if ("close" in response) response.close();
        throw foreignError(endpoint, error);
      }
      this.clusters.observe(response, sentTo);
      if (error === undefined || !mayRetry(call.retryPolicy, error)) {
        this.#endpoints.prefer(endpoint);
        if (this.#hooks.liftsRoundsMax === true) this.#roundsMax = Number.POSITIVE_INFINITY;
      } else this.#onEndpointFailure?.();
      return { kind: "responded", response, error };
    } catch (cause) {
      if (!(cause instanceof BalsaError)) throw cause;
      if (cause instanceof ProxyError) await call.onProxyError?.(cause, endpoint);
      if (isTransient(cause)) {
        this.#endpoints.avoid(endpoint);
        this.#onEndpointFailure?.();
      }
      return { kind: "failed", response: undefined, error: cause };
    }
  }

  /** Follows redirects among the endpoints. */
  async #attempt<A extends AnyResponse>(at: URL, call: Call, timeouts: Timeouts, send: Send<A>): Promise<A> {
    let endpoint = at;
    let { path } = call;
    for (let redirects = 0; ; redirects++) {
      const response = await (hasCredentials(endpoint)
        ? this.#sendWithPassword(endpoint, { ...call, path }, timeouts, send)
        : this.#sendRequest(endpoint, { ...call, path }, this.#credentialsFor(endpoint, call), timeouts, send));
      if ("body" in response && isTemporaryProxyPage(response)) throw new ProxyError(response, endpoint);
      const location =
        response.status === 307 || response.status === 308 ? response.headers.get("location") : undefined;
      if (location === undefined) return response;
      const target = this.#endpoints.redirectTarget(location, endpoint);
      if (target === undefined || redirects === redirectsMax) {
        throw new BalsaError(
          "INTERNAL",
          `${baseOf(endpoint)} redirects to ${location}, which is none of the endpoints`,
        );
      }
      ({ endpoint, path } = target);
    }
  }

  #credentialsFor(
    endpoint: URL,
    { credentials = this.#credentials, trustedEndpoint }: AuthorizedCall,
  ): Readonly<Record<string, string>> {
    return endpoint === trustedEndpoint || this.#endpoints.includes(endpoint) ? credentials : {};
  }

  /**
   * Sends the endpoint's `user:password@`. A node that checks tokens rejects a password that was meant for a proxy, even
   * if it serves callers without credentials. The request is then repeated without it.
   */
  async #sendWithPassword<A extends AnyResponse>(
    endpoint: URL,
    call: Call,
    timeouts: Timeouts,
    send: Send<A>,
  ): Promise<A> {
    let rejected: A | undefined;
    if (!this.#passwordless.has(endpoint.href)) {
      const credentials = { authorization: basicAuthorization(endpoint) };
      const response = await this.#sendRequest(endpoint, call, credentials, timeouts, send);
      // A token that is wrong or revoked must fail.
      if (!isRejectedToken(response) || endpoint.password.startsWith("balsa_")) return response;
      rejected = response;
    }
    const response = await this.#sendRequest(endpoint, call, {}, timeouts, send);
    if (response.status === 401) {
      this.#passwordless.delete(endpoint.href);
      return rejected ?? response;
    }
    this.#passwordless.add(endpoint.href);
    return response;
  }

  async #sendRequest<A>(
    endpoint: URL,
    call: AuthorizedCall,
    credentials: Readonly<Record<string, string>>,
    { attemptMs, remainingMs }: Timeouts,
    send: Send<A>,
  ): Promise<A> {
    const { method, path, headers, body, retryPolicy, signal, background } = call;
    signal?.throwIfAborted();
    if (leavesPrefix(endpoint, path))
      throw new BalsaError("BAD_REQUEST", `the .. segments of the key would lead out of ${baseOf(endpoint)}/`);
    const expected = expectationHeaders(call, this.clusters.current, call.memberOf);
    const request: Exchange = {
      method,
      endpoint,
      path,
      headers: {
        ...headers,
        ...credentials,
        ...expected,
        ...requestIdHeaders(retryPolicy),
        "balsa-timeout": `${attemptMs}ms`,
      },
      body,
      timeoutMs: remainingMs + graceMs,
      headTimeoutMs: attemptMs + graceMs,
      signals: [signal, this.#closing.signal],
      background,
      waits: call.waits === true || (call.minRevision ?? 0) > 0,
    };
    try {
      return await send(this.#transport, request);
    } catch (cause) {
      signal?.throwIfAborted();
      throw cause;
    }
  }
}

interface Timeouts {
  /** The timeout of this attempt. */
  readonly attemptMs: number;
  /** The time until the call's deadline. */
  readonly remainingMs: number;
}

/**
 * Whether the node does not know the write's session; if so, closes the session for further writes. Either the cluster
 * has dropped it, or the node knows no sessions at all: it has just started, or the cluster was restored.
 */
function hasSessionEnded(retryPolicy: RetryPolicy, error: BalsaError | undefined): boolean {
  if (retryPolicy.kind !== "numbered") return false;
  if (error?.code !== "SESSION_EXPIRED" && error?.code !== "TOO_STALE") return false;
  retryPolicy.session.end();
  return true;
}

/** Exponential backoff per round, reduced by up to half at random so that clients do not all retry at once. */
function pauseAfter(rounds: number, retryAfter: string | undefined, clock: Clock): number {
  // The header has either seconds or a date.
  const retryAfterMs = retryAfter?.endsWith("GMT") ? Date.parse(retryAfter) - clock.now() : Number(retryAfter) * 1000;
  const backOffMs = Math.min(pauseMsMin * 2 ** (rounds - 1), pauseMsMax);
  const leastMs = Number.isFinite(retryAfterMs) ? Math.min(retryAfterMs, pauseMsMax) : 0;
  return Math.ceil(Math.max(backOffMs * (1 - Math.random() / 2), leastMs));
}

/** Throws an OptionError. */
function checkedTimeout(timeoutMs: number): number {
  if (typeof timeoutMs === "number" && timeoutMs >= 1 && timeoutMs <= timeoutMsMax) return timeoutMs;
  throw new OptionError(`timeoutMs is ${formatValue(timeoutMs)}, and takes milliseconds from 1 to ${timeoutMsMax}`);
}
