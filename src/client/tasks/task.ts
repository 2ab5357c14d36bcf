/**
 * @module
 * The life cycle of a task: a loop of attempts that outlasts errors and outages, until it is stopped.
 */

import { joinSignals, onAbort } from "../../base/async/abort.ts";
import type { Clock, ClockTimer } from "../../base/async/clock.ts";
import { captureContext, type RunInContext } from "../../base/async/context.ts";
import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Duration } from "../../base/json/duration.ts";
import type { Compare } from "../api/transaction.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import { refreshBeforeReads } from "../support/awaited-signal.ts";
import { FailureLog, type Occasion } from "../support/failure-log.ts";
import { RunScopes } from "../support/run-scope.ts";
import { abortError, isAbortOf } from "./abort-error.ts";
import type { Pacer } from "./pacer.ts";
import { retryPauseMs } from "./requests.ts";
import type { LeaseShare } from "./shared-lease.ts";

/**
 * Work that runs in the background until it is stopped. Its callbacks run in the `AsyncLocalStorage` context of the
 * call that registered them. A client's tasks send at most eight requests at a time, and 32 more that end jobs. Like
 * locks and elections, they share one watch for every 500 names.
 */
export interface Task {
  /**
   * Fires the turn's signal, awaits `run`, and makes way for other processes. Inside `run`, it does not wait.
   *
   * It waits at most 3 s for the removal of the task's keys. In browsers, do not await it inside `run`.
   *
   * @example
   * await task.stop();
   * client.close();
   */
  stop(): Promise<void>;
}

/** The right to work. A process that was paused may not notice its loss in time: guard writes with `held` or `fence`. */
export interface Turn {
  /**
   * Fires when the turn is lost, or the task is stopped.
   *
   * A turn counts as lost one `ttl` after the last acknowledged keep-alive was sent.
   */
  readonly signal: AbortSignal;
  /** The fencing revision, which increases with each turn. */
  readonly fence: number;
  /** A compare for a transaction's `if` that is true during the turn. */
  readonly held: Compare;
}

export interface TaskOptions {
  /** How long a silent process keeps its turn, from `"1s"`. Default `"10s"`. */
  readonly ttl?: Duration | undefined;
  /**
   * Receives what `run` throws, and the errors that the task outlasts. Default: a process warning.
   *
   * If your code threw the error, the warning's `detail` has the stack, and names the tick, or the item and attempt. A
   * task prints at most 20 errors a minute, and counts the rest.
   */
  onError?(this: void, error: unknown): unknown;
}

/** Controls the signal of a turn. End it with `abort` or `release`. */
export interface TurnControl {
  readonly signal: AbortSignal;
  abort(reason: unknown): void;
  /** Detaches the signal without firing it. */
  release(): void;
}

/** What a function of the user has thrown. */
export interface Failure {
  readonly cause: unknown;
}

const hangMinutes = 15;

const scopes = new RunScopes<object>();

/** What a recipe sees of its task. */
export class TaskContext {
  /** Fires on `stop`, and when the client closes. */
  readonly signal: AbortSignal;
  /** Runs a callback of the user in the asynchronous context in which the task was started. */
  readonly inContext: RunInContext = captureContext();
  /** Shared by the tasks of a client. */
  readonly pacer: Pacer;
  /** Names the task in messages. */
  readonly label: string;
  readonly #options: TaskOptions;
  readonly #clock: Clock;
  readonly #detached: RunInContext;
  readonly #stopping = new AbortController();
  readonly #failures: FailureLog;
  #ended: Promise<void> = Promise.resolve();

  constructor(
    label: string,
    options: TaskOptions,
    { clock, detached }: Pick<ClusterLink, "clock" | "detached">,
    pacer: Pacer,
  ) {
    this.#detached = detached;
    this.pacer = pacer;
    this.signal = this.#stopping.signal;
    this.label = label;
    this.#options = options;
    this.#clock = clock;
    this.#failures = new FailureLog(label, clock);
  }

  /** Calls `attempt` at least once, repeats it with pauses, and keeps the process alive. Resolves when the task has ended. */
  start(attempt: (task: TaskContext) => Promise<void>): Promise<void> {
    const hold = this.#clock.setTimer(Number.POSITIVE_INFINITY, () => undefined);
    onAbort(this.signal, () => hold.cancel());
    this.#ended = this.#detached(() => this.#loop(attempt));
    return this.#ended;
  }

  async stop(reason: unknown = abortError(`${this.label} was stopped`)): Promise<void> {
    this.#failures.flush();
    this.#stopping.abort(reason);
    // The task waits for `run`, so `run` cannot wait for the task.
    if (scopes.current !== this) await this.#ended;
  }

  /**
   * Passes an error to `onError`, with `detail` as a second argument if there is one. Never throws. Give an `occasion`
   * for what the user's function threw.
   */
  report(cause: unknown, occasion?: Occasion, detail?: object): void {
    // A closed clock fires its timers early, so no time limit has been exceeded.
    if (this.#clock.isClosed === true && cause instanceof BalsaError && cause.code === "TIMEOUT") return;
    const onError: ((error: unknown, detail?: object) => unknown) | undefined = this.#options.onError;
    if (onError === undefined) return this.inContext(() => this.#failures.add(cause, occasion));
    const call = (): unknown => (detail === undefined ? onError(cause) : onError(cause, detail));
    new Promise((resolve) => resolve(this.inContext(call))).catch((error: unknown) =>
      this.inContext(() => this.#failures.add(error, occasion ?? {}, "onError failed: ")),
    );
  }

  /** Reports "`what` for 15 minutes" once, that long after `startsInMs`, unless the timer is cancelled. */
  reportHang(what: string, startsInMs = 0): ClockTimer {
    const report = (): void => this.report(new BalsaError("TIMEOUT", `${what} for ${hangMinutes} minutes`));
    return this.#clock.setTimer(startsInMs + hangMinutes * 60_000, report).unref();
  }

  /** Resolves after `ms`, or as soon as the task stops or `signal` fires. */
  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    const ended = joinSignals([this.signal, signal]);
    await sleep(ms, ended.signal, { clock: this.#clock });
    ended.release();
  }

  /** The turn's signal fires on a stop, and on the loss of the lease. A process that was blocked finds out on reading it. */
  turn({ lost }: LeaseShare, stopped: AbortSignal = this.signal): TurnControl {
    const controller = new AbortController();
    const fire = (reason: unknown): void => this.inContext(() => controller.abort(reason));
    const unsubscribers = [stopped, lost].map((each) => onAbort(each, () => fire(each.reason)));
    refreshBeforeReads(controller.signal, () => lost.aborted);
    const release = (): void => {
      for (const unsubscribe of unsubscribers) unsubscribe();
    };
    const abort = (reason: unknown): void => {
      release();
      fire(reason);
    };
    return { signal: controller.signal, abort, release };
  }

  /** Calls the user's function. Returns what it threw, and reports that unless it is just the abort of `signal`. */
  async run(callback: () => unknown, signal: AbortSignal, occasion: Occasion = {}): Promise<Failure | undefined> {
    try {
      await this.inContext(() => scopes.runAs(this, callback));
      return undefined;
    } catch (cause) {
      if (!isAbortOf(signal, cause)) this.report(cause, occasion);
      return { cause };
    }
  }

  /** Like `run`, after the pacer's pause. If the signal fires meanwhile, the function is not called. */
  runPaced(callback: () => unknown, signal: AbortSignal, occasion?: Occasion): Promise<Failure | undefined> {
    return this.pacer.run(async () =>
      signal.aborted ? { cause: signal.reason } : await this.run(callback, signal, occasion),
    );
  }

  async #loop(attempt: (task: TaskContext) => Promise<void>): Promise<void> {
    // The caller gets its Task before any of its functions is called.
    await Promise.resolve();
    do {
      try {
        await attempt(this);
      } catch (cause) {
        if (!this.signal.aborted) this.report(cause);
      }
      await this.sleep(retryPauseMs);
    } while (!this.signal.aborted);
    this.#failures.flush();
  }
}
