/**
 * @module
 * The request layer under all client operations: sends reads and writes, maps errors, and tracks the newest revision
 * seen.
 */

import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { bytesOf } from "../support/bytes.ts";
import type { Answer, OpenAnswer } from "../transport/exchange.ts";
import { type Call, type CallOptions, once, read, type WriteOptions } from "./call.ts";
import type { Caller } from "./caller.ts";
import type { KnownCluster } from "./known-cluster.ts";
import { levelPairs, queryOf, type ReadOptions } from "./range.ts";
import { errorOf, type JsonObject, jsonObjectOf, revisionIn } from "./response.ts";
import { type Repetition, WriteNames } from "./write-names.ts";

export interface LinkOptions {
  /** Whether reads are monotonic: never older than the newest revision that this client has seen. */
  readonly session: boolean;
  /** Whether writes get a request id that makes them safe to retry. */
  readonly repeatWrites: boolean;
}

const followMsMax = 1_000;

export class ClusterLink {
  readonly #caller: Caller;
  readonly #options: LinkOptions;
  readonly #names: WriteNames | undefined;
  /** Settles when all requested watches have started. */
  #watchesBegin: Promise<unknown> | undefined;

  constructor(caller: Caller, options: LinkOptions) {
    this.#caller = caller;
    this.#options = options;
    this.#names = options.repeatWrites ? new WriteNames(() => this.#openSession()) : undefined;
  }

  /** Whether the client is closed. */
  get closed(): boolean {
    return this.#caller.closed;
  }

  /** The cluster that responded last. */
  get cluster(): KnownCluster {
    return this.#caller.clusters.current;
  }

  clusterOf(answer: Answer | OpenAnswer): KnownCluster {
    return this.#caller.clusters.of(answer);
  }

  /** Returns the response, whatever its status. `path` does not include the read level. */
  async read(path: string, pairs: readonly string[], options: ReadOptions, more: ReadExtras = {}): Promise<Answer> {
    return this.#seen(await this.#caller.call(this.#readCall(path, pairs, options, more)));
  }

  /** A read without a read level. */
  async get(path: string, { signal, timeoutMs }: CallOptions, more: Pick<Call, "waits"> = {}): Promise<Answer> {
    return await this.ask({ method: "GET", path, ...more, ...this.freshness({}), signal, timeoutMs });
  }

  /** Like `read`, but leaves a successful response open for streaming. */
  async open(
    path: string,
    pairs: readonly string[],
    options: ReadOptions,
    more: ReadExtras = {},
  ): Promise<Answer | OpenAnswer> {
    return this.#seen(await this.#caller.open(this.#readCall(path, pairs, options, more)));
  }

  /** Sends a read-only call unchanged. */
  async ask(call: Omit<Call, "repetition">): Promise<Answer> {
    return this.#seen(await this.#caller.call({ ...call, repetition: read }));
  }

  /** Like `sendRead`, but leaves a successful response open for streaming. */
  async openAs(call: Omit<Call, "repetition">): Promise<Answer | OpenAnswer> {
    return this.#seen(await this.#caller.open({ ...call, repetition: read }));
  }

  /** Makes later writes wait, for a limited time, until a watch has started, so that it misses none of them. */
  writesFollow(started: Promise<unknown>): void {
    const begun = sleep(followMsMax, undefined, { background: true, until: started });
    const all = Promise.all([this.#watchesBegin, begun]).then(() => {
      if (this.#watchesBegin === all) this.#watchesBegin = undefined;
    });
    this.#watchesBegin = all;
  }

  /** Sends a write with the caller's idempotency key or a generated request id. */
  async write(call: Omit<Call, "repetition">, options: WriteOptions): Promise<Answer> {
    const { idempotencyKey: key, signal, timeoutMs } = options;
    const repetition: Repetition = key === undefined ? once : { kind: "keyed", key, own: false };
    const names = key === undefined ? this.#names : undefined;
    const follows = this.#watchesBegin;
    return this.#seen(await this.#caller.call({ ...call, signal, timeoutMs, repetition, names, follows }));
  }

  /**
   * Fails if a proxy or a browser blocks the `Balsa-Session` header. A browser reports only a failed connection, so the
   * request is not retried immediately.
   */
  async #openSession(): Promise<string> {
    const headers = { "balsa-session": "new" };
    const call = { method: "POST", path: "/session", headers, repetition: once } as const;
    const { id } = jsonAt(await this.call({ ...call, urgent: true, background: true }), 201);
    if (typeof id === "string") return id;
    throw new BalsaError("INTERNAL", "the node opened a session without an id");
  }

  async call(call: Call): Promise<Answer> {
    return this.#seen(await this.#caller.call(call));
  }

  /** The freshness requirements of a read. */
  freshness({ minRevision, revision }: ReadOptions): Pick<Call, "minRevision" | "isMonotonic"> {
    // Data at a fixed revision never changes.
    return { minRevision, isMonotonic: this.#options.session && revision === undefined };
  }

  #readCall(path: string, pairs: readonly string[], options: ReadOptions, more: ReadExtras): Call {
    const { signal, timeoutMs } = options;
    const full = queryOf(path, [...pairs, ...levelPairs(options)]);
    return { method: "GET", path: full, ...more, ...this.freshness(options), repetition: read, signal, timeoutMs };
  }

  #seen<A extends Answer | OpenAnswer>(answer: A): A {
    const text = answer.headers.get("balsa-revision");
    const cluster = this.clusterOf(answer);
    if (text !== undefined && /^\d{1,15}$/.test(text)) cluster.revision = Math.max(cluster.revision, Number(text));
    return answer;
  }
}

type ReadExtras = Pick<Call, "headers" | "cluster">;

export function jsonBody(value: unknown): Uint8Array {
  return bytesOf(JSON.stringify(value));
}

/** Returns the response if it has this status; otherwise throws its error. */
export function expectStatus(answer: Answer, status: number): Answer {
  if (answer.status === status) return answer;
  throw answer.status >= 400
    ? errorOf(answer)
    : new BalsaError("INTERNAL", `the node responded ${answer.status} instead of ${status}`);
}

/** The JSON body of a response with this status. Throws the error of any other response. */
export function jsonAt(answer: Answer, status = 200): JsonObject {
  return jsonObjectOf(expectStatus(answer, status));
}

export function storeRevisionOf(answer: Pick<Answer, "status" | "headers">): number {
  return revisionIn(answer, "balsa-revision");
}
