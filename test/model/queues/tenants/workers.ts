/**
 * @module
 * The workers of the main queue. A run lasts until a step ends it, so that groups stay at their limits in between.
 */

import type { Random } from "../../../../scripts/stage/random.ts";
import type { Job, Task } from "../../../../src/client/index.ts";
import type { SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { sleep } from "../simulation.ts";
import { Endings, type JobListener, type RunEnd, runEnds } from "./endings.ts";
import { mainQueue, type Value } from "./guarantees.ts";
import type { Run } from "./run.ts";
import type { RunTimes } from "./stop-reference.ts";

const hourMs = 3_600_000;
/** Longer than a worker takes to repeat a request, or to register again after an outage. */
export const recoveryMsMax = 8_000;
/** How long a cancelled run goes on after its signal. The last outlasts the hold. */
const stopLagsMs = [0, 300, 1_500, 1_500, 1_500, 12_000];

interface Worker {
  readonly process: SimulatedProcess;
  readonly task: Task;
  readonly concurrency: number;
  /** Each function ends its job's run. */
  readonly runs: Map<Job, (end: RunEnd) => void>;
  isCutOff: boolean;
}

export class Workers {
  /** When a run has last ended. Its slot is then offered, even if nothing commits. */
  settledAt = 0;
  readonly #processes: SimulatedProcesses;
  readonly #random: Random;
  readonly #listener: JobListener;
  readonly #run: Run;
  readonly #ends: readonly RunEnd[];
  readonly #workers: Worker[];
  /** When each process was last cut off. */
  readonly #cutOffAt = new Map<SimulatedProcess, number>();
  #started = 0;

  constructor(processes: SimulatedProcesses, random: Random, run: Run, listener: JobListener) {
    this.#processes = processes;
    this.#random = random;
    this.#listener = listener;
    this.#run = run;
    this.#ends = runEnds.filter((end) => !run.hasSkewedClocks || !end.includes("postpone"));
    this.#workers = [this.#start(), this.#start()];
  }

  get processes(): SimulatedProcess[] {
    return this.#workers.map(({ process }) => process);
  }

  /** The takes that the current workers have sent. */
  get takes(): number {
    return this.processes.flatMap(({ requests }) => requests).filter((request) => request.endsWith("/take")).length;
  }

  get hasFreeSlot(): boolean {
    return this.#workers.some(({ isCutOff, runs, concurrency }) => !isCutOff && runs.size < concurrency);
  }

  /** Ends each run with this probability. */
  endRuns(probability: number, ends: readonly RunEnd[] = this.#ends): void {
    for (const { runs } of this.#workers)
      for (const [job, end] of runs)
        if (!this.#isStopping(job) && this.#random.next() < probability) end(this.#random.pick(ends));
  }

  /** Lets each of these runs make a call that ends its attempt. */
  endByCalls(isChosen: (job: Job) => boolean): void {
    const calls = this.#ends.filter((end) => /done|postpone/.test(end));
    for (const { runs } of this.#workers)
      for (const [job, end] of runs) if (!this.#isStopping(job) && isChosen(job)) end(this.#random.pick(calls));
  }

  async disturb(): Promise<void> {
    const worker = this.#random.pick(this.#workers);
    const { process } = worker;
    const fault = this.#random.pick(["stop", "crash", "outage"]);
    if (worker.isCutOff) return;
    if (fault === "stop") await worker.task.stop();
    process.disconnect();
    this.#cutOffAt.set(process, process.clock.now());
    if (fault !== "outage") {
      process.client.close();
      this.#workers[this.#workers.indexOf(worker)] = this.#start();
      return;
    }
    worker.isCutOff = true;
    // The longer outage outlasts the worker's lease.
    void sleep(this.#processes.clock, this.#random.pick([300, 3_000])).then(() => {
      worker.isCutOff = false;
      return process.reconnect();
    });
  }

  stop(): Promise<unknown> {
    return Promise.all(this.#workers.map(({ task }) => task.stop()));
  }

  /** Such a run ends only after its signal. */
  #isStopping(job: Job): boolean {
    return this.#run.hasControls === true && this.#listener.isCancelled(job);
  }

  #start(): Worker {
    const random = this.#random;
    const { hasFewSlots, hasSkewedClocks, hasControls, globalConcurrency, queueRate: rate } = this.#run;
    const process = this.#processes.add();
    if (hasSkewedClocks) process.skewMs = this.#started++ % 2 === 0 ? hourMs : -hourMs;
    const concurrency = hasFewSlots ? 1 : random.pick(hasControls ? [3, 8] : [1, 1, 3, 8]);
    const runs: Worker["runs"] = new Map();
    const endings = new Endings(process, random, this.#listener);
    const { clock } = this.#processes;
    const wasCutOff = (since: number): boolean => (this.#cutOffAt.get(process) ?? -Infinity) > since - recoveryMsMax;
    const run = async (value: Value, job: Job): Promise<void> => {
      const times: RunTimes = { wasCutOff };
      this.#listener.onJob(value, job, times);
      const { promise, resolve } = Promise.withResolvers<RunEnd>();
      runs.set(job, resolve);
      // A run may overlook that it has lost its item.
      const last = random.pick(this.#ends.filter((end) => end !== "return"));
      job.signal.addEventListener("abort", () => {
        times.signalledAt = clock.now();
        const end = random.pick(["abort", "abort", last] as const);
        if (hasControls && /cancelled/.test(String(job.signal.reason)))
          clock.setTimer(random.pick(stopLagsMs), () => resolve(end));
        else resolve(end);
      });
      await endings
        .end(value, job, await promise.finally(() => runs.delete(job)))
        .finally(() => (times.settledAt = this.settledAt = clock.now()));
    };
    const keep = random.pick([undefined, undefined, "3h"]);
    const backoff = hasSkewedClocks ? "0ms" : "200ms";
    const options = {
      concurrency,
      globalConcurrency,
      keep,
      rate,
      ttl: "2s",
      timeout: "1h",
      backoff,
      onError: endings.onError,
    };
    const task = process.client.queue<Value>(mainQueue).work(run, options);
    return { process, concurrency, runs, isCutOff: false, task };
  }
}
