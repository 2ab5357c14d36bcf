/**
 * @module
 * The life of a worker: it registers under the client's lease, takes items, and registers again if the lease is lost.
 */

import { onAbort } from "../../../base/async/abort.ts";
import { retryPauseMs } from "../../tasks/requests.ts";
import type { TaskContext } from "../../tasks/task.ts";
import { Attempt, type Run } from "./attempt.ts";
import { Dispatcher } from "./dispatcher.ts";
import type { WorkSettings } from "./options.ts";
import type { QueueContext } from "./orphans.ts";
import { Session } from "./session.ts";

export class Worker<T> {
  readonly #context: QueueContext;
  readonly #settings: WorkSettings;
  readonly #run: Run<T>;
  /** Includes those of lost sessions: they occupy no slot, but `stop()` awaits them. */
  readonly #attempts = new Set<Promise<void>>();

  constructor(context: QueueContext, settings: WorkSettings, run: Run<T>) {
    this.#context = context;
    this.#settings = settings;
    this.#run = run;
  }

  /** Resolves when the task is stopped and all attempts have ended. */
  async work(task: TaskContext): Promise<void> {
    while (!task.signal.aborted) {
      try {
        await this.#serve(task);
      } catch (cause) {
        if (!task.signal.aborted) task.report(cause);
      }
      await task.sleep(retryPauseMs);
    }
    await allEnded(this.#attempts);
  }

  async #serve(task: TaskContext): Promise<void> {
    const lease = await this.#context.runtime.lease(this.#settings.ttlMs, task.signal);
    const session = new Session(this.#context, task, lease);
    const own = new Set<Promise<void>>();
    try {
      await session.register();
      await new Dispatcher(session, this.#settings, (taken, acknowledge) => {
        const attempt = new Attempt(session, taken, this.#settings.timeoutMs, acknowledge).perform(this.#run);
        for (const attempts of [own, this.#attempts]) {
          attempts.add(attempt);
          void attempt.then(() => attempts.delete(attempt));
        }
        return attempt;
      }).run();
      // After `stop()` the worker holds its items until their attempts end.
      await new Promise<unknown>((resolve) => {
        onAbort(session.lost, () => resolve(undefined));
        void allEnded(own).then(resolve);
      });
      if (session.isLost && !this.#context.runtime.link.closed) task.report(session.lost.reason);
    } finally {
      await session.close();
    }
  }
}

/** An attempt can start the next one before it ends. */
async function allEnded(attempts: ReadonlySet<Promise<void>>): Promise<void> {
  while (attempts.size > 0) await Promise.all(attempts);
}
