/**
 * @module
 * Lets one process run each tick of the jobs of @nestjs/schedule. Every process keeps its own timers, and claims a tick
 * before it runs the job. That package may be absent, and a bundler may rename its classes, so their methods identify
 * its providers.
 */

import { Logger } from "@nestjs/common";
import type { ModulesContainer } from "@nestjs/core";
import { type RunCoordinator, runCoordinator } from "../adapters/node-cron.ts";
import { BalsaError, StartError } from "../base/errors/balsa-error.ts";
import { messageOf } from "../base/errors/caught.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import { isObject } from "../client/call/response.ts";
import { formatValue } from "../client/support/call-error.ts";
import { warn } from "../client/support/warn.ts";
import { type CronJob, interceptTicks, jobMembers } from "./ticks.ts";

type Method = (...args: unknown[]) => unknown;

interface ScheduleExplorer {
  lookupSchedulers(instance: Readonly<Record<string, unknown>>, key: string): void;
}

interface SchedulerRegistry {
  addCronJob(name: string, job: CronJob): void;
  getCronJobs(): ReadonlyMap<string, CronJob>;
}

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
  readonly #except: readonly string[];
  /** The names in `except` that no job has had yet. */
  readonly #unknown: Set<string>;
  /** A job may be deleted, and added again under another name. */
  readonly #names = new WeakMap<CronJob, string>();
  readonly #ticksInFlight = new Set<Promise<void>>();
  readonly #logger = new Logger("Balsa");
  /** Created for the first tick, so that an app without jobs may replace the client with any test double. */
  #coordinator: RunCoordinator | undefined;

  constructor(client: BalsaClient, except: readonly string[]) {
    this.#client = client;
    this.#except = except;
    this.#unknown = new Set(except);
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
      this.#nameMethods(explorer as ScheduleExplorer);
      this.#adoptJobs(registry as SchedulerRegistry);
    }
  }

  warnOfUnknownExceptions(): void {
    for (const name of this.#unknown)
      warn(`BalsaModule: cron.except has ${formatValue(name)}, but no job has that name when the app starts`);
    this.#unknown.clear();
  }

  /** Resolves when each claimed tick has started, or with `waitForCompletion` has ended. */
  async settle(): Promise<void> {
    await Promise.all(this.#ticksInFlight);
  }

  /** The scheduler gives a job without a name a random one, which no other process shares. So it gets a named copy. */
  #nameMethods(explorer: ScheduleExplorer): void {
    const lookUp = explorer.lookupSchedulers.bind(explorer);
    const counts = new Map<string, number>();
    explorer.lookupSchedulers = (instance, key) => {
      const method = instance[key];
      const entries = typeof method === "function" ? metadataOf(method) : [];
      const options = entries.map(([, value]) => value).find(isCronOptions);
      if (options === undefined) return lookUp(instance, key);
      if (options.name) {
        this.#unknown.delete(options.name);
        return lookUp(instance, key);
      }
      const path = `${instance.constructor.name}.${key}`;
      const count = (counts.get(path) ?? 0) + 1;
      counts.set(path, count);
      const name = count === 1 ? path : `${path}#${count}`;
      this.#unknown.delete(name);
      const copy = (method as Method).bind(instance);
      for (const [id, value] of entries)
        metadata.defineMetadata(id, value === options ? { ...options, name } : value, copy);
      return lookUp({ [key]: copy }, key);
    };
  }

  #adoptJobs(registry: SchedulerRegistry): void {
    for (const [name, job] of registry.getCronJobs()) this.#adopt(name, job);
    const add = registry.addCronJob.bind(registry);
    registry.addCronJob = (name, job) => {
      add(name, job);
      this.#adopt(name, job);
    };
  }

  #adopt(name: string, job: CronJob): void {
    this.#unknown.delete(name);
    if (this.#except.includes(name)) return;
    requireMembers("CronJob", job, jobMembers);
    const isIntercepted = this.#names.has(job);
    this.#names.set(job, name);
    if (isIntercepted) return;
    interceptTicks(job, (tickMs, fire) => {
      const tick = this.#runOnce(job, tickMs, fire).finally(() => this.#ticksInFlight.delete(tick));
      this.#ticksInFlight.add(tick);
      return tick;
    });
  }

  /** Never rejects. A tick whose claim has an unknown outcome is skipped. */
  async #runOnce(job: CronJob, tickMs: number, fire: () => unknown): Promise<void> {
    const name = this.#names.get(job);
    const tick = new Date(tickMs).toISOString();
    let hasFired = false;
    const run = async (): Promise<void> => {
      hasFired = true;
      await fire();
    };
    try {
      this.#coordinator ??= runCoordinator(this.#client);
      if (!(await this.#coordinator.shouldRun(`${name}:${tick}`))) return;
      await (job.waitForCompletion ? this.#unlessRunning(`cron/${name}`, run) : run());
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

function isCronOptions(value: unknown): value is { readonly name?: string } {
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
