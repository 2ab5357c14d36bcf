/**
 * @module
 * The options of `BalsaModule`, and their validation. `auto` validates its own.
 */

import type { FactoryProvider, ModuleMetadata } from "@nestjs/common";
import { checkPrefix } from "../adapters/prefix.ts";
import type { AutoOptions } from "../auto/options.ts";
import { formatValue } from "../base/errors/format-value.ts";
import { nearest } from "../base/errors/nearest.ts";
import { isObject } from "../base/json/object.ts";
import { BalsaClient } from "../client/balsa-client.ts";
import { checkOptions } from "../client/check/options.ts";
import { badRequest } from "../client/support/call-error.ts";

export interface CronSettings {
  /** The names of the jobs that run in every process, without `prefix`. Each job must exist once the app has started. */
  readonly except?: readonly string[] | undefined;
  /** Goes before each job's name, below `cron/`, and so separates apps that share a cluster: 1 to 1024 bytes. */
  readonly prefix?: string | undefined;
}

/** The options of `auto`, or a client, which the module does not close. */
export type BalsaModuleOptions = (AutoOptions | { readonly client: BalsaClient }) & {
  /**
   * Which jobs of `@nestjs/schedule` run once per cluster. The others run in every process. A `@Cron` method without a
   * name is called `Class.method`. Default: true, for all jobs.
   *
   * - Start a job only after you have added it to `SchedulerRegistry`.
   * - During a deploy that changes a name or prefix, a tick runs under both the old and the new name.
   * - A one-off job's keys expire a day after its tick.
   * - `stop` and `deleteCronJob` affect only their own instance.
   * - `@Interval`, `@Timeout`, `runOnInit` and calls of `fireOnTick` always run locally.
   * - The start fails if Balsa cannot take over the jobs, or if no job has a name in `except`. So add such a job to
   *   `SchedulerRegistry` in `onApplicationBootstrap` at the latest. A job outside the registry runs in every instance.
   */
  readonly cron?: boolean | CronSettings | undefined;
};

export interface BalsaModuleAsyncOptions {
  /** The modules that export the providers in `inject`. */
  readonly imports?: ModuleMetadata["imports"];
  /** The providers that `useFactory` receives. */
  readonly inject?: FactoryProvider["inject"];
  readonly useFactory: FactoryProvider<BalsaModuleOptions>["useFactory"];
}

export function checkModuleOptions(options: BalsaModuleOptions): void {
  const given: unknown = options;
  if (!isObject(given))
    throw badRequest(`BalsaModule: the options are ${formatValue(given)}, and have to be those of auto, or { client }`);
  const { cron = true, client } = given;
  if (typeof cron !== "boolean") checkCron(cron);
  const known = ["client", "cron"];
  // `auto` rejects the other unknown names, but cannot suggest these.
  const similar = Object.entries(given).filter(([name]) => nearest(name, known) !== undefined);
  checkOptions("BalsaModule", Object.fromEntries(similar), { known });
  if (!("client" in given)) return;
  if (!(client instanceof BalsaClient))
    throw badRequest(`BalsaModule: client is ${formatValue(client)}, and has to be a BalsaClient`);
  checkOptions("BalsaModule with a client", options, { known });
}

function checkCron(cron: unknown): void {
  if (!isObject(cron))
    throw badRequest(
      `BalsaModule: cron is ${formatValue(cron)}, and has to be true, false or { except: [names] }, { prefix } or both`,
    );
  checkOptions("BalsaModule: cron", cron, { known: ["except", "prefix"] });
  const { except = [], prefix } = cron;
  if (!Array.isArray(except) || except.some((name) => typeof name !== "string"))
    throw badRequest(`BalsaModule: cron.except is ${formatValue(except)}, and has to be a list of names`);
  if (prefix !== undefined) checkPrefix("BalsaModule: cron.prefix", prefix);
}

export function checkAsyncOptions(options: BalsaModuleAsyncOptions): void {
  if (!isObject(options) || typeof options.useFactory !== "function")
    throw badRequest("BalsaModule.forRootAsync needs useFactory, a function that returns the options");
  checkOptions("BalsaModule.forRootAsync", options, { known: ["imports", "inject", "useFactory"] });
  for (const name of ["imports", "inject"] as const) {
    if (options[name] !== undefined && !Array.isArray(options[name]))
      throw badRequest(`BalsaModule.forRootAsync: ${name} is ${formatValue(options[name])}, and has to be a list`);
  }
}
