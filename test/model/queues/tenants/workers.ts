/**
 * @module
 * The workers of the main queue. A run lasts until a step ends it, so that groups stay at their limits in between.
 */

import type { Random } from "../../../../scripts/stage/random.ts";
import { type Job, PermanentError, type Task } from "../../../../src/client/index.ts";
import type { SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { sleep } from "../simulation.ts";
import { mainQueue, type Value } from "./guarantees.ts";

type RunEnd = "return" | "done" | "error" | "permanent";

interface Worker {
  readonly process: SimulatedProcess;
  readonly task: Task;
  readonly concurrency: number;
  /** Each function ends a run. */
  readonly runs: Set<(end: RunEnd) => void>;
  isCutOff: boolean;
}

export class Workers {
  readonly #processes: SimulatedProcesses;
  readonly #random: Random;
  readonly #onJob: (value: Value, job: Job) => void;
  readonly #slots: readonly number[];
  readonly #workers: Worker[];

  constructor(
    processes: SimulatedProcesses,
    random: Random,
    slots: readonly number[],
    onJob: (value: Value, job: Job) => void,
  ) {
    this.#processes = processes;
    this.#random = random;
    this.#onJob = onJob;
    this.#slots = slots;
    this.#workers = [this.#start(), this.#start()];
  }

  get hasFreeSlot(): boolean {
    return this.#workers.some(({ isCutOff, runs, concurrency }) => !isCutOff && runs.size < concurrency);
  }

  pick(): SimulatedProcess {
    return this.#random.pick(this.#workers).process;
  }

  /** Ends each run with this probability. */
  endRuns(
    probability: number,
    ends: readonly RunEnd[] = ["return", "return", "done", "error", "error", "permanent"],
  ): void {
    for (const { runs } of this.#workers)
      for (const end of runs) if (this.#random.next() < probability) end(this.#random.pick(ends));
  }

  async disturb(): Promise<void> {
    const worker = this.#random.pick(this.#workers);
    const { process } = worker;
    const fault = this.#random.pick(["stop", "crash", "outage"]);
    if (worker.isCutOff) return;
    if (fault === "stop") await worker.task.stop();
    process.disconnect();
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

  #start(): Worker {
    const process = this.#processes.add();
    const concurrency = this.#random.pick(this.#slots);
    const runs: Worker["runs"] = new Set();
    const run = async (value: Value, job: Job): Promise<void> => {
      this.#onJob(value, job);
      let resolve: (end: RunEnd) => void = () => undefined;
      const end = await new Promise<RunEnd>((given) => {
        resolve = given;
        runs.add(resolve);
        job.signal.addEventListener("abort", () => resolve("error"));
      });
      runs.delete(resolve);
      job.signal.throwIfAborted();
      if (end === "done") await job.done();
      else if (end !== "return") throw end === "error" ? new Error(end) : new PermanentError(end);
    };
    const keep = this.#random.pick([undefined, undefined, "1h"]);
    const options = { concurrency, keep, ttl: "2s", timeout: "1h", backoff: "200ms", onError: () => undefined };
    return {
      process,
      concurrency,
      runs,
      isCutOff: false,
      task: process.client.queue<Value>(mainQueue).work(run, options),
    };
  }
}
