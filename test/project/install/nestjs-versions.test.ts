/**
 * @module
 * The order of `BalsaModule`'s hooks in each supported NestJS, from the oldest release to the newest. It rests on
 * internals, which minor releases change. Skipped if the registry is unreachable.
 */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { run } from "../../../scripts/stage/child.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { installPacked } from "./install-packed.ts";

const versions = [
  { nest: "10.0.0", schedule: "6.0.0", metadata: "0.1" },
  { nest: "11", schedule: "6", metadata: "0.2" },
  { nest: "12", schedule: "12", metadata: "0.2" },
];

/** The app closes while a job runs. Global modules surround Balsa's, and the scheduler's comes first. */
const program = `import "reflect-metadata";
import { setImmediate } from "node:timers/promises";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Cron, ScheduleModule } from "@nestjs/schedule";
import { BalsaClient } from "balsa";
import { BalsaModule } from "balsa/nestjs";

const events = [];
let onRun;
const running = new Promise((resolve) => (onRun = resolve));
let onClosing;
const closing = new Promise((resolve) => (onClosing = resolve));

class Tasks {
  async run() {
    if (onRun === undefined) return;
    onRun();
    onRun = undefined;
    await closing;
    await setImmediate();
    events.push((await client.get("cron/Tasks.run")) === undefined ? "unclaimed run" : "claimed run");
  }
}
Cron("* * * * * *")(Tasks.prototype, "run", Object.getOwnPropertyDescriptor(Tasks.prototype, "run"));

const write = () => client.put("a", "1").then(() => "open", () => "closed");
function globalModule(name) {
  const useValue = {
    onModuleDestroy: () => void events.push("destroyed"),
    onApplicationShutdown: async () => void events.push(await write()),
  };
  return { module: class {}, global: true, providers: [{ provide: name, useValue }] };
}

class App {}
const balsa = BalsaModule.forRoot({ name: "shop", temporary: true, log() {} });
Module({ imports: [ScheduleModule.forRoot(), globalModule("a"), balsa, globalModule("b")], providers: [Tasks] })(App);
const app = await NestFactory.createApplicationContext(App, { logger: ["error", "warn"] });
const client = app.get(BalsaClient);
await running;
onClosing();
await app.close();
events.push(await write());
console.log(events.join());
process.exit();
`;

/** Starts that the module rejects. The process ends only if no instance is left. */
const rejectedProgram = `import "reflect-metadata";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { ScheduleModule, SchedulerRegistry } from "@nestjs/schedule";
import { BalsaClient } from "balsa";
import { BalsaModule } from "balsa/nestjs";

async function start(crons, onApplicationBootstrap = () => {}) {
  let client;
  const useFactory = (given, registry) => {
    client = given;
    return { onApplicationBootstrap: () => onApplicationBootstrap(registry) };
  };
  class App {}
  const [first, second] = crons.map((cron) => ({ name: "shop", temporary: true, log() {}, cron }));
  // NestJS 10 takes two calls of forRoot for one module, since their factories have the same text.
  const modules = [BalsaModule.forRoot(first), ...(second ? [BalsaModule.forRootAsync({ useFactory: () => second })] : [])];
  const providers = [{ provide: "hooks", inject: [BalsaClient, SchedulerRegistry], useFactory }];
  Module({ imports: [...modules, ScheduleModule.forRoot()], providers })(App);
  const error = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false }).catch(String);
  const state = await client.put("a", "1").then(() => "open", () => "closed");
  console.log(/cron.except|imported twice|CronJob has no/.exec(error)?.[0], state);
}

await start([{ except: ["missing"] }]);
await start([true, { prefix: "other." }]);
await start([true], (registry) => registry.addCronJob("old", { stop() {} }));
`;

describe("BalsaModule", function () {
  this.timeout(300_000);
  let cwd: string;

  beforeEach(() => {
    cwd = temporaryDirectory();
  });

  for (const { nest, schedule, metadata } of versions) {
    it(`claims ticks, awaits a run before the providers close, and closes last or at a rejected start, in NestJS ${nest}`, async function () {
      await writeFile(join(cwd, "package.json"), '{"type":"module"}');
      await writeFile(join(cwd, "main.js"), program);
      const packages = [`@nestjs/common@${nest}`, `@nestjs/core@${nest}`, `@nestjs/schedule@${schedule}`];
      await installPacked(this, cwd, [...packages, `reflect-metadata@${metadata}`]);
      const { stdout } = await run(process.execPath, ["main.js"], { cwd });
      expect(stdout).to.equal("claimed run,destroyed,destroyed,open,open,closed\n");
      await writeFile(join(cwd, "rejected.js"), rejectedProgram);
      const rejected = await run(process.execPath, ["rejected.js"], { cwd });
      expect(rejected.stdout).to.equal("cron.except closed\nimported twice closed\nCronJob has no closed\n");
    });
  }
});
