/**
 * @module
 * What `update` and `transact` share: attempts that are repeated after conflicts, one deadline, and turns on contended
 * keys and ranges. Turns only avoid conflicts. Correctness rests on the conditions of each write.
 */

import { type JoinedSignal, joinSignals, unlessAborted } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { bytesOf, type KeyLike } from "../../base/bytes.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Outcome } from "../../base/errors/codes.ts";
import { formatValue } from "../../base/errors/format-value.ts";
import { keyPath } from "../support/bytes.ts";
import { badRequest, isTimeout, withCallName, withoutCall } from "../support/call-error.ts";
import { RunScopes } from "../support/run-scope.ts";
import type { BufferedResponse } from "../transport/exchange.ts";
import type { Call, CallOptions } from "./call.ts";
import type { ClusterLink } from "./cluster-link.ts";
import type { KeyQueuePosition } from "./key-queues.ts";
import { Bounds } from "./range.ts";
import { errorOf, respondedWith } from "./response.ts";

interface ContenderOptions {
  /** The call and its key, for messages. */
  readonly call: "update" | "transact";
  readonly key?: KeyLike;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** What a call reads, and takes turns on. */
export type Subject = KeyLike | Bounds;

const pauseMsMax = 100;
/** How long a call keeps its turn through conflicts. With 0, the slowest calls of a crowd would wait twice as long. */
const turnMs = 1_000;
const scopes = new RunScopes<Contender>();

/** One call of `update` or `transact`. */
export class Contender {
  readonly link: ClusterLink;
  readonly #options: ContenderOptions;
  /** In the clock's monotonic time. */
  readonly #deadline: number;
  readonly #timeout = new AbortController();
  /** Fires at the deadline, or with the caller's signal. It never cancels a request, whose own error has the outcome. */
  readonly #ended: JoinedSignal;
  /** The call from whose callback this call was made, if that has a scope. */
  readonly #parent = scopes.current;
  /** What the current attempt has read, by its path. */
  readonly #reads = new Map<string, Subject>();
  /** The keys that the current attempt has sent a write for, by their paths. */
  #writtenKeys = new Map<string, KeyLike>();
  /** The paths of the subjects whose conditions have failed, in all attempts. */
  readonly #failedPaths = new Set<string>();
  /** What later attempts take turns on, by its path. */
  readonly #accesses = new Map<string, "read" | "write">();
  /** For messages: the last subject whose condition has failed, or whose queue this call has joined. */
  #contended: Subject | undefined;
  #position: KeyQueuePosition | undefined;
  /** When `#position` got its turn, in the clock's monotonic time. */
  #turnSinceMs = 0;
  #isInCallback = false;
  /** False for a `run` without a scope: the calls inside it could not avoid waiting for it. */
  #mayQueue = true;
  #conflicts = 0;
  /** How long the last write took. */
  #writeMs = 0;

  constructor(link: ClusterLink, options: ContenderOptions) {
    this.link = link;
    this.#options = options;
    this.#deadline = link.clock.monotonic() + options.timeoutMs;
    this.#ended = joinSignals([options.signal, this.#timeout.signal]);
  }

  /** Calls `attempt` until it returns a result. Undefined means a conflict, in which nothing was written. */
  async repeat<T>(attempt: () => Promise<{ readonly value: T } | undefined>): Promise<T> {
    const { clock } = this.link;
    const timer = clock.setTimer(this.#options.timeoutMs, () => this.#timeout.abort(this.#timeoutError()));
    try {
      for (;;) {
        this.#ended.signal.throwIfAborted();
        const result = await attempt();
        if (result !== undefined) return result.value;
        this.#conflicts++;
        this.#reads.clear();
        this.#writtenKeys.clear();
        // The random pause spreads the competitors. It shrinks with each conflict, so that the oldest tends to win.
        const pauseMs = Math.random() * Math.min(pauseMsMax, (8 * this.#writeMs) / this.#conflicts);
        const hasQueued = this.#isQueued || this.#conflicts > 1;
        // A slow call that keeps losing to another process would starve the calls behind it.
        if (clock.monotonic() - this.#turnSinceMs > turnMs) this.link.contendedKeys.leave(this.#position);
        if (hasQueued && pauseMs >= 1) await sleep(pauseMs, this.#ended.signal, { clock });
      }
    } finally {
      timer.cancel();
      this.#ended.release();
      this.#leaveQueues();
    }
  }

  /**
   * Records the subjects whose conditions have failed. All later attempts take turns on them. Calls that write none of
   * them share that turn, and so need turns on their other reads to keep from conflicting with each other.
   */
  recordConflict(changed: readonly Subject[]): void {
    if (changed.length === 0) return;
    for (const subject of changed) this.#failedPaths.add(pathOf(subject));
    this.#contended = changed.at(-1);
    const writesOne = changed.some((subject) => this.#writes(subject));
    for (const subject of writesOne ? changed : this.#reads.values()) {
      const path = pathOf(subject);
      this.#accesses.set(path, this.#writes(subject) ? "write" : (this.#accesses.get(path) ?? "read"));
    }
  }

  /** Records the read. Before an attempt's first one, it waits for this call's turn. */
  async beforeRead(subject: Subject): Promise<void> {
    const path = pathOf(subject);
    const isFirstRead = this.#reads.size === 0;
    this.#reads.set(path, subject);
    if (!isFirstRead) return;
    const held = this.#position;
    this.#queue(subject, path);
    if (this.#position?.state === "waiting") await unlessAborted(this.#position.ready, this.#ended.signal);
    if (this.#position !== held) this.#turnSinceMs = this.link.clock.monotonic();
  }

  /** Awaits the program's callback until the call ends. What it throws is passed on unchanged. */
  async #callBack<T>(callback: () => T): Promise<Awaited<T>> {
    this.#isInCallback = true;
    try {
      return await unlessAborted(Promise.resolve(callback()), this.#ended.signal);
    } finally {
      this.#isInCallback = false;
    }
  }

  /** Calls the callback of `update`, which gets a scope only while other calls may wait for it. */
  callChange<T>(change: () => T): Promise<Awaited<T>> {
    return this.#isQueued ? scopes.runAs(this, () => this.#callBack(change)) : this.#callBack(change);
  }

  /** Calls the callback of `transact`, which reads. It gets a scope only under contention, when a call may queue. */
  callRun<T>(run: () => T): Promise<Awaited<T>> {
    this.#mayQueue = this.#conflicts > 0 || this.link.contendedKeys.size > 0;
    return this.#mayQueue ? scopes.runAs(this, () => this.#callBack(run)) : this.#callBack(run);
  }

  /** Awaits something that has to precede the write, until the call ends. */
  wait<T>(earlier: Promise<T>): Promise<T> {
    return unlessAborted(earlier, this.#ended.signal);
  }

  /** Sends a read within the call's time. Its failure has written nothing. */
  async read<T>(send: (limits: CallOptions) => Promise<T>): Promise<T> {
    return await send(await this.#limits()).catch((cause: unknown) => {
      if (isTimeout(cause)) throw this.#withContendedKey(withoutCall(cause), "not-applied");
      if (!(cause instanceof BalsaError) || cause.outcome === "not-applied") throw cause;
      throw new BalsaError(cause.code, withoutCall(cause), "not-applied");
    });
  }

  /** Sends the attempt's conditional write, which changes `keys`. */
  async write(keys: readonly KeyLike[], call: Omit<Call, "retryPolicy">): Promise<BufferedResponse> {
    for (const outer of this.#enclosing()) outer.#checkNestedWrite(keys);
    const limits = await this.#limits();
    const startedMs = this.link.clock.monotonic();
    this.#writtenKeys = new Map(keys.map((key) => [keyPath(key), key]));
    try {
      const response = await this.link.write(call, limits);
      if (respondedWith(response, "TIMEOUT")) throw errorOf(response);
      this.#writeMs = this.link.clock.monotonic() - startedMs;
      return response;
    } catch (cause) {
      throw isTimeout(cause) ? this.#withContendedKey(withoutCall(cause), cause.outcome) : cause;
    }
  }

  get #isQueued(): boolean {
    return this.#position !== undefined && this.#position.state !== "left";
  }

  #writes(subject: Subject): boolean {
    if (!(subject instanceof Bounds)) return this.#writtenKeys.has(keyPath(subject));
    return this.#writtenKeys.values().some((key) => subject.has(bytesOf(key)));
  }

  #isUpdateOf(path: string): boolean {
    return this.#options.call === "update" && this.#reads.has(path);
  }

  /** Only a conflict starts a queue, so that a slow callback delays no other call without need. */
  #queue(first: Subject, path: string): void {
    const queues = this.link.contendedKeys;
    // A call that others wait for must not wait for them in turn, through its callback. But a call on the key of an
    // enclosing update follows that, which it would otherwise make conflict again and again.
    if (!this.#mayQueue || this.#enclosing().some((outer) => outer.#isQueued && !outer.#isUpdateOf(path))) {
      queues.leave(this.#position);
    } else if (this.#failedPaths.size > 0) {
      this.#position = queues.contend(this.#accesses, this.#failedPaths, this.#position);
    } else {
      queues.leave(this.#position);
      this.#position = queues.join(path);
      if (this.#position !== undefined) this.#contended = first;
    }
  }

  /** A call that has only joined, and leaves its subject unchanged, suggests that the others only read it too. */
  #leaveQueues(): void {
    const queues = this.link.contendedKeys;
    const joined = this.#isQueued && this.#failedPaths.size === 0 ? this.#contended : undefined;
    if (joined !== undefined && !this.#writes(joined)) queues.dismissJoined(pathOf(joined));
    queues.leave(this.#position);
  }

  /** The calls of this client whose callbacks led to this call, and are still running. */
  #enclosing(): Contender[] {
    const parent = this.#parent;
    if (parent === undefined || !parent.#isInCallback) return [];
    return parent.link === this.link ? [parent, ...parent.#enclosing()] : parent.#enclosing();
  }

  /** A `run` that changes, in every attempt, what this call has read would never let it finish. */
  #checkNestedWrite(keys: readonly KeyLike[]): void {
    if (this.#options.call === "update" || this.#conflicts === 0) return;
    const ranges = [...this.#reads.values()].filter((subject) => subject instanceof Bounds);
    const key = keys.find((one) => this.#reads.has(keyPath(one)) || ranges.some((range) => range.has(bytesOf(one))));
    if (key === undefined) return;
    throw badRequest(
      `the enclosing transact has read ${formatValue(key)}, and would conflict again; write it with that call's tx`,
    );
  }

  /** Throws TIMEOUT at the deadline if too little time remains: a write that is cut short has an unknown outcome. */
  async #limits(): Promise<CallOptions> {
    const { clock } = this.link;
    const remainingMs = this.#deadline - clock.monotonic();
    const isEnough = remainingMs > Math.min(pauseMsMax, 4 * this.#writeMs);
    if (!isEnough && remainingMs > 0) await sleep(remainingMs, this.#ended.signal, { clock });
    this.#ended.signal.throwIfAborted();
    if (isEnough) return { signal: this.#options.signal, timeoutMs: Math.max(1, Math.floor(remainingMs)) };
    throw this.#timeoutError();
  }

  #timeoutError(): unknown {
    const { call, key } = this.#options;
    const running = this.#isInCallback ? ", before its callback returned" : "";
    const when = this.#position?.state === "waiting" ? ", behind this client's other calls on the key" : running;
    const detail = `timed out with nothing written${when}; conflicts with other writes: ${this.#conflicts}`;
    return withCallName(this.#withContendedKey(detail, "not-applied"), call, key);
  }

  /** Returns a TIMEOUT that names a key or range which had conflicts, unless the call's name has it. */
  #withContendedKey(detail: string, outcome: Outcome): BalsaError {
    const subject = this.#options.key === undefined ? this.#contended : undefined;
    if (subject === undefined) return new BalsaError("TIMEOUT", detail, outcome);
    const name =
      subject instanceof Bounds ? `range is ${formatValue(subject.range)}` : `key is ${formatValue(subject)}`;
    return new BalsaError("TIMEOUT", `${detail}; the contended ${name}`, outcome);
  }
}

function pathOf(subject: Subject): string {
  return subject instanceof Bounds ? subject.path : keyPath(subject);
}
