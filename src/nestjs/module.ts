/**
 * @module
 * The NestJS module: it provides the client, and ties the instance and the cron jobs to the app's lifecycle.
 */

import type { DynamicModule } from "@nestjs/common";
import { ModuleRef, ModulesContainer } from "@nestjs/core";
import { auto } from "../auto/auto.ts";
import type { AutoInstance } from "../auto/options.ts";
import { StartError } from "../base/errors/balsa-error.ts";
import { BalsaClient } from "../client/balsa-client.ts";
import { ClusterCron } from "./cluster-cron.ts";
import {
  type BalsaModuleAsyncOptions,
  type BalsaModuleOptions,
  checkAsyncOptions,
  checkModuleOptions,
} from "./options.ts";

const optionsToken = Symbol("BalsaModuleOptions");

/**
 * A global module that makes `BalsaClient` injectable, and runs each tick of a `@Cron` method once per cluster.
 *
 * @example
 * const imports = [BalsaModule.forRoot({ name: "shop" }), ScheduleModule.forRoot()];
 */
// oxlint-disable-next-line typescript/no-extraneous-class -- NestJS identifies a module by its class.
export class BalsaModule {
  /**
   * Starts an instance of `auto` with the app, and closes it after the app's providers. Or uses the given client.
   *
   * @example
   * BalsaModule.forRoot({ name: "shop", cron: { except: ["flush-metrics"] } });
   */
  static forRoot(options: BalsaModuleOptions): DynamicModule {
    return BalsaModule.forRootAsync({ useFactory: () => options });
  }

  /**
   * Like `forRoot`, with options that depend on other providers.
   *
   * @example
   * BalsaModule.forRootAsync({ inject: [ConfigService], useFactory: (config) => ({ name: config.get("APP") }) });
   */
  static forRootAsync(options: BalsaModuleAsyncOptions): DynamicModule {
    checkAsyncOptions(options);
    const { imports = [], inject = [], useFactory } = options;
    return {
      module: BalsaModule,
      global: true,
      imports,
      providers: [
        { provide: optionsToken, inject, useFactory },
        {
          provide: Lifecycle,
          inject: [optionsToken, ModulesContainer, ModuleRef],
          useFactory: (...dependencies: ConstructorParameters<typeof Lifecycle>) => new Lifecycle(...dependencies),
        },
        // A test that overrides this provider starts no instance.
        { provide: BalsaClient, inject: [Lifecycle], useFactory: (lifecycle: Lifecycle) => lifecycle.connect() },
      ],
      exports: [BalsaClient],
    };
  }
}

class Lifecycle {
  readonly #options: BalsaModuleOptions;
  readonly #modules: ModulesContainer;
  readonly #moduleRef: ModuleRef;
  #instance: AutoInstance | undefined;
  #cron: ClusterCron | undefined;

  constructor(options: BalsaModuleOptions, modules: ModulesContainer, moduleRef: ModuleRef) {
    checkModuleOptions(options);
    makeOutermost(modules);
    this.#options = options;
    this.#modules = modules;
    this.#moduleRef = moduleRef;
  }

  async connect(): Promise<BalsaClient> {
    const { cron: _, ...setup } = this.#options;
    if ("client" in setup) return setup.client;
    this.#instance = await auto(setup);
    return this.#instance.client;
  }

  onModuleInit(): void {
    const { cron = true } = this.#options;
    if (cron === false) return;
    this.#cron = new ClusterCron(this.#moduleRef.get(BalsaClient), cron === true ? [] : cron.except);
    this.#cron.attach(this.#modules);
  }

  onApplicationBootstrap(): void {
    this.#cron?.warnOfUnknownExceptions();
  }

  /** The scheduler has stopped its jobs by now. */
  async beforeApplicationShutdown(): Promise<void> {
    await this.#cron?.settle();
  }

  async onApplicationShutdown(): Promise<void> {
    await this.#instance?.close();
  }
}

/**
 * Makes this module the first to start and the last to shut down. NestJS orders the hooks by each module's distance.
 * All global modules have the same distance, so that the order of their imports would decide.
 */
function makeOutermost(modules: ModulesContainer): void {
  for (const module of modules.values()) {
    if (module.metatype !== BalsaModule) continue;
    if (!(module.distance >= Number.MAX_VALUE))
      throw new StartError("BalsaModule needs NestJS 11 or later, which shuts down global modules last");
    module.distance = Number.POSITIVE_INFINITY;
  }
}
