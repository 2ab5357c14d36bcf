/**
 * @module
 * What all tasks of one client share: leases, watch connections, and a limit on their requests.
 */

import { joinSignals, onAbort, unlessAborted } from "../../base/async/abort.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { warn } from "../../base/warn.ts";
import type { Item } from "../api/item.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import { warnOfCallback } from "../check/arguments.ts";
import { type Claim, claimOn, untilReplaced } from "../support/claims.ts";
import { abortError } from "./abort-error.ts";
import { Mirror, type MirrorListener } from "./mirror.ts";
import { Pacer } from "./pacer.ts";
import { TaskRequests } from "./requests.ts";
import { type LeaseShare, SharedLease } from "./shared-lease.ts";
import { SharedWatch } from "./shared-watch.ts";
import { type Task, TaskContext, type TaskOptions } from "./task.ts";
import type { Tracer } from "./tracer.ts";
import type { KeyOrPrefix, Subscriber } from "./watch-stream.ts";

type Attempt = (task: TaskContext) => Promise<void>;

/** A queue's worker with the option `drain`. */
export interface DrainingWorker {
  readonly task: TaskContext;
  readonly ended: Promise<void>;
  readonly drainMs: number;
  /** Fires the signals of its jobs. It aborts by itself `drainMs` after the task has stopped. */
  readonly interrupt: AbortController;
  readonly jobIds: () => readonly string[];
}

/** How long a task waits for the run that it replaces before it warns. */
const replacedWarningMs = 5_000;

export class TaskRuntime extends TaskRequests {
  /** Set by `instrument` of `balsa/opentelemetry`. */
  tracer: Tracer | undefined;
  /** Those that have not ended. */
  readonly drainingWorkers: Set<DrainingWorker> = new Set();
  /** By their time to live. */
  readonly #leases = new Map<number, SharedLease>();
  readonly #watch: SharedWatch;
  readonly #pacer: Pacer;
  readonly #tasks = new Set<TaskContext>();
  #isClosing = false;
  #takesWork = true;

  constructor(link: ClusterLink) {
    super(link);
    this.#watch = new SharedWatch(link);
    this.#pacer = new Pacer(link.clock);
    onAbort(link.closing, () => void this.stopAll());
  }

  /** The labels of the tasks that have not ended. Those that were asked to stop come first. */
  get labels(): readonly string[] {
    const tasks = [...this.#tasks];
    tasks.sort((a, b) => Number(b.signal.aborted) - Number(a.signal.aborted));
    return tasks.map(({ label }) => label);
  }

  /**
   * Calls `attempt` again and again until the task is stopped, with a second's pause after each. What it throws goes to
   * `onError`. `label` names the task in messages, as `singleton("mailer")`.
   */
  start(label: string, options: TaskOptions, attempt: Attempt): Task {
    if (this.#isClosing) throw new BalsaError("UNREACHABLE", `${label}: this client is closed`, "not-applied");
    const task = new TaskContext(label, options, this.link, this.#pacer);
    this.#tasks.add(task);
    const claim = this.#claim(label);
    const ended = task.start(claim === undefined ? attempt : this.#takeOver(label, task, claim, attempt));
    if (!this.#takesWork && takesWork(label)) void task.stop(stoppingError());
    void ended.then(() => {
      this.#tasks.delete(task);
      claim?.release();
    });
    return {
      stop() {
        warnOfCallback(arguments, "await task.stop()");
        return task.stop();
      },
    };
  }

  /** For a task that takes time to start: it replaces that of an earlier evaluation only once `open` has succeeded. */
  async replacing(label: string, open: () => Promise<Task>): Promise<Task> {
    const claim = claimOn(this.link, "listener", label);
    if (claim === undefined) return await open();
    const task = await open().catch((cause: unknown) => {
      claim.release();
      throw cause;
    });
    const release = untilReplaced(claim, () => void task.stop());
    return {
      stop() {
        warnOfCallback(arguments, "await task.stop()");
        release();
        return task.stop();
      },
    };
  }

  /** Stops the tasks that take work, also those that start later. Subscriptions go on, since running jobs may need them. */
  async stopTakingWork(): Promise<void> {
    this.#takesWork = false;
    const tasks = [...this.#tasks].filter(({ label }) => takesWork(label));
    await Promise.all(tasks.map((task) => task.stop(stoppingError())));
  }

  /** Stops all tasks, and rejects new ones. Before the client closes, this spares other processes the wait for its leases. */
  async stopAll(): Promise<void> {
    this.#isClosing = true;
    await Promise.all([...this.#tasks].map((task) => task.stop(abortError("this client is closed"))));
  }

  /** A share of the client's lease with this time to live. */
  async lease(ttlMs: number, signal: AbortSignal): Promise<LeaseShare> {
    signal.throwIfAborted();
    let lease = this.#leases.get(ttlMs);
    if (lease === undefined || !lease.isUsable) {
      lease = new SharedLease(this, ttlMs);
      this.#leases.set(ttlMs, lease);
    }
    return await lease.share(signal);
  }

  /** Delivers the changes after `since` until the returned function is called. A new target reopens a connection. */
  subscribe(target: KeyOrPrefix, since: number, subscriber: Subscriber): () => void {
    return this.#watch.subscribe(target, since, subscriber);
  }

  /**
   * Resolves when the target is listed. The mirror then stays current until `signal` fires, as it must in the end. It
   * reports its errors to `task`.
   */
  async mirror(task: TaskContext, target: KeyOrPrefix, signal: AbortSignal): Promise<Mirror> {
    const mirror = this.createMirror(target, signal, { onError: (cause) => task.report(cause) });
    await mirror.load();
    return mirror;
  }

  /** Resolves once `test` is true of the key's item, which is undefined while the key is absent. */
  async untilKey(
    task: TaskContext,
    key: string,
    test: (item: Item | undefined) => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const done = new AbortController();
    try {
      const mirror = await this.mirror(task, { key }, joinSignals([signal, done.signal]).signal);
      await mirror.until(() => test(mirror.items.get(key)), signal);
    } finally {
      done.abort();
    }
  }

  /** A mirror that is not loaded yet. */
  createMirror(target: KeyOrPrefix, signal: AbortSignal, listener: MirrorListener): Mirror {
    return new Mirror(this, this.#watch, target, signal, listener);
  }

  #claim(label: string): Claim | undefined {
    if (isNamed(label)) return claimOn(this.link, "named", label);
    return isWorker(label) ? claimOn(this.link, "worker", label) : undefined;
  }

  /** Stops the tasks that `task` replaces. A worker starts at once, and a schedule or singleton when they have ended. */
  #takeOver(label: string, task: TaskContext, claim: Claim, attempt: Attempt): Attempt {
    onAbort(claim.replaced, () => void task.stop(abortError(`${label} was replaced by a reload`)));
    onAbort(task.signal, () => claim.markStopping());
    const earlierEnded = claim.takeOver();
    if (!isNamed(label)) return attempt;
    return async () => {
      const text = `${label}: the reloaded code waits for the earlier run, which has to end when its signal fires`;
      const timer = this.link.clock.setTimer(replacedWarningMs, () => warn(text)).unref();
      await unlessAborted(earlierEnded, task.signal).finally(() => timer.cancel());
      await attempt(task);
    };
  }
}

function stoppingError(): Error {
  return abortError("this instance is stopping");
}

function takesWork(label: string): boolean {
  return isWorker(label) || isNamed(label) || label.startsWith("register(");
}

function isWorker(label: string): boolean {
  return label.endsWith(").work");
}

function isNamed(label: string): boolean {
  return label.startsWith("schedule(") || label.startsWith("singleton(");
}
