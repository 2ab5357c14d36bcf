/**
 * @module
 * Obeys the option `drain` of a client's workers while its instance stops, or else logs the jobs that are cut.
 *
 * If all instances stop together, no voter can leave. So a draining instance shows `isDraining`, and a closing voter
 * without which the majority would end keeps running, within the limits of its wait for a successor.
 */

import { sleep } from "../../base/async/timer.ts";
import type { Logger } from "../../base/logger.ts";
import type { DrainingWorker, TaskRuntime } from "../../client/tasks/runtime.ts";
import { lastStepMsOf, tasksStopMsMax } from "./deadlines.ts";
import { listNames } from "./stop.ts";

export interface DrainConfig {
  /** Undefined without `grace`. */
  readonly graceMs: number | undefined;
  readonly isAlone: boolean;
  /** Starts the hand-over, and returns the limit of the wait for the jobs. */
  readonly startHandOver: () => number;
  /** Called when a wait that `startHandOver` began has ended. */
  readonly onEnd: () => void;
  /** Must not throw. */
  readonly log: Logger;
}

export class JobDrain {
  readonly #runtime: TaskRuntime;
  readonly #config: DrainConfig;
  readonly #cancellation = new AbortController();
  #ended: Promise<void> | null = null;
  #hasCut = false;
  #hasWarned = false;

  constructor(runtime: TaskRuntime, config: DrainConfig) {
    this.#runtime = runtime;
    this.#config = config;
  }

  /** Whether jobs still ran at the end of the wait. Nothing should wait long for them again. */
  get hasCut(): boolean {
    return this.#hasCut;
  }

  get #isObeyed(): boolean {
    return this.#config.graceMs !== undefined && !this.#config.isAlone;
  }

  get #busyWorkers(): DrainingWorker[] {
    return [...this.#runtime.drainingWorkers].filter((worker) => worker.jobIds().length > 0);
  }

  /** Resolves when the node may stop. Null if there is nothing to wait for. Later calls share the wait. */
  start(): Promise<void> | null {
    if (this.#isObeyed && this.#runtime.drainingWorkers.size > 0) this.#ended ??= this.#drain();
    return this.#ended;
  }

  /** For an instance without a wait of its own, while the process waits for another instance. */
  stopTakingWork(): void {
    if (this.#ended === null) void this.#runtime.stopTakingWork();
  }

  /** Ends the wait at once. */
  cancel(): void {
    if (this.#ended === null) return;
    this.#cancellation.abort();
    this.#cut("A second signal has ended the wait");
  }

  /** Call it when the node stops. Logs the running jobs of an instance that does not obey `drain`. */
  warnOfIgnoredDrain(): void {
    if (this.#isObeyed) return;
    this.#warnOfCut(
      this.#config.isAlone
        ? "An instance that runs alone does not wait. Await worker.stop() before close(), or set `peers` and `grace`"
        : "Set `grace` (BALSA_GRACE_PERIOD), so that the stop waits for them",
    );
  }

  async #drain(): Promise<void> {
    const { startHandOver, onEnd, graceMs, log } = this.#config;
    const { signal } = this.#cancellation;
    const stopped = this.#runtime.stopTakingWork();
    const busy = this.#busyWorkers;
    if (busy.length > 0) {
      const waitMs = Math.min(startHandOver(), Math.max(...busy.map(({ drainMs }) => drainMs)) + tasksStopMsMax);
      log.warn(`waiting up to ${Math.round(waitMs / 100) / 10} s for these jobs: ${describeJobs(busy)}`);
      await sleep(waitMs, signal, { until: Promise.all(busy.map(({ ended }) => ended)) });
      this.#cut("Jobs get half of `grace`, so allow a longer grace period");
    }
    // Finished items are acknowledged, and the others return to their queues without losing an attempt.
    await sleep(lastStepMsOf(graceMs), signal, { until: stopped });
    if (busy.length > 0) onEnd();
  }

  #cut(reason: string): void {
    this.#hasCut ||= this.#busyWorkers.length > 0;
    this.#warnOfCut(reason);
    for (const { interrupt, task } of this.#runtime.drainingWorkers) interrupt.abort(task.signal.reason);
  }

  #warnOfCut(reason: string): void {
    const cut = this.#busyWorkers.filter(({ interrupt }) => !interrupt.signal.aborted);
    if (cut.length === 0 || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#config.log.warn(`these jobs are cut despite their \`drain\`: ${describeJobs(cut)}. ${reason}`);
  }
}

function describeJobs(workers: readonly DrainingWorker[]): string {
  return listNames(
    workers.flatMap(({ task, jobIds }) => jobIds().map((id) => `item ${JSON.stringify(id)} of ${task.label}`)),
  );
}
