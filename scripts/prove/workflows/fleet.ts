/**
 * @module
 * The three instances of the experiment, the runs that they were given, and each attempt of a step that they began.
 */

import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sleep } from "../../../src/base/async/timer.ts";
import { describeExit } from "../../../src/cluster/launch/node-process.ts";
import { type Stage, until } from "../../stage/stage.ts";
import { type AppInstance, createOnBalsa, inTurn } from "../../stage/workflows/instances.ts";

export const ttlMs = 4_000;
const graceMs = 40_000;
const electionMsMax = 15_000;
const pollMs = 200;

/** As scripts/stage/workflows/app/workflows/faults.js reports it. */
export interface Attempt {
  readonly runId: string;
  readonly stepId: string;
  /** `once` has `maxRetries = 0`, and `fatal` kills its process. */
  readonly kind: "plain" | "once" | "fatal";
  /** How long it takes unless it is interrupted. */
  readonly ms: number;
  readonly atMs: number;
  readonly instance: AppInstance;
}

export interface Run {
  readonly runId: string;
  /** The right result. */
  readonly wanted: unknown;
}

export class Fleet {
  readonly instances: readonly AppInstance[];
  readonly attempts: Attempt[] = [];
  /** The log of all instances. It outlives the stage. */
  readonly logPath: string = join(mkdtempSync(join(tmpdir(), "balsa-workflows-")), "instances.log");
  /** The directory of the release that an instance starts with. */
  release: string;
  readonly #stage: Stage;
  readonly #disks: string;
  #turn = 0;

  private constructor(stage: Stage, instances: readonly AppInstance[], paths: { disks: string; release: string }) {
    this.#stage = stage;
    this.instances = instances;
    this.#disks = paths.disks;
    this.release = paths.release;
    for (const instance of instances) instance.onLog = (line) => this.#onLine(instance, line);
  }

  static async create(stage: Stage, release: string): Promise<Fleet> {
    const disks = join(stage.directory, "disks");
    const auto = { grace: graceMs, backups: { directory: join(stage.directory, "backups"), restore: true } };
    const instances = await createOnBalsa(stage, disks, { auto, world: { ttl: `${ttlMs}ms` } });
    return new Fleet(stage, instances, { disks, release });
  }

  /** One of the instances that are ready, in turn. */
  get any(): AppInstance {
    const ready = this.instances.filter(({ process }) => process.running && process.isReady);
    return inTurn(ready, this.#turn++);
  }

  async leader(): Promise<AppInstance> {
    const leader = await until(electionMsMax, async () => {
      const roles = await Promise.all(this.instances.map((instance) => instance.call("role").catch(() => "none")));
      return this.instances[roles.indexOf("leader")];
    });
    if (leader === undefined) throw new Error("no instance is the leader");
    return leader;
  }

  async start(instances: readonly AppInstance[] = this.instances): Promise<void> {
    for (const { name } of instances) this.#log(`${name} starts`);
    await Promise.all(instances.map((instance) => instance.start(this.release)));
  }

  async kill(instances: readonly AppInstance[] = this.instances): Promise<void> {
    for (const { name } of instances) this.#log(`SIGKILL to ${name}`);
    await Promise.all(instances.map(({ process }) => process.kill()));
  }

  /** Sends SIGTERM. Throws unless each exits with code 0 within its grace period. */
  async stop(instances: readonly AppInstance[] = this.instances): Promise<void> {
    for (const { name } of instances) this.#log(`SIGTERM to ${name}`);
    const exits = await Promise.all(instances.map(({ process }) => process.stop(graceMs)));
    const failed = exits.find(({ code }) => code !== 0);
    if (failed !== undefined) throw new Error(`after SIGTERM, an instance ${describeExit(failed)}`);
  }

  emptyDisks(): void {
    rmSync(this.#disks, { recursive: true });
  }

  /** Whether the run has ended. False if the instance that was asked cannot tell. */
  async hasEnded(runId: string): Promise<boolean> {
    const status = await Promise.try(() => this.any.call("status", runId)).catch(() => "running");
    return status !== "pending" && status !== "running";
  }

  /** Resolves when all have ended, or after `msMax`. */
  async awaitEnds(runs: readonly Run[], msMax = 90_000): Promise<void> {
    const deadline = performance.now() + msMax;
    for (const { runId } of runs)
      while (performance.now() < deadline && !(await this.hasEnded(runId))) await sleep(pollMs);
  }

  attemptsOf(runs: readonly Run[]): Attempt[] {
    const ids = new Set(runs.map(({ runId }) => runId));
    return this.attempts.filter(({ runId }) => ids.has(runId));
  }

  /** Logs a step of the experiment, as progress and in the instances' log. */
  logStep(step: string): void {
    this.#stage.log(step);
    this.#log(`--- ${step}`);
  }

  #log(line: string): void {
    appendFileSync(this.logPath, `${new Date().toISOString()} ${line}\n`);
  }

  #onLine(instance: AppInstance, line: string): void {
    this.#log(`${instance.name}: ${line}`);
    // While it stops, Nitro's server leaves its own lines unfinished.
    const report = /attempt (\{.*\})$/.exec(line)?.[1];
    if (report !== undefined) this.attempts.push({ ...(JSON.parse(report) as Omit<Attempt, "instance">), instance });
  }
}
