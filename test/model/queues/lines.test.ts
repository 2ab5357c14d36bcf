/**
 * @module
 * The workload and the reference of `npm run prove -- lines`, on the node of `memoryCluster`. Workers stop, crash and are
 * cut off, requests are delayed, responses are lost, and the clocks of callers and workers are an hour apart.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { eventKinds, History } from "../../../scripts/prove/apps/lines/history.ts";
import { Caller, hourMs, isDrained, keysLeft, startWorker } from "../../../scripts/prove/apps/lines/workload.ts";
import { Random } from "../../../scripts/stage/random.ts";
import { type Task } from "../../../src/client/index.ts";
import { Lines } from "../../../src/kv/queue/lines.ts";
import type { SimulatedProcess, SimulatedProcesses } from "../../support/client/simulated-processes.ts";
import { testSeed } from "../../support/host/seed.ts";
import { advanceUntil, disturbRequests, sleep, withProcesses } from "./simulation.ts";

const skews = [-hourMs, 0, hourMs];
const drainSecondsMax = 60;

class Simulation {
  readonly #processes: SimulatedProcesses;
  readonly #random: Random;
  readonly #caller: Caller;
  readonly #callers: readonly SimulatedProcess[];
  /** One for each clock. Only the worker that is ahead sees the end of its own backoff in time. */
  readonly #workers: { readonly process: SimulatedProcess; readonly task: Task }[];
  #isCrashDue = false;

  constructor(processes: SimulatedProcesses, seed: number) {
    this.#processes = processes;
    this.#random = new Random(seed);
    this.#caller = new Caller(new Random(-seed));
    this.#callers = skews.map((skewMs) => Object.assign(processes.add(), { skewMs }));
    this.#workers = skews.map((skewMs) => this.#startWorker(skewMs));
  }

  async step(): Promise<void> {
    const random = this.#random;
    const caller = random.pick(this.#callers);
    await disturbRequests(random.pick([caller, random.pick(this.#workers).process]), random);
    // The call races with the runs that end in the same step.
    const called = sleep(this.#processes.clock, random.pick([0, 5, 30])).then(() => this.#caller.step(caller.client));
    await advanceUntil(this.#processes.clock, Promise.all([called, random.below(8) === 0 && this.#disturbWorker()]));
  }

  async finish(): Promise<{ readonly history: History; readonly left: readonly string[] }> {
    const { client } = this.#processes.add();
    for (let second = 0; second < drainSecondsMax && !(await isDrained(client)); second++)
      await this.#processes.clock.advance(1_000);
    await advanceUntil(this.#processes.clock, Promise.all(this.#workers.map(({ task }) => task.stop())));
    return { left: await keysLeft(client), history: await History.read(client, this.#caller.added) };
  }

  async #disturbWorker(): Promise<void> {
    const worker = this.#random.pick(this.#workers);
    const fault = this.#random.pick(["stop", "crash", "outage"]);
    if (fault === "crash") this.#isCrashDue = true;
    else if (fault === "stop") await worker.task.stop().then(() => this.#replace(worker.process));
    else {
      worker.process.disconnect();
      // The longer outage outlasts the worker's lease.
      void sleep(this.#processes.clock, this.#random.pick([300, 3_000])).then(() => worker.process.reconnect());
    }
  }

  #replace(process: SimulatedProcess): void {
    process.disconnect();
    process.client.close();
    this.#workers[skews.indexOf(process.skewMs)] = this.#startWorker(process.skewMs);
  }

  #startWorker(skewMs: number): { process: SimulatedProcess; task: Task } {
    const process = Object.assign(this.#processes.add(), { skewMs });
    const task = startWorker(process.client, {
      name: "worker",
      random: new Random(this.#random.below(2 ** 31)),
      keep: this.#random.pick([undefined, undefined, "3h"]),
      sleep: (ms) => sleep(this.#processes.clock, ms),
      onFront: () => {
        if (this.#isCrashDue) this.#replace(process);
        this.#isCrashDue = false;
      },
    });
    return { process, task };
  }
}

function simulate(seed: number, steps: number): ReturnType<Simulation["finish"]> {
  return withProcesses(seed, async (processes) => {
    const simulation = new Simulation(processes, seed);
    for (let step = 0; step < steps; step++) await simulation.step();
    return await simulation.finish();
  });
}

describe("a queue's lines under random steps", () => {
  const shipped = { join: Reflect.get(Lines.prototype, "join"), leave: Reflect.get(Lines.prototype, "leave") };
  const faultsOfShortRun = async () => (await simulate(1, 10)).history.faults.map(({ kind }) => kind);
  afterEach(() => void Object.assign(Lines.prototype, shipped));

  it("run in order, commit each done once, never get stuck, and leave no key", async () => {
    const { history, left } = await simulate(1, 80);
    expect(history.faults).to.deep.equal([]);
    expect(left).to.deep.equal([]);
    expect([...history.events.keys()]).to.include.members([...eventKinds]);
  }).timeout(120_000);

  it("do so in a longer run, with the suite's seed @slow", async () => {
    const { history, left } = await simulate(testSeed + 1, 400);
    expect([...history.faults, ...left]).to.deep.equal([]);
    expect(history.events.get("done")).to.be.above(0);
  }).timeout(300_000);

  it("expose a state machine that advances a line too early", async () => {
    const lastIds = new Map<string, string>();
    Lines.prototype.join = function* (item, position) {
      yield* this.leave(lastIds.get(item.line) ?? "");
      lastIds.set(item.line, item.id);
      yield* shipped.join.call(this, item, position);
    };
    expect(await faultsOfShortRun()).to.include("takes out of order");
  }).timeout(120_000);

  it("expose a state machine that sometimes fails to advance a line", async () => {
    let calls = 0;
    Lines.prototype.leave = function* (id) {
      if (++calls % 2 === 0) yield* shipped.leave.call(this, id);
    };
    expect(await faultsOfShortRun()).to.include("lines without a front");
  }).timeout(120_000);
});
