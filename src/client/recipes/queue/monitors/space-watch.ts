/**
 * @module
 * How a worker waits for free space: one probe a second serves its pause and all of its attempts.
 */

import { sleep } from "../../../../base/async/timer.ts";
import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { isRejected } from "../../../call/call.ts";
import type { TaskContext } from "../../../tasks/task.ts";
import type { QueueContext } from "../orphans.ts";

const probePeriodMs = 1_000;
/** The longest pause on a full disk. Other items may need no space, and may free some. */
const pauseMsMax = 60_000;

/** It belongs to the worker and not to a session, so that a lost lease ends no pause. */
export class WorkerSpaceWatch {
  /** Called when the worker may take items again. */
  onResume: (() => void) | undefined;
  readonly #context: QueueContext;
  readonly #task: TaskContext;
  /** Each function ends one wait. */
  readonly #waiters = new Set<() => void>();
  #probing: AbortController | undefined;
  #pauses = 0;
  #awaitsSpaceOnly = false;

  constructor(context: QueueContext, task: TaskContext) {
    this.#context = context;
    this.#task = task;
  }

  get isPaused(): boolean {
    return this.#pauses > 0 || this.#awaitsSpaceOnly;
  }

  /** Pauses the worker until there is space, for at most a minute. */
  pause(): Promise<void> {
    return this.pauseUntil(this.wait(pauseMsMax, this.#task.signal));
  }

  async pauseUntil(end: Promise<unknown>): Promise<void> {
    this.#pauses += 1;
    await end;
    this.#pauses -= 1;
    this.onResume?.();
  }

  /** Pauses the worker until there is space, and reports that every minute. */
  async pauseWithoutLimit(): Promise<void> {
    if (this.#awaitsSpaceOnly) return;
    const task = this.#task;
    const message = "the disks are nearly full, and with attempts: 1 this worker takes no item until there is space";
    this.#awaitsSpaceOnly = true;
    while (!(await this.wait(pauseMsMax, task.signal)) && !task.signal.aborted)
      task.report(new BalsaError("STORAGE_FULL", message));
    this.#awaitsSpaceOnly = false;
    this.onResume?.();
  }

  /** Resolves with true once the cluster accepts new data, or with false after `ms` or when `signal` fires. */
  async wait(ms: number, signal: AbortSignal): Promise<boolean> {
    let hasSpace = false;
    let waiter = (): void => undefined;
    const until = new Promise<void>((resolve) => (waiter = resolve)).then(() => (hasSpace = true));
    this.#waiters.add(waiter);
    if (this.#probing === undefined) {
      this.#probing = new AbortController();
      void this.#probeUntil(this.#probing.signal);
    }
    await sleep(ms, signal, { clock: this.#context.clock, until });
    this.#waiters.delete(waiter);
    if (this.#waiters.size === 0) {
      this.#probing?.abort();
      this.#probing = undefined;
    }
    return hasSpace;
  }

  async #probeUntil(signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(probePeriodMs, signal, { clock: this.#context.clock });
      if (signal.aborted) return;
      // The response is too old for a wait that starts after the request.
      const waiters = [...this.#waiters];
      if (await this.#mayHaveSpace(signal)) for (const waiter of waiters) waiter();
    }
  }

  /** A node rejects a transaction if either branch adds data. This one has no compares, so it never writes. */
  async #mayHaveSpace(signal: AbortSignal): Promise<boolean> {
    const { runtime, layout } = this.#context;
    try {
      await runtime.txn({ if: [], then: [], else: [{ put: { key: layout.items, value: "" } }] }, { signal });
      return true;
    } catch (cause) {
      if (signal.aborted || isFullDisk(cause)) return false;
      // The worker's next request meets a lasting error too, and reports it.
      return isRejected(cause);
    }
  }
}

export function isFullDisk(cause: unknown): cause is BalsaError {
  return cause instanceof BalsaError && cause.code === "STORAGE_FULL";
}
