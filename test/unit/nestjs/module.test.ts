/**
 * @module
 * `BalsaModule` in Nest's testing module, with the real scheduler on a fake clock and a cluster in memory.
 */

import { mock } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import type { ModuleMetadata, Provider, Type } from "@nestjs/common";
import { Cron, type CronOptions, ScheduleExplorer, ScheduleModule, SchedulerRegistry } from "@nestjs/schedule";
import { Test, type TestingModule } from "@nestjs/testing";
import { type Clock, install } from "@sinonjs/fake-timers";
import { expect } from "chai";
import { CronJob, CronTime } from "cron";
import { afterEach, beforeEach, describe, it } from "mocha";
import { runningJobsOf, setDrainOf } from "../../../src/auto/hand-over/drain.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { firstDataKey } from "../../../src/cli/backup/existing-keys.ts";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { BalsaModule, type BalsaModuleOptions } from "../../../src/nestjs/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { failureOf } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";

const startMs = Date.parse("2030-01-01T00:00:00.500Z");
const everySecond = "* * * * * *";

let cluster: MemoryCluster;
let clock: Clock;
let apps: TestingModule[];
/** The second of each run, counted from midnight. */
let runs: number[];
let logged: string[];

function record(): void {
  runs.push(Math.floor((Date.now() - startMs + 500) / 1000));
}

/** A new class `Jobs`, as each process has its own, whose method `run` has `@Cron`. */
function jobs(time: string | Date = everySecond, options: CronOptions = {}, work: () => unknown = record): Type {
  class Jobs {
    readonly #work = work;
    run(): unknown {
      return this.#work();
    }
  }
  Cron(time, options)(Jobs.prototype, "run", Object.getOwnPropertyDescriptor(Jobs.prototype, "run") ?? {});
  return Jobs;
}

async function boot(metadata: ModuleMetadata): Promise<TestingModule> {
  const log = (text: unknown): number => logged.push(String(text));
  const app = await Test.createTestingModule(metadata)
    .setLogger({ log: () => undefined, warn: log, error: log })
    .compile();
  apps.push(app);
  return await app.init();
}

function instance(providers: Provider[], cron?: BalsaModuleOptions["cron"]): Promise<TestingModule> {
  const imports = [BalsaModule.forRoot({ client: cluster.connect(), cron }), ScheduleModule.forRoot()];
  // Every second instance has the other order.
  return boot({ imports: apps.length % 2 === 0 ? imports : imports.toReversed(), providers });
}

function jobOf(app: TestingModule, name = "Jobs.run"): CronJob {
  return app.get(SchedulerRegistry).getCronJob(name);
}

async function pass(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    clock.tick(1_000);
    await cluster.advance(1_000);
    await nextIteration();
  }
}

/** A provider that calls `onDestroy` in its `onModuleDestroy`. */
function database(onDestroy: () => unknown): Type {
  return class Database {
    onModuleDestroy(): unknown {
      return onDestroy();
    }
  };
}

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

/** Starts the app's shutdown, and lets it proceed as far as it can. */
async function startClosing(app: TestingModule): Promise<{ readonly closed: Promise<void> }> {
  apps.splice(apps.indexOf(app), 1);
  const closed = app.close();
  await nextIteration();
  return { closed };
}

function useCluster(): void {
  beforeEach(async () => {
    cluster = await memoryCluster({ now: new Date(startMs) });
    clock = install({ now: startMs, toFake: ["Date", "setTimeout", "clearTimeout"] });
    apps = [];
    runs = [];
    logged = [];
  });

  afterEach(async () => {
    try {
      for (const app of apps) await app.close();
    } finally {
      clock.uninstall();
      await cluster.close();
    }
    expect(logged).to.deep.equal([]);
  });
}

describe("a @Cron method under BalsaModule", () => {
  useCluster();

  for (const options of [{}, { name: "a:b/c" }, { waitForCompletion: true }]) {
    it(`runs once per tick in three instances, with ${JSON.stringify(options)}`, async () => {
      for (const _ of [1, 2, 3]) await instance([jobs(everySecond, options)]);
      await pass(3);
      expect(runs).to.deep.equal([1, 2, 3]);
    });
  }

  it("does not repeat ticks in an instance whose clock is behind", async () => {
    const first = await instance([jobs()]);
    await pass(2);
    await first.close();
    clock.setSystemTime(startMs);
    await instance([jobs()]);
    await pass(3);
    expect(runs).to.deep.equal([1, 2, 3]);
  });

  it("runs the first tick after its clock was set back", async () => {
    clock.setSystemTime(startMs + 8 * 3_600_000);
    await instance([jobs("*/5 * * * * *")]);
    clock.setSystemTime(startMs + 2_000);
    await cluster.advance(2_000);
    await pass(13);
    expect(runs).to.deep.equal([10, 15]);
  });

  it("warns at each tick while the stored one is ahead, and goes on after the reset", async () => {
    await cluster.client.put("cron/Jobs.run", "2030-01-01T08:00:00.000Z");
    await instance([jobs()]);
    const warnings = await warningsDuring(() => pass(2));
    expect(warnings.map((text) => text.split("run: ").at(-1))).to.deep.equal(Array(2).fill("balsa del cron/Jobs.run"));
    await cluster.client.delete("cron/Jobs.run");
    await pass(1);
    expect(runs).to.deep.equal([3]);
  });

  it("claims the tick that a late timer was set for", async () => {
    for (const _ of [1, 2]) await instance([jobs("*/5 * * * * *")]);
    clock.jump(8_000);
    await pass(1);
    expect(runs).to.have.length(1);
    expect(await cluster.client.getText("cron/Jobs.run")).to.equal("2030-01-01T00:00:05.000Z");
  });

  it("has the same tick in a time zone, with an offset and as a date", async () => {
    await instance([jobs("2 30 5 * * *", { timeZone: "Asia/Kolkata" })]);
    await instance([jobs("2 0 22 * * *", { utcOffset: -120 })]);
    await instance([jobs(new Date("2030-01-01T00:00:02Z"))]);
    await pass(1);
    expect(apps.map((app) => jobOf(app).isActive)).to.deep.equal([true, true, true]);
    expect(await warningsDuring(() => pass(2))).to.have.length(2);
    expect(apps.map((app) => jobOf(app).lastDate()?.getUTCSeconds())).to.deep.equal([2, 2, 2]);
    expect(runs).to.deep.equal([2]);
  });

  it("is kept apart from the method of another class with the same name", async () => {
    for (const _ of [1, 2]) await instance([jobs(), jobs()]);
    await pass(2);
    expect(runs).to.deep.equal([1, 1, 2, 2]);
  });

  it("follows disabled, start, stop, setTime and deleteCronJob", async () => {
    for (const _ of [1, 2]) await instance([jobs(everySecond, { disabled: true })]);
    await pass(1);
    for (const app of apps) jobOf(app).start();
    await pass(1);
    for (const app of apps) await jobOf(app).stop();
    await pass(1);
    for (const app of apps) jobOf(app).start();
    for (const app of apps) jobOf(app).setTime(new CronTime("*/3 * * * * *"));
    await pass(3);
    for (const app of apps) app.get(SchedulerRegistry).deleteCronJob("Jobs.run");
    await pass(3);
    expect(runs).to.deep.equal([2, 6]);
  });

  it("runs at once for each manual fireOnTick, which uses up no tick", async () => {
    const job = jobOf(await instance([jobs()]));
    await job.fireOnTick();
    await pass(1);
    await job.fireOnTick();
    await pass(1);
    expect(runs).to.deep.equal([0, 1, 1, 2]);
  });

  it("with waitForCompletion drops ticks while another instance runs it", async () => {
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => {
      finish = resolve;
    });
    const work = (): Promise<void> => {
      record();
      return finished;
    };
    await instance([jobs("1 * * * * *", { waitForCompletion: true }, work)]);
    await pass(1);
    await instance([jobs(everySecond, { waitForCompletion: true }, work)]);
    await pass(2);
    finish();
    await cluster.advance(0);
    await pass(1);
    expect(runs).to.deep.equal([1, 4]);
  });

  it("is skipped with a log line while the cluster is unreachable", async () => {
    const client = (await instance([jobs("1 * * * * *")])).get(BalsaClient);
    cluster.disconnect(client);
    await pass(1);
    await cluster.advance("2m");
    expect(runs).to.deep.equal([]);
    expect(logged.splice(0).join()).to.include('2030-01-01T00:00:01.000Z of the job "Jobs.run" was skipped');
  });

  it("starts before close resolves if its claim was in flight", async () => {
    const app = await instance([jobs()]);
    clock.tick(1_000);
    await app.close();
    expect(runs).to.deep.equal([1]);
  });

  for (const cron of [false, { except: ["Jobs.run"] }]) {
    it(`runs in every instance with cron: ${JSON.stringify(cron)}`, async () => {
      for (const _ of [1, 2]) await instance([jobs()], cron);
      await pass(1);
      expect(runs).to.deep.equal([1, 1]);
    });
  }
});

describe("the jobs of an app that starts or shuts down", () => {
  useCluster();

  it("run each tick once in a rolling restart, and never without their providers", async () => {
    const start = async (): Promise<{ app: TestingModule; finish: () => void }> => {
      const { opened, open } = gate();
      let isOpen = true;
      const drain = (): Promise<void> => {
        isOpen = false;
        return opened;
      };
      return { app: await instance([jobs(everySecond, {}, () => isOpen && record()), database(drain)]), finish: open };
    };
    const olds = [await start(), await start(), await start()];
    for (const { app, finish } of olds) {
      const { closed } = await startClosing(app);
      await pass(2);
      finish();
      await closed;
      (await start()).finish();
      await pass(1);
    }
    expect(runs).to.deep.equal([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });

  for (const waitForCompletion of [false, true]) {
    it(`end before the providers close, with waitForCompletion: ${waitForCompletion}`, async () => {
      const { opened, open } = gate();
      const events: string[] = [];
      const work = (): Promise<unknown> => opened.then(() => events.push("ended"));
      const providers = [jobs(everySecond, { waitForCompletion }, work), database(() => events.push("destroyed"))];
      const app = await instance(providers);
      await pass(1);
      const { closed } = await startClosing(app);
      await pass(9);
      open();
      await closed;
      expect(events).to.deep.equal(["ended", "destroyed"]);
      expect(await cluster.client.getText("cron/Jobs.run")).to.equal("2030-01-01T00:00:01.000Z");
    });
  }

  it("delay the shutdown by 10 s at most, also if they were added", async () => {
    const app = await instance([]);
    app.get(SchedulerRegistry).addCronJob("added", new CronJob(everySecond, () => gate().opened, null, true));
    await pass(1);
    const { closed } = await startClosing(app);
    await pass(10);
    await closed;
    expect(logged.splice(0)).to.deep.equal(['The job "added" still runs after 10 s. The shutdown continues']);
  });

  it("delay the providers' hooks only as long as the client's instance allows", async () => {
    const destroyed = gate();
    const app = await instance([jobs("1 * * * * *", {}, () => destroyed.opened), database(destroyed.open)]);
    setDrainOf(app.get(BalsaClient), () => 2_500);
    await pass(1);
    const { closed } = await startClosing(app);
    await pass(2);
    expect(logged).to.deep.equal([]);
    expect(runningJobsOf(app.get(BalsaClient))).to.deep.equal(['@Cron("Jobs.run")']);
    await pass(1);
    await closed;
    expect(logged.splice(0)).to.deep.equal(['The job "Jobs.run" still runs after 2.5 s. The shutdown continues']);
  });

  it("with waitForCompletion are awaited for longer, and may be ended by a provider's hook", async () => {
    const [destroyed, finished] = [gate(), gate()];
    const events: string[] = [];
    const work = (): Promise<unknown> => finished.opened.then(() => events.push("ended"));
    const app = await instance([jobs(everySecond, { waitForCompletion: true }, work), database(destroyed.open)]);
    await pass(1);
    const closed = (await startClosing(app)).closed.then(() => events.push("closed"));
    await pass(12);
    await destroyed.opened;
    finished.open();
    await closed;
    expect(events).to.deep.equal(["ended", "closed"]);
    expect(logged.splice(0)).to.have.length(1);
  });

  for (const options of [{}, { name: "named" }]) {
    it(`claim a tick that passes while their timer is set, with ${JSON.stringify(options)}`, async () => {
      const original = Object.getOwnPropertyDescriptors(CronTime.prototype);
      // The package cron prints that it has missed the tick.
      const print = mock.method(console, "warn", () => undefined);
      try {
        for (const _ of [1, 2]) {
          clock.setSystemTime(startMs);
          CronTime.prototype.getTimeout = () => {
            Object.defineProperties(CronTime.prototype, original);
            clock.setSystemTime(startMs + 502);
            return -2;
          };
          await instance([jobs("1 * * * * *", options)]);
        }
      } finally {
        print.mock.restore();
        Object.defineProperties(CronTime.prototype, original);
      }
      await pass(1);
      expect(runs).to.have.length(1);
    });
  }

  it("lose no tick whose claim is still in flight at the next one", async () => {
    const client = (await instance([jobs()])).get(BalsaClient);
    const { opened, open } = gate();
    const txn = client.txn.bind(client);
    client.txn = async (...args) => {
      client.txn = txn;
      await opened;
      return await txn(...args);
    };
    await pass(2);
    open();
    await pass(1);
    expect(runs).to.have.length(3);
  });
});

describe("the name of a job", () => {
  useCluster();

  class Other {
    run(): void {
      record();
    }
  }
  Cron(everySecond, { name: "Jobs.run" })(
    Other.prototype,
    "run",
    Object.getOwnPropertyDescriptor(Other.prototype, "run") ?? {},
  );

  for (const [what, other] of Object.entries({ schedule: jobs("*/2 * * * * *"), code: Other })) {
    it(`gets a warning if another process has a different ${what} for it`, async () => {
      await instance([jobs()]);
      await instance([other]);
      const warnings = await warningsDuring(() => pass(6));
      expect(warnings.length).to.be.within(1, 2);
      expect(warnings[0]).to.include('"Jobs.run"').and.include("cron.prefix");
    });
  }

  it("gets no warning after a restart or setTime has changed the job", async () => {
    const first = await instance([Other]);
    await pass(1);
    await first.close();
    const second = await instance([jobs()]);
    await pass(1);
    jobOf(second).setTime(new CronTime("*/2 * * * * *"));
    expect(await warningsDuring(() => pass(4))).to.deep.equal([]);
    expect(runs).to.deep.equal([1, 2, 4, 6]);
  });

  it("is separate for each cron.prefix, also in the lock of waitForCompletion", async () => {
    const { opened, open } = gate();
    const work = (): Promise<void> => {
      record();
      return opened;
    };
    for (const prefix of ["api.", "api.", "worker."])
      await instance([jobs(everySecond, { waitForCompletion: true }, work)], { prefix });
    await pass(1);
    open();
    expect(runs).to.deep.equal([1, 1]);
    expect(await cluster.client.getText("cron/api.Jobs.run")).to.equal("2030-01-01T00:00:01.000Z");
  });

  it("has no key that a restore takes for data, also with a slash in cron.prefix", async () => {
    await instance([jobs()], { prefix: "api/" });
    await pass(1);
    expect(await cluster.client.getText("cron/api%2FJobs.run[job]")).to.be.a("string");
    expect(await firstDataKey(cluster.client, "")).to.equal(undefined);
  });

  it("is claimed without its hash while a full disk admits only the tick", async () => {
    const client = (await instance([jobs()])).get(BalsaClient);
    const txn = client.txn.bind(client);
    client.txn = (...args) =>
      args[0].then?.length === 1 ? txn(...args) : Promise.reject(new BalsaError("STORAGE_FULL", "full"));
    await pass(2);
    expect(runs).to.deep.equal([1, 2]);
  });

  it("leaves no key a day after a one-off tick", async () => {
    const keys = async (): Promise<string[]> => {
      const found: string[] = [];
      for await (const { key } of cluster.client.keys({ prefix: "cron/" })) found.push(Buffer.from(key).toString());
      return found;
    };
    await instance([jobs(new Date(startMs + 500), { name: "once" }), jobs(everySecond, { name: "often" })]);
    await pass(1);
    await cluster.advance(86_390_000);
    expect(await keys()).to.include("cron/once");
    await cluster.advance(20_000);
    expect(await keys()).to.deep.equal(["cron/often", "cron/often[job]"]);
  });

  it("does not run a one-off tick whose claim may have expired", async () => {
    await instance([jobs(new Date(startMs + 500))]);
    clock.jump(86_401_000);
    await pass(1);
    expect(runs).to.deep.equal([]);
    expect(logged.splice(0).join()).to.include("over a day late");
  });
});

describe("BalsaModule", () => {
  useCluster();

  it("runs an added job once per tick, also after it was deleted and added again", async () => {
    for (const _ of [1, 2]) {
      const registry = (await instance([])).get(SchedulerRegistry);
      const job = new CronJob(everySecond, record, null, true);
      registry.addCronJob("added", job);
      await pass(1);
      registry.deleteCronJob("added");
      registry.addCronJob("added", job);
      job.start();
    }
    await pass(1);
    expect(runs).to.deep.equal([1, 2, 3]);
  });

  it("finds a scheduler whose classes a bundler has renamed", async () => {
    const names = new Map([ScheduleModule, ScheduleExplorer, SchedulerRegistry].map((type) => [type, type.name]));
    for (const type of names.keys()) Object.defineProperty(type, "name", { value: "a" });
    try {
      for (const _ of [1, 2]) await instance([jobs()]);
    } finally {
      for (const [type, value] of names) Object.defineProperty(type, "name", { value });
    }
    await pass(2);
    expect(runs).to.deep.equal([1, 2]);
  });

  it("fails at the start if two imports would claim each tick", async () => {
    const twice = [1, 2].map(() => BalsaModule.forRoot({ client: cluster.client }));
    const failure = await failureOf(boot({ imports: [...twice, ScheduleModule.forRoot()], providers: [jobs()] }));
    apps = [];
    expect(String(failure)).to.include("imported twice");
  });

  it("fails at the start, and runs no job, if no job has a name in cron.except", async () => {
    const failure = await failureOf(instance([jobs(everySecond, { name: "flush" })], { except: ["flush", "flash"] }));
    apps = [];
    expect(String(failure)).to.include('cron.except has "flash"').and.include('Did you mean "flush"?');
    await pass(2);
    expect(runs).to.deep.equal([]);
  });

  it("takes the name of a job that a hook adds in cron.except, and any name without a scheduler", async () => {
    const cron = { except: ["added"] };
    const useFactory = (registry: SchedulerRegistry): object => ({
      onApplicationBootstrap: () => registry.addCronJob("added", new CronJob(everySecond, record, null, true)),
    });
    const providers = [{ provide: "adder", inject: [SchedulerRegistry], useFactory }];
    for (const _ of [1, 2]) await instance(providers, cron);
    await boot({ imports: [BalsaModule.forRoot({ client: cluster.client, cron })] });
    await pass(1);
    expect(runs).to.deep.equal([1, 1]);
  });

  it("fails at the start, and runs no job, if the scheduler has found the methods first", async () => {
    const imports = [BalsaModule.forRoot({ client: cluster.client }), ScheduleModule.forRoot()];
    const app = await Test.createTestingModule({ imports, providers: [jobs()] }).compile();
    const explorer = app.get(ScheduleExplorer);
    explorer.onModuleInit();
    explorer.onModuleInit = () => undefined;
    expect(String(await failureOf(app.init()))).to.include("the scheduler has started before it");
    await pass(2);
    expect(runs).to.deep.equal([]);
  });

  it("names the member that a version of cron lacks", async () => {
    const registry = (await instance([])).get(SchedulerRegistry);
    const job = { cronTime: {}, stop: () => undefined } as unknown as CronJob;
    expect(() => registry.addCronJob("old", job)).to.throw("CronJob has no isActive");
  });

  it("takes its options from other providers, needs no scheduler, and leaves a given client open", async () => {
    const settings = {
      module: jobs(),
      providers: [{ provide: "client", useValue: cluster.client }],
      exports: ["client"],
    };
    const useFactory = async (client: BalsaClient): Promise<BalsaModuleOptions> => ({ client });
    const app = await boot({
      imports: [BalsaModule.forRootAsync({ imports: [settings], inject: ["client"], useFactory })],
    });
    expect(app.get(BalsaClient)).to.equal(cluster.client);
    await app.close();
    await cluster.client.put("open", "yes");
    expect(await cluster.client.getText("open")).to.equal("yes");
  });

  it("starts no instance if a test overrides the client", async () => {
    // `auto` would reject this name.
    const imports = [BalsaModule.forRoot({ name: "" }), ScheduleModule.forRoot()];
    const builder = Test.createTestingModule({ imports, providers: [jobs()] });
    apps.push(await (await builder.overrideProvider(BalsaClient).useValue(cluster.client).compile()).init());
    await pass(1);
    expect(await cluster.client.getText("cron/Jobs.run")).to.equal("2030-01-01T00:00:01.000Z");
  });

  it("rejects bad options at the start", async () => {
    const cases = [
      [undefined, "the options are undefined"],
      [{ client: undefined }, "client is undefined"],
      [{ client: cluster.client, cron: ["a"] }, "has to be true, false or { except: [names] }"],
      [{ client: cluster.client, cron: { except: "a" } }, 'cron.except is "a"'],
      [{ client: cluster.client, cron: { prefix: 1 } }, "cron.prefix is 1"],
      [{ client: cluster.client, cron: { except: [], prefx: "a" } }, "did you mean prefix?"],
      [{ client: cluster.client, corn: false }, "did you mean cron?"],
      [{ name: "shop", corn: false }, "did you mean cron?"],
      [{ client: cluster.client, cron: { prefx: "a" } }, "did you mean prefix?"],
      [{ client: cluster.client, name: "shop" }, "with a client does not take name"],
    ] as const;
    for (const [options, message] of cases) {
      const imports = [BalsaModule.forRoot(options as unknown as BalsaModuleOptions)];
      expect(String(await failureOf(boot({ imports })))).to.include(message);
    }
    expect(() => BalsaModule.forRootAsync({} as never)).to.throw("needs useFactory");
    const useFactory = (): BalsaModuleOptions => ({ client: cluster.client });
    expect(() => BalsaModule.forRootAsync({ useFactory, injects: [] } as never)).to.throw("did you mean inject?");
    expect(() => BalsaModule.forRootAsync({ useFactory, inject: "a" } as never)).to.throw("has to be a list");
    const twoArguments = [useFactory(), { cron: false }] as unknown as [BalsaModuleOptions];
    expect(() => BalsaModule.forRoot(...twoArguments)).to.throw("one too many");
  });
});
