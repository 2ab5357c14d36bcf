/**
 * @module
 * Runs random calls, ends of runs and faults on the node of `memoryCluster`, and lets the reference check each commit.
 */

import { Random } from "../../../../scripts/stage/random.ts";
import type { Change, Job } from "../../../../src/client/index.ts";
import type { SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { advanceUntil, disturbRequests, withProcesses } from "../simulation.ts";
import { Calls } from "./calls.ts";
import { check, mainQueue, otherQueue, type Value } from "./guarantees.ts";
import { Reference } from "./reference.ts";
import { Workers } from "./workers.ts";

export interface Run {
  readonly seed: number;
  readonly steps: number;
  /** Whether a client of release 0.13 replaces items. */
  readonly hasOldClient?: boolean;
  /** Whether it starts with a large backlog. */
  readonly hasBacklog?: boolean;
  /** Whether each worker has one slot, so that groups compete for them. */
  readonly hasFewSlots?: boolean | undefined;
}

/** Longer than a worker takes to repeat a request, or to register again after an outage. */
const recoveryMsMax = 8_000;
const drainedItemsMax = 100;
const drainStepsMax = 400;
const pollMs = 250;

/** Returns the kinds of events that have happened. Throws the first `Violation`. */
export function simulate(run: Run): Promise<ReadonlySet<string>> {
  return withProcesses(run.seed, async (processes) => {
    const simulation = new Simulation(processes, run);
    if (run.hasBacklog) await simulation.flood();
    for (let step = 0; step < run.steps; step++) await simulation.step();
    return await simulation.finish();
  });
}

class Simulation {
  readonly #processes: SimulatedProcesses;
  readonly #random: Random;
  readonly #reference = new Reference();
  readonly #calls: Calls;
  readonly #workers: Workers;
  readonly #caller: SimulatedProcess;
  /** Has no faults. */
  readonly #observer: SimulatedProcess;
  /** The commits and jobs that the reference has not seen. */
  readonly #commits: { readonly changes: Change[]; readonly now: number }[] = [];
  readonly #jobs: [Value, Job][] = [];

  constructor(processes: SimulatedProcesses, { seed, hasOldClient = false, hasFewSlots }: Run) {
    const onJob = (value: Value, job: Job): void => void this.#jobs.push([value, job]);
    this.#processes = processes;
    this.#random = new Random(seed);
    this.#caller = processes.add();
    this.#observer = processes.add();
    this.#calls = new Calls(processes, this.#reference, this.#random, hasOldClient);
    this.#workers = new Workers(processes, this.#random, hasFewSlots ? [1] : [1, 1, 3, 8], onJob);
    this.#observer.client.queue<Value>(otherQueue).work(onJob);
    // The watch fails when its client is closed. If it failed earlier, the reference would disagree with the records.
    this.#watch().catch(() => undefined);
  }

  async flood(): Promise<void> {
    await advanceUntil(this.#processes.clock, this.#calls.flood(this.#caller));
    await this.#advance(2 * pollMs);
    await this.#awaitLimits();
  }

  async step(): Promise<void> {
    const random = this.#random;
    await disturbRequests(random.pick([this.#caller, this.#workers.pick()]), random);
    // The call races with the runs that end in the same step.
    const work = Promise.all([this.#calls.step(this.#caller), random.below(7) === 0 && this.#workers.disturb()]);
    this.#workers.endRuns(random.pick([0, 0.3, 0.8]));
    await advanceUntil(this.#processes.clock, work);
    await this.#advance(random.pick([0, 0, pollMs]));
    this.#calls.verify?.();
    if (random.below(2) === 0) await this.#awaitLimits();
  }

  async finish(): Promise<ReadonlySet<string>> {
    const { clock } = this.#processes;
    const { items, keys, events } = this.#reference;
    const queue = this.#observer.client.queue(mainQueue);
    if (items.size > drainedItemsMax) await advanceUntil(clock, queue.clear("waiting"));
    await advanceUntil(clock, Promise.all([queue.resume(), this.#calls.complete(this.#observer)]));
    // A finished batch keeps its record, and the workers have their keys.
    const isLasting = (key: string): boolean => !/\/(?:done|kept|cancelled|worker)\/|\/counts$|\/changed$/.test(key);
    for (let step = 0; step === 0 || (step < drainStepsMax && [...keys].some(isLasting)); step++) {
      this.#workers.endRuns(1, ["return", "done"]);
      if ([...items.values()].some(({ state }) => state === "dead")) await advanceUntil(clock, queue.clear("dead"));
      await this.#advance(pollMs);
      await this.#awaitLimits();
    }
    await advanceUntil(clock, this.#workers.stop());
    const left = [...keys].filter(isLasting);
    check("a drained queue has no key", left.length === 0, left.join(", "));
    return events;
  }

  async #awaitLimits(): Promise<void> {
    const { groups } = this.#reference;
    const { clock } = this.#processes;
    for (
      const start = clock.now();
      this.#workers.hasFreeSlot && !this.#reference.isPaused;
      await this.#advance(pollMs)
    ) {
      const shortfall = groups.shortfall(start);
      if (shortfall === undefined) return;
      check("the limit is reached", clock.now() < start + recoveryMsMax, shortfall);
    }
  }

  async #advance(ms: number): Promise<void> {
    const reference = this.#reference;
    await this.#processes.clock.advance(ms);
    for (const { changes, now } of this.#commits.splice(0)) reference.apply(changes, now);
    for (const [value, job] of this.#jobs.splice(0)) {
      check("a job shows its group and batch", job.group === value.group?.id, `${job.group} for ${value.group?.id}`);
      reference.batches.checkJob(value, job.batch);
    }
    const queue = this.#observer.client.queue(mainQueue);
    for (const id of reference.batches.takeChanged()) reference.batches.checkRecord(id, await queue.batch(id));
  }

  async #watch(): Promise<void> {
    for await (const change of this.#observer.client.watch({ prefix: "balsa/queue/" }, { since: 0 })) {
      const last = this.#commits.at(-1)?.changes;
      if (last?.[0]?.revision === change.revision) last.push(change);
      else this.#commits.push({ changes: [change], now: this.#processes.clock.now() });
    }
  }
}
