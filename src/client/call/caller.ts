/**
 * @module
 * Sends calls to the cluster, with failover and safe retries within one deadline.
 */

import { Semaphore } from "../../base/async/semaphore.ts";
import { sleep, startBackgroundTimer } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { OptionError, shown } from "../support/refusal.ts";
import { baseOf, basicAuthorization, type Endpoints, hasCredentials, leavesPrefix } from "../transport/endpoints.ts";
import {
  type Answer,
  type Exchange,
  ExchangeError,
  exchange,
  type OpenAnswer,
  openExchange,
} from "../transport/exchange.ts";
import type { Transport } from "../transport/transport.ts";
import { after, type Call, expectationFields, isPassing, mayRepeat, nameFields, settles } from "./call.ts";
import { ClusterTracker, type KnownCluster } from "./known-cluster.ts";
import { errorOf, gatewayFailureOf } from "./response.ts";
import { freshKey, type Repetition } from "./write-names.ts";

export interface CallerOptions {
  readonly transport: Transport;
  readonly endpoints: Endpoints;
  readonly timeoutMs: number;
  /** The maximum number of passes over all endpoints for one call. */
  readonly roundsMax: number;
  /** The bearer token. It is sent only to the endpoints. */
  readonly token: string | undefined;
}

/** How much longer the client waits than the timeout that it sends to the node. */
const graceMs = 500;
export const timeoutMsMax = 60_000;
/** The minimum timeout of one attempt, if the call has that much time left. */
const shareMsMin = 1_000;
const redirectsMax = 3;
/** The limit of calls in flight, each on its own connection. More would not raise the write throughput. */
const callsMax = 128;
/** A call that waits by design counts towards `callsMax` only this long: what it waits for may be queued behind it. */
const waitingCountsMs = 250;
const pauseMsMin = 50;
const pauseMsMax = 1_000;

interface AuthorizedCall extends Call {
  /** Headers that replace the client's own credentials. */
  readonly credentials?: Readonly<Record<string, string>>;
}

type Send<A> = (transport: Transport, asked: Exchange) => Promise<A>;

export class Caller {
  readonly clusters: ClusterTracker = new ClusterTracker();
  readonly #endpoints: Endpoints;
  readonly #timeoutMs: number;
  readonly #roundsMax: number;
  readonly #transport: Transport;
  readonly #credentials: Readonly<Record<string, string>>;
  readonly #closing = new AbortController();
  readonly #places = new Semaphore(callsMax);
  /** For calls that wait by design, so that no other call queues behind them. */
  readonly #waitingPlaces = new Semaphore(callsMax);

  constructor({ transport, endpoints, timeoutMs, roundsMax, token }: CallerOptions) {
    this.#transport = transport;
    this.#endpoints = endpoints;
    this.#timeoutMs = checkedTimeout(timeoutMs);
    this.#roundsMax = roundsMax;
    this.#credentials = token === undefined ? {} : { authorization: `Bearer ${token}` };
  }

  /**
   * Returns the first final response, which may be an error response. Throws a BalsaError if no node sends one in time,
   * or the reason of the call's signal.
   */
  async call(call: Call): Promise<Answer> {
    const deadline = this.#deadlineOf(call);
    if (call.urgent === true) return await this.#run(call, deadline, exchange);
    const waits = call.waits === true || (call.minRevision ?? 0) > 0;
    const places = waits ? this.#waitingPlaces : this.#places;
    if (!places.tryAcquire() && !(await places.acquireWithin(deadline - performance.now(), call.signal))) {
      const detail = `timed out before the request was sent: ${callsMax} other calls of this client were in flight`;
      throw new BalsaError("TIMEOUT", detail, "not-applied");
    }
    let hasPlace = true;
    const release = (): void => {
      if (hasPlace) places.release();
      hasPlace = false;
    };
    const timer = waits ? startBackgroundTimer(release, waitingCountsMs) : undefined;
    try {
      return await this.#run(call, deadline, exchange);
    } finally {
      clearTimeout(timer);
      release();
    }
  }

  /** Like `call`, but leaves the body of a 200 open for streaming. The signal also cancels the stream. */
  async open(call: Call): Promise<Answer | OpenAnswer> {
    return await this.#run(call, this.#deadlineOf(call), openExchange);
  }

  /** Sends the call to this endpoint only. */
  async callAt(endpoint: URL, call: Call): Promise<Answer> {
    const timeoutMs = checkedTimeout(call.timeoutMs ?? this.#timeoutMs);
    const current = this.#transport.tokenSource === undefined ? call : await this.#withCurrentToken(call);
    return await this.#attempt(endpoint, current, { shareMs: timeoutMs, leftMs: timeoutMs }, exchange);
  }

  get closed(): boolean {
    return this.#closing.signal.aborted;
  }

  close(): void {
    this.#closing.abort(new Error("this client is closed"));
    this.#transport.close();
    this.#places.admitAll();
    this.#waitingPlaces.admitAll();
  }

  #deadlineOf({ timeoutMs = this.#timeoutMs }: Call): number {
    return performance.now() + checkedTimeout(timeoutMs);
  }

  async #run<A extends Answer | OpenAnswer>(given: Call, deadline: number, send: Send<A>): Promise<A> {
    if (given.follows !== undefined) await this.#follow(given.follows, given);
    const call = this.#transport.tokenSource === undefined ? given : await this.#withCurrentToken(given);
    const { names } = call;
    if (names === undefined) return await this.#repeat(call, deadline, send);
    const repetition = names.take();
    try {
      return await this.#repeat({ ...call, repetition }, deadline, send);
    } finally {
      names.settle(repetition);
    }
  }

  /** All attempts of a call send the same token: the cluster recognizes a repeated write only from the token that sent it. */
  async #withCurrentToken(call: Call): Promise<AuthorizedCall> {
    return { ...call, credentials: { authorization: `Bearer ${await this.#transport.tokenSource?.read()}` } };
  }

  async #repeat<A extends Answer | OpenAnswer>(call: Call, deadline: number, send: Send<A>): Promise<A> {
    const { first, count } = this.#endpoints;
    const failures = new Failures();
    let { repetition, cluster } = call;
    let pauseMs = 0;
    for (let attempt = 0; attempt < count * this.#roundsMax; attempt++) {
      const leftMs = Math.ceil(deadline - performance.now() - pauseMs);
      if (leftMs <= 0 || this.closed) break;
      if (pauseMs > 0) {
        await sleep(pauseMs, call.signal, call);
        call.signal?.throwIfAborted();
      }
      const repeats = count > 1 && repetition.kind !== "once";
      const shareMs = repeats ? Math.max(Math.ceil(leftMs / 2), Math.min(leftMs, shareMsMin)) : leftMs;
      if (cluster?.replaced.aborted === true) throw replacedError(call, cluster, failures.doubt);
      const sentTo = this.clusters.current;
      const ended = await this.#try(first + attempt, { ...call, repetition, cluster }, { shareMs, leftMs }, send);
      const { answer, error } = ended;
      if (answer !== undefined && cluster?.isForeign(answer) === true) {
        if ("close" in answer) answer.close();
        const mayBeApplied = repetition.kind !== "read" && error?.outcome !== "not-applied";
        throw replacedError(call, cluster, failures.doubt, mayBeApplied);
      }
      if (call.isMonotonic === true && error !== undefined && sentTo.replaced.aborted) {
        // The read required a revision of the previous cluster. It starts over without that requirement.
        attempt -= 1;
        pauseMs = 0;
        continue;
      }
      const isForgotten = hasSessionEnded(repetition, error);
      // The outcome of the earlier attempt can no longer be determined.
      if (isForgotten && failures.doubt !== undefined && error?.code === "SESSION_EXPIRED") throw failures.doubt;
      if (isForgotten && failures.doubt === undefined) {
        // The node cannot tell whether this is a retry. It is not, so it was not applied: resend it immediately.
        repetition = freshKey();
        attempt -= 1;
        pauseMs = 0;
        continue;
      }
      if (error === undefined || !mayRepeat(repetition, error)) return settled(ended, repetition, failures.doubt);
      failures.add(error, { answered: answer !== undefined, doubtful: repetition.kind !== "read" });
      // Only the cluster that may have applied the write can recognize a repeat. A restored one would apply it again.
      if (failures.doubt !== undefined && repetition.kind !== "idempotent")
        cluster ??= answer === undefined ? sentTo : this.clusters.of(answer);
      repetition = after(repetition, error, failures.doubt !== undefined);
      const roundEnds = (attempt + 1) % count === 0;
      pauseMs = roundEnds ? pauseAfter((attempt + 1) / count, answer) : 0;
    }
    throw failures.verdict(this.closed ? "this client is closed" : "timed out before the request was sent");
  }

  async #follow(follows: Promise<unknown>, { signal, timeoutMs = this.#timeoutMs }: Call): Promise<void> {
    await sleep(timeoutMs / 2, signal, { until: follows });
    signal?.throwIfAborted();
  }

  async #try<A extends Answer | OpenAnswer>(index: number, call: Call, times: Times, send: Send<A>): Promise<Ended<A>> {
    try {
      const sentTo = this.clusters.current;
      const answer = await this.#attempt(this.#endpoints.at(index), call, times, send);
      this.clusters.observe(answer, sentTo);
      const error = answer.status >= 400 && "body" in answer ? errorOf(answer) : undefined;
      if (error === undefined || !mayRepeat(call.repetition, error)) this.#endpoints.prefer(index);
      return { kind: "responded", answer, error };
    } catch (cause) {
      if (!(cause instanceof BalsaError)) throw cause;
      if (isPassing(cause)) this.#endpoints.avoid(index);
      return { kind: "failed", answer: undefined, error: cause };
    }
  }

  /** Follows redirects among the endpoints. */
  async #attempt<A extends Answer | OpenAnswer>(at: URL, call: Call, times: Times, send: Send<A>): Promise<A> {
    let endpoint = at;
    let { path } = call;
    for (let redirects = 0; ; redirects++) {
      const answer = await this.#ask(endpoint, { ...call, path }, times, send);
      const failure = "body" in answer ? gatewayFailureOf(answer, endpoint) : undefined;
      if (failure !== undefined) throw failure;
      const location = answer.status === 307 || answer.status === 308 ? answer.headers.get("location") : undefined;
      if (location === undefined) return answer;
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
    { credentials = this.#credentials }: AuthorizedCall,
  ): Readonly<Record<string, string>> {
    if (hasCredentials(endpoint)) return { authorization: basicAuthorization(endpoint) };
    return this.#endpoints.knows(endpoint) ? credentials : {};
  }

  async #ask<A>(endpoint: URL, call: AuthorizedCall, { shareMs, leftMs }: Times, send: Send<A>): Promise<A> {
    const { method, path, headers, body, repetition, signal, background } = call;
    signal?.throwIfAborted();
    if (leavesPrefix(endpoint, path))
      throw new BalsaError("BAD_REQUEST", `the .. segments of the key would lead out of ${baseOf(endpoint)}/`);
    const credentials = this.#credentialsFor(endpoint, call);
    const expected = expectationFields(call, this.clusters.current);
    const asked: Exchange = {
      method,
      endpoint,
      path,
      headers: { ...headers, ...credentials, ...expected, ...nameFields(repetition), "balsa-timeout": `${shareMs}ms` },
      body,
      timeoutMs: leftMs + graceMs,
      headTimeoutMs: shareMs + graceMs,
      signals: [signal, this.#closing.signal],
      background,
    };
    try {
      return await send(this.#transport, asked);
    } catch (cause) {
      signal?.throwIfAborted();
      throw cause instanceof ExchangeError ? uncertainty(cause, endpoint) : cause;
    }
  }
}

interface Times {
  /** The timeout of this attempt. */
  readonly shareMs: number;
  /** The time until the call's deadline. */
  readonly leftMs: number;
}

/** The result of one attempt. `error` is that of an error response, or the reason why there is no response. */
type Ended<A> =
  | { readonly kind: "responded"; readonly answer: A; readonly error: BalsaError | undefined }
  | { readonly kind: "failed"; readonly answer: undefined; readonly error: BalsaError };

/**
 * Whether the node does not know the write's session; if so, closes the session for further writes. Either the cluster
 * has dropped it, or the node knows no sessions at all: it has just started, or the cluster was restored.
 */
function hasSessionEnded(repetition: Repetition, error: BalsaError | undefined): boolean {
  if (repetition.kind !== "numbered") return false;
  if (error?.code !== "SESSION_EXPIRED" && error?.code !== "TOO_STALE") return false;
  repetition.session.end();
  return true;
}

/** The error of a call whose cluster was replaced. Throws the reason of the call's signal, which the change may have fired. */
function replacedError(call: Call, cluster: KnownCluster, doubt?: BalsaError, mayBeApplied = false): BalsaError {
  call.signal?.throwIfAborted();
  const why = messageOf(cluster.replaced.reason);
  if (doubt !== undefined) return new BalsaError(doubt.code, `${doubt.message}; then ${why}`, "unknown");
  return new BalsaError("COMPACTED", why, mayBeApplied ? "unknown" : "not-applied");
}

/**
 * Returns or throws the result of the last attempt. `uncertainError` is from an earlier one that may have been applied.
 */
function settled<A>(ended: Ended<A>, repetition: Repetition, doubt: BalsaError | undefined): A {
  const { error } = ended;
  if (error !== undefined && doubt !== undefined && !settles(repetition, error)) {
    throw new BalsaError(error.code, `${error.message}; before that: ${doubt.message}`, "unknown");
  }
  if (ended.kind === "failed") throw ended.error;
  return ended.answer;
}

/** The errors of a call's attempts so far. */
class Failures {
  /** The first error after which the write may have been applied. */
  doubt: BalsaError | undefined;
  #answered: BalsaError | undefined;
  #silent: BalsaError | undefined;
  readonly #unreachable = new Set<string>();

  add(error: BalsaError, { answered, doubtful }: { readonly answered: boolean; readonly doubtful: boolean }): void {
    if (doubtful && error.outcome === "unknown") this.doubt ??= error;
    if (answered) this.#answered = error;
    else if (error.code === "UNREACHABLE") this.#unreachable.add(error.message);
    else this.#silent = error;
  }

  /** The error for the whole call. In order of preference: an unknown outcome, a node's error, a connection error. */
  verdict(otherwise: string): BalsaError {
    const known = this.doubt ?? this.#answered ?? this.#silent;
    return known ?? new BalsaError("UNREACHABLE", [...this.#unreachable].join("; ") || otherwise);
  }
}

function uncertainty(cause: ExchangeError, endpoint: URL): BalsaError {
  const detail = `${baseOf(endpoint)}: ${cause.message}`;
  if (!cause.sent) return new BalsaError("UNREACHABLE", detail);
  return new BalsaError(cause.timedOut ? "TIMEOUT" : "CONNECTION_LOST", detail);
}

/** Exponential backoff per round, reduced by up to half at random so that clients do not all retry at once. */
function pauseAfter(rounds: number, answer: Answer | OpenAnswer | undefined): number {
  const wanted = Number(answer?.headers.get("retry-after") ?? 0) * 1000;
  const backOffMs = Math.min(pauseMsMin * 2 ** (rounds - 1), pauseMsMax);
  const leastMs = Number.isFinite(wanted) ? Math.min(wanted, pauseMsMax) : 0;
  return Math.ceil(Math.max(backOffMs * (1 - Math.random() / 2), leastMs));
}

/** Throws an OptionError. */
function checkedTimeout(timeoutMs: number): number {
  if (typeof timeoutMs === "number" && timeoutMs >= 1 && timeoutMs <= timeoutMsMax) return timeoutMs;
  throw new OptionError(`timeoutMs is ${shown(timeoutMs)}, and takes milliseconds from 1 to ${timeoutMsMax}`);
}
