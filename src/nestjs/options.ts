/**
 * @module
 * The options of `BalsaModule`, and their validation. `auto` validates its own.
 */

import type { FactoryProvider, ModuleMetadata } from "@nestjs/common";
import type { AutoSetup } from "../auto/options.ts";
import { BalsaClient } from "../client/balsa-client.ts";
import { isObject } from "../client/call/response.ts";
import { checkOptions } from "../client/check/options.ts";
import { badRequest, formatValue } from "../client/support/call-error.ts";

/** The options of `auto`, or a client, which the module does not close. */
export type BalsaModuleOptions = (AutoSetup | { readonly client: BalsaClient }) & {
  /**
   * Which jobs of `@nestjs/schedule` run once per cluster. The others run in every process. A `@Cron` method without a
   * name is called `Class.method`. Default: true, for all jobs.
   */
  readonly cron?: boolean | { readonly except: readonly string[] } | undefined;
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
  const except = isObject(cron) ? cron["except"] : undefined;
  if (typeof cron !== "boolean" && !(Array.isArray(except) && except.every((name) => typeof name === "string")))
    throw badRequest(`BalsaModule: cron is ${formatValue(cron)}, and has to be true, false or { except: [names] }`);
  if (!("client" in given)) return;
  if (!(client instanceof BalsaClient))
    throw badRequest(`BalsaModule: client is ${formatValue(client)}, and has to be a BalsaClient`);
  checkOptions("BalsaModule with a client", options, { known: ["client", "cron"], critical: ["cron"] });
}

export function checkAsyncOptions(options: BalsaModuleAsyncOptions): void {
  if (!isObject(options) || typeof options.useFactory !== "function")
    throw badRequest("BalsaModule.forRootAsync needs useFactory, a function that returns the options");
  checkOptions("BalsaModule.forRootAsync", options, { known: ["imports", "inject", "useFactory"] });
}
