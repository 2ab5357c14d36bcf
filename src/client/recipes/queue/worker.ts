/**
 * @module
 * The life of a worker: it registers under the client's lease, takes items, and registers again if the lease is lost.
 */

import { onAbort } from "../../../base/async/abort.ts";
import { sleep } from "../../../base/async/timer.ts";
import { retryPauseMs } from "../../tasks/requests.ts";
import type { TaskContext } from "../../tasks/task.ts";
import { Attempt, type ItemHandler } from "./attempt.ts";
import { expireDead } from "./dead-items.ts";
import { ItemDispatcher } from "./dispatcher.ts";
import { WorkerSpaceWatch } from "./monitors/space-watch.ts";
import type { WorkSettings } from "./options.ts";
import { countingSuffix, type FullQueueContext } from "./orphans.ts";
import { Ticker } from "./repeats/ticker.ts";
import { Session } from "./session.ts";

export class Worker<T> {
  readonly #context: FullQueueContext;
  readonly #settings: WorkSettings;
  readonly #run: ItemHandler<T>;
  /** With their items' ids. Includes those of lost sessions: they occupy no slot, but `stop()` awaits them. */
  readonly #attempts = new Map<Promise<unknown>, string>();

  constructor(context: FullQueueContext, settings: WorkSettings, run: ItemHandler<T>) {
    this.#context = context;
    this.#settings = settings;
    this.#run = run;
  }

  /** Resolves when the task is stopped and all attempts have ended. */
  async work(task: TaskContext): Promise<void> {
    const interrupt = new AbortController();
    const detach = onAbort(task.signal, () => void this.#drain(task, interrupt));
    const { keepDeadMs, drainMs } = this.#settings;
    const { drainingWorkers } = this.#context.runtime;
    const { promise: ended, resolve: markEnded } = Promise.withResolvers<void>();
    const draining = { task, ended, drainMs, interrupt, jobIds: () => [...this.#attempts.values()] };
    if (drainMs > 0) drainingWorkers.add(draining);
    if (keepDeadMs !== undefined) void expireDead(this.#context, task, keepDeadMs);
    const space = new WorkerSpaceWatch(this.#context, task);
    const ticker = new Ticker(this.#context, task, space);
    while (!task.signal.aborted) {
      try {
        await this.#serve(task, space, ticker, interrupt.signal);
      } catch (cause) {
        if (!task.signal.aborted) task.report(cause);
      }
      await task.sleep(retryPauseMs);
    }
    await Promise.all([...this.#attempts.keys(), ticker.ended()]);
    drainingWorkers.delete(draining);
    markEnded();
    detach();
    interrupt.abort(task.signal.reason);
  }

  async #drain(task: TaskContext, interrupt: AbortController): Promise<void> {
    const { clock, closing } = this.#context.runtime.link;
    const { drainMs } = this.#settings;
    const detach = onAbort(closing, () => interrupt.abort(task.signal.reason));
    if (drainMs > 0) await sleep(drainMs, interrupt.signal, { clock });
    detach();
    interrupt.abort(task.signal.reason);
  }

  async #serve(task: TaskContext, space: WorkerSpaceWatch, ticker: Ticker, interrupt: AbortSignal): Promise<void> {
    const lease = await this.#context.runtime.lease(this.#settings.ttlMs, task.signal);
    const idSuffix = this.#settings.countsInterruptions ? countingSuffix : "";
    const session = new Session(this.#context, task, lease, interrupt, idSuffix);
    try {
      await session.register(this.#settings.rate);
      await new ItemDispatcher(session, this.#settings, space, ticker, (taken, slots) => {
        const attempt = new Attempt(session, taken, this.#settings, slots).perform(this.#run);
        this.#attempts.set(attempt, taken.running.id);
        void attempt.then(() => this.#attempts.delete(attempt));
        return attempt;
      }).run();
      if (session.isLost && !this.#context.runtime.link.closed) task.report(session.lost.reason);
    } finally {
      await session.close();
    }
  }
}
