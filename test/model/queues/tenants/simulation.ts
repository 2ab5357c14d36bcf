/**
 * @module
 * Runs random calls, ends of runs and faults on the node of `memoryCluster`, and lets the reference check each commit.
 */

import { Random } from "../../../../scripts/stage/random.ts";
import type { Job } from "../../../../src/client/index.ts";
import type { SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { advanceUntil, disturbRequests, withProcesses } from "../simulation.ts";
import { Calls } from "./calls.ts";
import { Commit } from "./commit.ts";
import type { JobListener } from "./endings.ts";
import { check, checkEqual, finallyQueues, mainQueue, otherQueue, type Value } from "./guarantees.ts";
import { checkBatchListing, checkDelayed, checkGroup, checkPostponed } from "./listings.ts";
import { pauseLagMs } from "./pause-reference.ts";
import { Reference } from "./reference.ts";
import type { Run } from "./run.ts";
import type { RunTimes } from "./stop-reference.ts";
import { recoveryMsMax, Workers } from "./workers.ts";

const drainedItemsMax = 100;
const drainStepsMax = 400;
const calmSteps = 24;
const pollMs = 250;

/** Returns the kinds of events that have happened. Throws the first `Violation`. */
export function simulate(run: Run): Promise<ReadonlySet<string>> {
  return withProcesses(run.seed, async (processes) => {
    const simulation = new Simulation(processes, run);
    if (run.hasBacklog) await simulation.flood();
    if (run.hasLargeBatches) await simulation.cancelLargeBatches();
    if (run.hasControls) await simulation.controlCalmly();
    else if (run.hasRates) await simulation.runCalmly();
    for (let step = 0; step < run.steps; step++) await simulation.step();
    if (run.hasRates) await simulation.recover();
    if (run.hasRates) await (run.hasControls ? simulation.controlCalmly() : simulation.runCalmly());
    return await simulation.finish();
  });
}

class Simulation implements JobListener {
  readonly #processes: SimulatedProcesses;
  readonly #random: Random;
  readonly #reference: Reference;
  readonly #calls: Calls;
  readonly #workers: Workers;
  readonly #hasControls: boolean;
  readonly #caller: SimulatedProcess;
  /** Has no faults. */
  readonly #observer: SimulatedProcess;
  /** The commits that the reference has not seen, and the checks that wait for them. */
  readonly #commits: Commit[] = [];
  readonly #checks: (() => void)[] = [];
  /** The time of the last commit. */
  #changedAt = 0;

  constructor(processes: SimulatedProcesses, run: Run) {
    this.#processes = processes;
    this.#random = new Random(run.seed);
    const { queueRate, globalConcurrency, hasSkewedClocks, hasControls = false } = run;
    this.#hasControls = hasControls;
    this.#reference = new Reference({ queueRate, globalConcurrency, hasEqualClocks: !hasSkewedClocks });
    this.#caller = processes.add();
    this.#observer = processes.add();
    this.#calls = new Calls(processes, this.#reference, this.#random, run);
    this.#workers = new Workers(processes, this.#random, run, this);
    this.#observer.client.queue<Value>(otherQueue).work((value, job) => this.onJob(value, job));
    // The watch fails when its client is closed. If it failed earlier, the reference would disagree with the records.
    this.#watch().catch(() => undefined);
  }

  onJob(value: Value, job: Job, times?: RunTimes): void {
    const { stops, attempts } = this.#reference;
    const now = this.#processes.clock.now();
    if (times !== undefined) stops.addRun(job, times);
    this.#checks.push(() => {
      checkEqual("a job shows its group and batch", job.group, value.group?.id);
      // A client of 0.13 leaves the item in its batch.
      if (!value.isReplacement) checkEqual("a job shows its group and batch", job.batchId, value.batch?.id);
      this.#reference.batches.checkJob(value, job.batch);
      stops.checkLastStep(value, now);
      attempts.checkJob(job);
    });
  }

  isCancelled(job: Job): boolean {
    return this.#reference.stops.isCancelled(job);
  }

  readonly onCall: JobListener["onCall"] = (value, call) => {
    if (call.outcome === "applied") this.#reference.note(value, call.kind);
    this.#checks.push(() => this.#reference.attempts.checkCall(call));
  };

  onFalseReport(error: unknown): void {
    this.#checks.push(() => check("a postponed attempt does not count", false, `the worker reports ${String(error)}`));
  }

  async flood(): Promise<void> {
    await advanceUntil(this.#processes.clock, this.#calls.flood(this.#caller));
    await this.#advance(2 * pollMs);
    await this.#awaitStarts();
  }

  async cancelLargeBatches(): Promise<void> {
    const { batches } = this.#calls;
    for (const id of [...finallyQueues.keys()].slice(0, 2)) {
      await this.step(() => batches.addLarge(this.#caller, id));
      await this.step(() => batches.cancel(this.#caller, id));
    }
  }

  async step(call: () => Promise<unknown> = () => this.#calls.step(this.#caller)): Promise<void> {
    const random = this.#random;
    await disturbRequests(random.pick([this.#caller, random.pick(this.#workers.processes)]), random);
    // The call races with the runs that end in the same step.
    const work = Promise.all([call(), random.below(7) === 0 && this.#workers.disturb()]);
    // Chance alone would seldom let these jobs make such a call.
    const isRare = (job: Job): boolean => job.batch !== undefined || this.#reference.attempts.isSuperseded(job);
    if (random.below(2) === 0) this.#workers.endByCalls(isRare);
    this.#workers.endRuns(random.pick([0, 0.3, 0.8]));
    await advanceUntil(this.#processes.clock, work);
    await this.#advance(random.pick([0, 0, pollMs]));
    this.#calls.verify?.();
    const queue = this.#observer.client.queue<Value>(mainQueue);
    if (random.below(5) === 0) await checkBatchListing(queue, this.#reference, random.pick([...finallyQueues.keys()]));
    if (this.#hasControls) await this.#checkStatus();
    if (random.below(2) === 0) await this.#awaitStarts();
  }

  /** Ends all faults, and their effects. */
  async recover(): Promise<void> {
    for (const process of this.#workers.processes) process.onNext(() => false, "delay");
    const observer = this.#observer;
    const resumed = this.#hasControls
      ? this.#calls.controls.complete(observer)
      : observer.client.queue(mainQueue).resume();
    await advanceUntil(this.#processes.clock, resumed);
    await this.#advance(recoveryMsMax);
  }

  /** A fault may delay an item for longer than a window. Without faults, it starts at once, and no take is in vain. */
  async runCalmly(): Promise<void> {
    const { clock } = this.#processes;
    await advanceUntil(clock, this.#calls.fill(this.#observer));
    for (let step = 0; step < calmSteps; step++) {
      this.#workers.endRuns(0.8, ["return", "return", "done", "error"]);
      await this.#rest();
      await this.#awaitStarts(pollMs);
    }
    await checkDelayed(this.#observer.client.queue<Value>(mainQueue), this.#reference, clock.now());
  }

  /** Without faults, items start within a second of the end of a pause, or of a cancelled run. */
  async controlCalmly(): Promise<void> {
    const { clock } = this.#processes;
    const [{ stops }, { controls }] = [this.#reference, this.#calls];
    stops.isCalm = true;
    for (let step = 0; step < calmSteps; step++) {
      await advanceUntil(clock, controls.topUp(this.#observer));
      await this.#advance(0);
      await advanceUntil(clock, controls.next(this.#observer));
      await this.#rest();
      await this.#checkStatus();
      await this.#awaitStarts(pauseLagMs);
      this.#workers.endRuns(0.4, ["return", "done", "error", "postpone"]);
      for (let rests = 0; rests < 3; rests++) await this.#rest();
      await this.#awaitStarts(pauseLagMs);
    }
    stops.isCalm = false;
  }

  async finish(): Promise<ReadonlySet<string>> {
    const { clock } = this.#processes;
    const { items, keys, events } = this.#reference;
    const queue = this.#observer.client.queue(mainQueue);
    if (items.size > drainedItemsMax) await advanceUntil(clock, queue.clear("waiting"));
    await advanceUntil(clock, Promise.all([this.#hasControls || queue.resume(), this.#calls.complete(this.#observer)]));
    // The records of batches and repeats expire later. The queue keeps its rate, and the keys that wake workers.
    const isLasting = (key: string): boolean =>
      !/\/(?:done|kept|cancelled|worker|repeat\/last)\/|\/(?:counts|changed|repeats|rate)$/.test(key);
    for (let step = 0; step === 0 || (step < drainStepsMax && [...keys].some(isLasting)); step++) {
      this.#workers.endRuns(1, ["return", "done"]);
      if ([...items.values()].some(({ state }) => state === "dead")) await advanceUntil(clock, queue.clear("dead"));
      await this.#advance(pollMs);
      await this.#awaitStarts();
    }
    await advanceUntil(clock, this.#workers.stop());
    const left = [...keys].filter(isLasting);
    check("a drained queue has no key", left.length === 0, left.join(", "));
    return events;
  }

  /** Lets time pass without a call. */
  async #rest(): Promise<void> {
    await this.#advance(0);
    const { hasStopping, wakeTimes, pauses } = this.#reference;
    const [start, takes] = [this.#processes.clock.now(), this.#workers.takes];
    const end = start + pollMs;
    const mayWake = hasStopping || pauses.mayWake(start, end) || wakeTimes.some((time) => time >= start && time <= end);
    await this.#advance(pollMs);
    // A watch that has just been opened reports a commit a little later. A worker that starts several items may pause.
    const quietMs = this.#hasControls ? 2 * pollMs : pollMs;
    const hasChanged = Math.max(this.#changedAt, this.#workers.settledAt) > start - quietMs;
    const polls = mayWake || hasChanged ? 0 : this.#workers.takes - takes;
    check("workers do not poll", polls === 0, `${polls} takes are sent while nothing changes after ${start}`);
  }

  /** A worker that is starting items may commit during these reads, which then prove nothing. */
  async #checkStatus(): Promise<void> {
    const [queue, reference] = [this.#observer.client.queue<Value>(mainQueue), this.#reference];
    const { revision } = reference;
    try {
      for (const id of this.#calls.groupIds) await checkGroup(queue, reference, id, this.#processes.clock.now());
      await checkPostponed(queue, reference);
    } catch (cause) {
      await this.#advance(0);
      if (reference.revision === revision) throw cause;
    }
  }

  async #awaitStarts(waitMsMax = recoveryMsMax): Promise<void> {
    const { clock } = this.#processes;
    for (const start = clock.now(); this.#workers.hasFreeSlot; await this.#advance(pollMs)) {
      const shortfall = this.#reference.shortfall(start);
      if (shortfall === undefined) return;
      check(shortfall.guarantee, clock.now() < start + waitMsMax, shortfall.detail);
    }
  }

  async #advance(ms: number): Promise<void> {
    const reference = this.#reference;
    await this.#processes.clock.advance(ms);
    for (const commit of this.#commits.splice(0)) reference.apply(commit);
    reference.groups.endCommit(reference.keys, this.#processes.clock.now());
    for (const each of this.#checks.splice(0)) each();
    reference.stops.checkSignals(this.#processes.clock.now());
    const queue = this.#observer.client.queue(mainQueue);
    for (const id of reference.batches.takeChanged()) reference.batches.checkRecord(id, await queue.batch(id));
  }

  async #watch(): Promise<void> {
    for await (const change of this.#observer.client.watch({ prefix: "" }, { since: 0 })) {
      this.#changedAt = this.#processes.clock.now();
      if (change.revision !== this.#commits.at(-1)?.revision)
        this.#commits.push(new Commit(change.revision, this.#changedAt));
      this.#commits.at(-1)?.changes.push(change);
    }
  }
}
