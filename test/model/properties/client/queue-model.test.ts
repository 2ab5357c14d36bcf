/**
 * @module
 * Random calls, ends of runs, stops, crashes and clock steps on a work queue, compared with a reference after each.
 */

import { expect } from "chai";
import fc from "fast-check";
import { describe, it } from "mocha";
import { BalsaError } from "../../../../src/base/errors/balsa-error.ts";
import { type BalsaClient, PermanentError, type Queue, type Task } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { type HeldRun, queueStage } from "../../../support/client/queue-stage.ts";
import { failureOf } from "../../../support/until.ts";
import { type Addition, ReferenceQueue, type Rules } from "./queue-reference.ts";

type RunEnd = "finish" | "done" | "error" | "permanent" | "full";

type Step =
  | ({ readonly kind: "add" } & Addition)
  /** Replaces a running item. */
  | { readonly kind: "change"; readonly run: number; readonly addition: Addition }
  | { readonly kind: "remove" | "retry" | "cancel"; readonly id: string }
  | { readonly kind: "clear"; readonly state: "waiting" | "dead" | "done" }
  | { readonly kind: RunEnd | "stop" | "crash" | "abort"; readonly choice: number }
  | { readonly kind: "advance"; readonly ms: number }
  | { readonly kind: "pause" | "resume" | "work" };

const ids = ["a", "b", "c", "d", "é/ü", "-delayed"];
const workersMax = 3;

const id = fc.constantFrom(...ids);
const choosing = (...kinds: Extract<Step, { choice: number }>["kind"][]): fc.Arbitrary<Step> =>
  fc.record({ kind: fc.constantFrom(...kinds), choice: fc.nat(11) });
const addition = fc.record({
  kind: fc.constant("add" as const),
  id,
  delayMs: fc.constantFrom(0, 0, 500, 2_000),
  priority: fc.constantFrom(0, 0, 1, 100, -1, -100),
  mode: fc.constantFrom("id", "replace", "deduplication"),
});
const step = fc.oneof(
  { weight: 8, arbitrary: addition },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("change" as const), run: fc.nat(11), addition }) },
  { weight: 5, arbitrary: choosing("finish", "finish", "done", "error", "error", "permanent") },
  { weight: 3, arbitrary: choosing("full") },
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant("advance" as const), ms: fc.constantFrom(1, 499, 1_000, 2_000) }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constantFrom("work", "work", "work", "pause", "resume", "resume") }) },
  { weight: 2, arbitrary: choosing("stop", "crash", "crash") },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom("remove", "retry", "cancel"), id }) },
  { weight: 1, arbitrary: choosing("abort") },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("clear" as const), state: fc.constantFrom("waiting", "dead", "done") }),
  },
);
const rules = fc.record({
  attempts: fc.constantFrom(2, 3),
  backoffMs: fc.constant(500),
  keepMs: fc.constantFrom(0, 1_500),
  keepDeadMs: fc.constantFrom(Number.POSITIVE_INFINITY, 1_500),
  concurrency: fc.constantFrom(1, 2, 3),
  globalConcurrency: fc.constantFrom(Number.POSITIVE_INFINITY, 2, 3),
});

interface Worker {
  readonly number: number;
  readonly client: BalsaClient;
  readonly task: Task;
}

interface Run extends HeldRun {
  readonly worker: number;
  readonly startedAt: number;
}

/** Applies each step to the reference first, because a run may start before the real call has returned. */
class Comparison {
  readonly #cluster: MemoryCluster;
  readonly #queue: Queue<number>;
  readonly #reference: ReferenceQueue;
  readonly #rules: Rules;
  #workers: Worker[] = [];
  #runs: Run[] = [];
  readonly #started: Run[] = [];
  #serial = 0;

  constructor(cluster: MemoryCluster, rules: Rules) {
    this.#cluster = cluster;
    this.#queue = cluster.client.queue("q");
    this.#reference = new ReferenceQueue(rules, cluster.now.getTime());
    this.#rules = rules;
  }

  async run(steps: readonly Step[]): Promise<void> {
    try {
      for (const each of steps) {
        await this.#apply(each);
        await this.#cluster.advance(0);
        await this.#compare();
      }
    } finally {
      for (const { finish } of [...this.#runs, ...this.#started]) finish();
    }
  }

  async #apply(step: Step): Promise<void> {
    const [queue, reference] = [this.#queue, this.#reference];
    switch (step.kind) {
      case "add":
        return await this.#add(step);
      case "change": {
        const { id } = this.#runs[step.run % this.#runs.length]?.job ?? step.addition;
        return await this.#add({ ...step.addition, id, mode: "replace" });
      }
      case "remove":
        return void expect(await queue.remove(step.id)).to.equal(reference.remove(step.id));
      case "cancel":
        return await this.#cancel(step.id, step.id.length);
      case "abort":
        return await this.#cancel(this.#runs[step.choice % this.#runs.length]?.job.id ?? "a", step.choice);
      case "clear":
        return void expect(await queue.clear(step.state)).to.equal(reference.clear(step.state));
      case "retry":
        return void expect(await this.#retry(step.id)).to.equal(reference.retry(step.id));
      case "pause":
      case "resume":
        reference.isPaused = step.kind === "pause";
        return await queue[step.kind]();
      case "advance":
        return await this.#cluster.advance(step.ms);
      case "work":
        return this.#addWorker();
      case "stop":
      case "crash":
        return await this.#endWorker(step.kind, step.choice);
      case "finish":
      case "done":
      case "error":
      case "permanent":
      case "full":
        return await this.#endRun(step.kind, step.choice);
    }
  }

  async #add(addition: Addition): Promise<void> {
    const { id, delayMs, priority, mode } = addition;
    const value = ++this.#serial;
    const added = this.#reference.add(addition, value);
    const naming = mode === "deduplication" ? { deduplication: { id } } : { id, replace: mode === "replace" };
    const results = await this.#queue.addMany([{ value, delay: `${delayMs}ms`, priority, ...naming }]);
    expect(results).to.deep.equal([{ id, added }]);
  }

  /** A cancelled run ends in any way, which must change nothing. */
  async #cancel(id: string, choice: number): Promise<void> {
    const expected = this.#reference.cancel(id);
    expect(await this.#queue.cancel(id)).to.equal(expected);
    const run = this.#runs.find(({ job }) => job.id === id);
    this.#runs = this.#runs.filter((each) => each !== run);
    if (run === undefined) return;
    if (choice % 3 === 0) expect(await failureOf(run.job.done())).to.include({ code: "PRECONDITION_FAILED" });
    if (choice % 2 === 0) run.finish();
    else run.fail(new Error("after the cancellation"));
  }

  async #compare(): Promise<void> {
    const reference = this.#reference;
    for (const run of this.#started.splice(0).sort((one, other) => one.job.fence - other.job.fence)) {
      this.#runs.push(run);
      reference.now = run.startedAt;
      reference.start(run.worker, run.job.id, { value: run.value, attempt: run.job.attempt });
    }
    reference.now = this.#cluster.now.getTime();
    reference.endStep(this.#workers.map(({ number }) => number));
    const items = await Promise.all(ids.map((id) => this.#queue.get(id)));
    const found = items.map((item) => item && { state: item.state, value: item.value, attempts: item.attempts });
    reference.expireDead((id) => found[ids.indexOf(id)] === undefined, this.#workers.length > 0);
    expect(found).to.deep.equal(ids.map((id) => reference.get(id)));
    expect(await this.#queue.counts()).to.deep.equal(reference.counts());
    expect(await this.#queue.oldestWaitMs()).to.equal(reference.oldestWaitMs());
  }

  #addWorker(): void {
    if (this.#workers.length === workersMax) return;
    const { attempts, backoffMs, keepMs, keepDeadMs, concurrency, globalConcurrency } = this.#rules;
    const [number, client] = [++this.#serial, this.#cluster.connect()];
    const task = client.queue("q").work(
      (value, job) =>
        new Promise<void>((finish, fail) => {
          job.signal.addEventListener("abort", () => fail(job.signal.reason));
          this.#started.push({ value, job, finish, fail, worker: number, startedAt: this.#cluster.now.getTime() });
        }),
      {
        attempts,
        concurrency,
        backoff: `${backoffMs}ms`,
        keep: `${keepMs}ms`,
        keepDead: Number.isFinite(keepDeadMs) ? `${keepDeadMs}ms` : undefined,
        globalConcurrency: Number.isFinite(globalConcurrency) ? globalConcurrency : undefined,
        onError: () => undefined,
      },
    );
    this.#workers.push({ number, client, task });
  }

  async #endRun(kind: RunEnd, choice: number): Promise<void> {
    const [run] = this.#runs.splice(choice % this.#runs.length, 1);
    if (run === undefined) return;
    if (kind === "full") {
      this.#reference.lackSpace(run.worker, run.job.id);
      return run.fail(new BalsaError("STORAGE_FULL", kind));
    }
    if (kind === "error" || kind === "permanent") {
      this.#reference.fail(run.job.id, kind);
      return run.fail(kind === "error" ? new Error(kind) : new PermanentError(kind));
    }
    this.#reference.finish(run.job.id);
    if (kind === "done") await run.job.done();
    run.finish();
  }

  async #endWorker(kind: "stop" | "crash", choice: number): Promise<void> {
    const [worker] = this.#workers.splice(choice % this.#workers.length, 1);
    if (worker === undefined) return;
    const own = this.#runs.filter((run) => run.worker === worker.number);
    this.#runs = this.#runs.filter((run) => !own.includes(run));
    for (const { job } of own) {
      if (kind === "stop") this.#reference.giveBack(job.id);
      else this.#reference.fail(job.id, "crash");
    }
    if (kind === "stop") return await worker.task.stop();

    const { client } = this.#cluster;
    const held = own[0] && (await client.getItem(own[0].job.held.key));
    this.#cluster.disconnect(worker.client);
    worker.client.close();
    if (held?.lease) await client.leases.revoke(held.lease);
    // Busy workers record the failed attempts later. This call does it now, which fixes the start of their backoff.
    await this.#retry("unknown");
  }

  async #retry(id: string): Promise<boolean> {
    try {
      await this.#queue.retry(id);
      return true;
    } catch (cause) {
      expect(cause).to.have.property("code", "KEY_NOT_FOUND");
      return false;
    }
  }
}

describe("a work queue under random steps", () => {
  const stage = queueStage();
  const steps = fc.array(step, { minLength: 60, maxLength: 60 });

  for (const isOldCluster of [false, true]) {
    it(`behaves as its reference, ${isOldCluster ? "below" : "at"} cluster version 10`, async function () {
      this.timeout(120_000);
      stage.isOldCluster = isOldCluster;
      const property = fc.asyncProperty(rules, steps, async (rules, steps) => {
        await using cluster = await memoryCluster({ now: new Date("2030-01-01") });
        await new Comparison(cluster, { ...rules, isOldCluster }).run(steps);
      });
      await fc.assert(property, { numRuns: isOldCluster ? 3 : 8, endOnFailure: true });
    });
  }
});
