/**
 * @module
 * Lets one process run each tick of the jobs of @nestjs/schedule. Every process keeps its own timers, and claims a tick
 * before it runs the job. That package may be absent, and a bundler may rename its classes, so their methods identify
 * its providers.
 */

import { Logger } from "@nestjs/common";
import type { ModulesContainer } from "@nestjs/core";
import { setRunningJobsOf, startDrain } from "../auto/hand-over/drain.ts";
import { sleep } from "../base/async/timer.ts";
import { BalsaError, StartError } from "../base/errors/balsa-error.ts";
import { messageOf } from "../base/errors/caught.ts";
import { formatValue } from "../base/errors/format-value.ts";
import { nearest } from "../base/errors/nearest.ts";
import { isObject } from "../base/json/object.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import { JobClaims } from "./job-claims.ts";
import type { CronSettings } from "./options.ts";
import { type CronJob, interceptTicks, jobMembers, observeRuns } from "./ticks.ts";

type Method = (...args: unknown[]) => unknown;

interface ScheduleExplorer {
  lookupSchedulers(instance: Readonly<Record<string, unknown>>, key: string): void;
}

interface SchedulerRegistry {
  addCronJob(name: string, job: CronJob): void;
  getCronJobs(): ReadonlyMap<string, CronJob>;
}

interface CronOptions {
  readonly name?: string;
  readonly disabled?: boolean;
  readonly initialDelay?: number;
}

/** How long the app's providers stay open for its runs, unless the grace period or a final backup leaves less. */
const drainMsMax = 10_000;

/** The functions of reflect-metadata, which NestJS loads. */
const metadata = Reflect as unknown as {
  getMetadataKeys(target: object): unknown[];
  getMetadata(key: unknown, target: object): unknown;
  defineMetadata(key: unknown, value: unknown, target: object): void;
};

/** A second claim of a tick would always fail, so that the job would never run. */
const owners = new WeakMap<object, ClusterCron>();

export class ClusterCron {
  readonly #client: BalsaClient;
  readonly #prefix: string;
  readonly #except: readonly string[];
  /** The names of the jobs, until the app has started. */
  #names: Set<string> | undefined = new Set();
  /** Why a job could not be adopted during the start. */
  #adoptionProblem: string | undefined;
  readonly #registries: SchedulerRegistry[] = [];
  /** The registries whose explorer has shown Balsa no method yet. It visits those of all providers, even its own. */
  readonly #unexplored = new Set<SchedulerRegistry>();
  /** The `@Cron` methods whose jobs the scheduler has yet to add, by name. */
  readonly #methods = new Map<string, { readonly code: string; readonly needsStart: boolean }>();
  /** A job may be deleted, and added again under another name. */
  readonly #claims = new WeakMap<CronJob, JobClaims>();
  /** Each lasts until its run has started, or with `waitForCompletion` has ended. */
  readonly #ticksInFlight = new Set<Promise<void>>();
  /** The ends of the runs, each with its job's name. */
  readonly #runs = new Map<Promise<void>, string>();
  readonly #closing = new AbortController();
  readonly #logger = new Logger("Balsa");

  constructor(client: BalsaClient, { prefix = "", except = [] }: CronSettings) {
    this.#client = client;
    this.#prefix = prefix;
    this.#except = except;
    setRunningJobsOf(client, () => [...this.#runs.values()].map((name) => `@Cron(${formatValue(name)})`));
  }

  /** Call it before the scheduler's `onModuleInit`, which looks for `@Cron` methods. */
  attach(modules: ModulesContainer): void {
    for (const module of modules.values()) {
      const providers = [...module.providers.values()];
      const find = (method: string): unknown =>
        providers.find(({ metatype }) => method in Object(metatype?.prototype))?.instance;
      const explorer = find("lookupSchedulers");
      const registry = find("getCronJobs");
      if (explorer === undefined && !(module.name === "ScheduleModule" && registry !== undefined)) continue;
      requireMembers("ScheduleExplorer", explorer, ["lookupSchedulers"]);
      requireMembers("SchedulerRegistry", registry, ["addCronJob", "getCronJobs"]);
      if (owners.get(module) === this) continue;
      if (owners.has(module))
        throw new StartError("BalsaModule is imported twice. Import it once, or pass cron: false to all but one");
      owners.set(module, this);
      this.#prepareMethods(explorer as ScheduleExplorer, registry as SchedulerRegistry);
      this.#adoptJobs(registry as SchedulerRegistry);
    }
  }

  /** Call it at the end of the app's start. If a job would run too often or too seldom, it stops all jobs, and throws. */
  verify(modules: ModulesContainer): void {
    this.attach(modules);
    const problem = this.#adoptionProblem ?? this.#problem();
    this.#names = undefined;
    if (problem === undefined) return;
    for (const registry of this.#registries) for (const job of registry.getCronJobs().values()) void job.stop();
    throw new StartError(problem);
  }

  #problem(): string | undefined {
    if ([...this.#unexplored].some((registry) => registry.getCronJobs().size > 0))
      return (
        "BalsaModule cannot run jobs once per cluster, because the scheduler has started before it. " +
        "Upgrade Balsa, use an earlier NestJS, or pass cron: false"
      );
    if (this.#names === undefined || this.#registries.length === 0) return undefined;
    const names = [...this.#names];
    const unknown = this.#except.find((name) => !names.includes(name));
    if (unknown === undefined) return undefined;
    const suggestion = nearest(unknown, names);
    const hint =
      suggestion === undefined
        ? "Remove the name, or add the job to SchedulerRegistry during the start"
        : `Did you mean ${formatValue(suggestion)}?`;
    return `BalsaModule: cron.except has ${formatValue(unknown)}, but no job has that name when the app starts. ${hint}`;
  }

  /** Claims no more ticks, and waits a limited time for the runs. Later calls do nothing. */
  async drain(): Promise<void> {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    const until = this.settle().then(() => Promise.all(this.#runs.keys()));
    const waitMs = startDrain(this.#client, drainMsMax);
    await sleep(waitMs, undefined, { until });
    for (const name of new Set(this.#runs.values()))
      this.#logger.warn(`The job ${formatValue(name)} still runs after ${waitMs / 1000} s. The shutdown continues`);
  }

  /** Resolves when each claimed tick has started, or with `waitForCompletion` has ended. */
  async settle(): Promise<void> {
    await Promise.all(this.#ticksInFlight);
  }

  /**
   * Gives the scheduler a copy of each `@Cron` method, with other options. A job without a name would get a random one,
   * which no other process shares. A job that starts in its constructor could run a tick before it is adopted.
   */
  #prepareMethods(explorer: ScheduleExplorer, registry: SchedulerRegistry): void {
    this.#unexplored.add(registry);
    const lookUp = explorer.lookupSchedulers.bind(explorer);
    const counts = new Map<string, number>();
    const nameOf = (path: string): string => {
      const count = (counts.get(path) ?? 0) + 1;
      counts.set(path, count);
      return count === 1 ? path : `${path}#${count}`;
    };
    explorer.lookupSchedulers = (instance, key) => {
      this.#unexplored.delete(registry);
      const method = instance[key];
      const entries = typeof method === "function" ? metadataOf(method) : [];
      const options = entries.map(([, value]) => value).find(isCronOptions);
      if (options === undefined) return lookUp(instance, key);
      const name = options.name ? options.name : nameOf(`${instance.constructor.name}.${key}`);
      this.#names?.add(name);
      const needsStart = !options.disabled && !options.initialDelay;
      this.#methods.set(name, { code: String(method), needsStart });
      const changed = { ...options, name, ...(needsStart ? { disabled: true } : {}) };
      const copy = (method as Method).bind(instance);
      for (const [id, value] of entries) metadata.defineMetadata(id, value === options ? changed : value, copy);
      return lookUp({ [key]: copy }, key);
    };
  }

  #adoptJobs(registry: SchedulerRegistry): void {
    this.#registries.push(registry);
    for (const [name, job] of registry.getCronJobs()) this.#adopt(name, job);
    const add = registry.addCronJob.bind(registry);
    registry.addCronJob = (name, job) => {
      add(name, job);
      const method = this.#methods.get(name);
      this.#methods.delete(name);
      try {
        this.#adopt(name, job, method?.code);
      } catch (cause) {
        if (this.#names === undefined) throw cause;
        // In another module's hook, the error would end the start without closing the instance. `verify` throws it.
        this.#adoptionProblem ??= messageOf(cause);
        void job.stop();
        return;
      }
      if (method?.needsStart) job.start();
    };
  }

  #adopt(name: string, job: CronJob, methodCode?: string): void {
    this.#names?.add(name);
    if (this.#except.includes(name)) return;
    requireMembers("CronJob", job, jobMembers);
    const earlier = this.#claims.get(job);
    const code = methodCode ?? earlier?.code ?? job._callbacks.join();
    const config = { client: this.#client, prefix: this.#prefix, name, code, closing: this.#closing.signal };
    this.#claims.set(job, new JobClaims(job, config));
    if (earlier !== undefined) return;
    interceptTicks(job, (tickMs, fire) => {
      const tick = this.#runOnce(job, tickMs, fire).finally(() => this.#ticksInFlight.delete(tick));
      this.#ticksInFlight.add(tick);
      return tick;
    });
  }

  /** Never rejects. A tick whose claim has an unknown outcome is skipped. */
  async #runOnce(job: CronJob, tickMs: number, fire: () => unknown): Promise<void> {
    const claims = this.#claims.get(job) as JobClaims;
    const { name } = claims;
    const tick = new Date(tickMs).toISOString();
    let hasFired = false;
    const run = async (): Promise<void> => {
      hasFired = true;
      await observeRuns(job, fire, (ended) => {
        this.#runs.set(ended, name);
        void ended.then(() => this.#runs.delete(ended));
      });
    };
    try {
      if (!(await claims.claim(tickMs))) return;
      await (job.waitForCompletion ? this.#unlessRunning(`cron/${this.#prefix}${name}`, run) : run());
    } catch (cause) {
      const what = hasFired ? "may have overlapped with a later tick" : "was skipped in this process";
      this.#logger.warn(`The tick ${tick} of the job ${formatValue(name)} ${what}: ${messageOf(cause)}`);
    }
  }

  /** Extends `waitForCompletion` to the cluster: a tick is dropped while an earlier one runs in any process. */
  async #unlessRunning(lockName: string, run: () => Promise<void>): Promise<void> {
    try {
      await this.#client.lock(lockName, { waitMs: 0 }, run);
    } catch (cause) {
      if (!(cause instanceof BalsaError && cause.code === "TIMEOUT")) throw cause;
    }
  }
}

function metadataOf(method: object): readonly (readonly [key: unknown, value: unknown])[] {
  return metadata.getMetadataKeys(method).map((key) => [key, metadata.getMetadata(key, method)]);
}

function isCronOptions(value: unknown): value is CronOptions {
  return isObject(value) && "cronTime" in value;
}

function requireMembers(className: string, instance: unknown, members: readonly string[]): void {
  const missing = members.find((member) => !(isObject(instance) && member in instance));
  if (missing === undefined) return;
  throw new StartError(
    `BalsaModule cannot run jobs once per cluster, because ${className} has no ${missing}. ` +
      "Use @nestjs/schedule 6 to 12 with cron 4, or pass cron: false",
  );
}
