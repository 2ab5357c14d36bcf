import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { Child } from "../../../scripts/stage/child.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { untilTrue } from "../../support/until.ts";

const urlOf = (path: string): string => JSON.stringify(new URL(`../../../src/${path}`, import.meta.url).href);
const packageUrlOf = (name: string): string => JSON.stringify(import.meta.resolve(name));

/** Each defines `client`, and never reaches `close()` after SIGTERM. */
const hanging = {
  job: `const { client, close } = await auto(options);
    await client.queue("exports").add("long");
    await new Promise((started) => {
      const worker = client.queue("exports").work(() => (started(), never), { onError() {} });
      process.on("SIGTERM", () => worker.stop().then(() => close()));
    });`,
  hook: `const { NestFactory } = await import(${packageUrlOf("@nestjs/core")});
    const { BalsaModule } = await import(${urlOf("nestjs/index.ts")});
    const providers = [{ provide: "slow", useValue: { onModuleDestroy: () => never } }];
    const root = { module: class {}, imports: [BalsaModule.forRoot(options)], providers };
    const app = await NestFactory.createApplicationContext(root, { logger: false });
    const client = app.enableShutdownHooks().get(BalsaClient);`,
  "server.close": `const { client, close } = await auto(options);
    const { createServer, get } = await import("node:http");
    await new Promise((requested) => {
      const server = createServer(requested).listen(0, "127.0.0.1", () => get("http://127.0.0.1:" + server.address().port));
      process.on("SIGTERM", () => server.close(() => close()));
    });`,
};

/** Prints each acknowledged number. */
const writer = `
  for (let n = 1; ; n++) await client.put(options.http, String(n)).then(() => console.log(n), () => {});`;

/** Skips the five minutes after the first grace period. */
const skippedWait = `const { realClock } = await import(${urlOf("base/async/clock.ts")});
  const now = realClock.monotonic;
  onLine = (message) => { if (message.includes("stays stopped")) realClock.monotonic = () => now() + 300_000; };`;

describe("an app that does not close within its grace period", () => {
  const saved = "a final backup was written";
  let instances: Instances;
  let directory: string;
  let apps: Child[];

  beforeEach(async () => {
    instances = await Instances.create(3);
    directory = join(instances.root, "backups");
    apps = [];
  });

  afterEach(async () => {
    await killApps();
    await instances.close();
  });

  async function killApps(): Promise<void> {
    for (const app of apps) app.process.kill("SIGKILL");
    await Promise.all(apps.map(({ exited }) => exited));
  }

  const optionsOf = (count: 1 | 3) => ({
    peers: instances.addresses(0, 1, 2).slice(0, count),
    expect: count,
    backups: { directory, restore: true },
  });

  function startApp(slot: number, count: 1 | 3, code: string): Child {
    const own = { name: "shop", http: instances.address(slot), data: instances.data(slot), grace: "4s", tickMs: 40 };
    const file = join(instances.root, `app-${slot}.mjs`);
    writeFileSync(
      file,
      `import { auto, BalsaClient } from ${urlOf("index.ts")};
      let onLine = () => {};
      const log = ({ message }) => { console.error(message); onLine(message); };
      const options = { ...${JSON.stringify({ ...own, ...optionsOf(count) })}, log };
      const never = new Promise(() => {});
      ${code}`,
    );
    const app = new Child(process.execPath, [file]);
    apps.push(app);
    return app;
  }

  const logOf = (app: Child): string => String(app.output("stderr"));
  const countIn = (app: Child, text: string): number => logOf(app).split(text).length - 1;
  const lastWriteOf = (app: Child): number => Number(String(app.output("stdout")).trim().split("\n").at(-1));
  const untilLogged = (app: Child, text: string, times = 1): Promise<void> =>
    untilTrue(text, () => countIn(app, text) >= times, 45_000).catch(() => expect.fail(`no "${text}": ${logOf(app)}`));

  async function untilWrites(app: Child): Promise<void> {
    const before = lastWriteOf(app);
    await untilTrue("the app writes", () => lastWriteOf(app) > before + 1, 45_000);
  }

  async function expectAllRestored(count: 1 | 3): Promise<void> {
    await killApps();
    const slots = [...apps.keys()];
    for (const slot of slots) rmSync(instances.data(slot), { recursive: true });
    const [next] = await instances.startAll(slots, optionsOf(count));
    for (const [slot, app] of apps.entries())
      expect(Number(await next?.client.getText(instances.address(slot)))).to.be.at.least(lastWriteOf(app));
  }

  for (const kinds of [["job"], ["hook"], ["server.close"], ["job", "hook", "server.close"]] as const) {
    it(`loses no write with ${kinds.length === 1 ? "one replica" : "three"}, hanging in: ${kinds.join(", ")}`, async () => {
      for (const [slot, kind] of kinds.entries()) startApp(slot, kinds.length, hanging[kind] + writer);
      await Promise.all(apps.map(untilWrites));
      for (const app of apps) app.process.kill("SIGTERM");
      for (const [slot, app] of apps.entries()) {
        await untilLogged(app, saved);
        expect(countIn(app, "the app had not closed")).to.equal(1);
        expect(logOf(app)).to.include(kinds[slot] === "job" ? 'still run: queue("exports").work' : "No task");
      }
      await expectAllRestored(kinds.length);
    });
  }

  it("writes through the other voters, and saves no second backup in close()", async () => {
    const app = startApp(
      0,
      3,
      `const { client, close } = await auto(options);
      process.on("SIGTERM", () => {});
      process.stdin.resume().on("end", () => close().then(() => process.exit(7)));
      ${writer}`,
    );
    await instances.startAll([1, 2], optionsOf(3));
    await untilWrites(app);
    app.process.kill("SIGTERM");
    await untilLogged(app, saved);
    await untilWrites(app);
    expect((await app.finish()).code).to.equal(7);
    expect(countIn(app, saved)).to.equal(1);
  });

  for (const [title, action] of [
    ["exits while its node stops", "setImmediate(() => process.exit(1))"],
    ["does not catch a failed call", '(async () => { for (;;) await client.get("any", { timeoutMs: 1 }); })()'],
  ]) {
    it(`saves one backup if it ${title}`, async () => {
      const app = startApp(
        0,
        1,
        `${hanging.job}
        onLine = (message) => { if (message.includes("had not closed")) ${action}; };
        process.kill(process.pid);`,
      );
      expect((await app.exited).code).to.equal(1);
      expect(
        readdirSync(directory).filter((name) => name.includes("final-")),
        logOf(app),
      ).to.have.length(1);
    });
  }

  it("saves the backup in close() if the early one has failed", async () => {
    const app = startApp(
      0,
      1,
      `const { directoryStore } = await import(${urlOf("auto/backups/destination.ts")});
      const working = directoryStore(options.backups.directory);
      let isDown = false;
      const store = { ...working, write: (...all) => (isDown ? Promise.reject(new Error("down")) : working.write(...all)) };
      const { client, close } = await auto({ ...options, backups: { store, restore: true } });
      process.on("SIGTERM", () => (isDown = true));
      onLine = (message) => {
        if (!message.includes("no final backup was saved")) return;
        isDown = false;
        setImmediate(() => close().then(() => process.exit(7)));
      };
      ${writer}`,
    );
    await untilWrites(app);
    app.process.kill("SIGTERM");
    expect((await app.exited).code, logOf(app)).to.equal(7);
    expect(countIn(app, saved), logOf(app)).to.equal(1);
    await expectAllRestored(1);
  });

  it("waits for no request, and leaves its directory to a new process after the period, even if its log throws", async () => {
    const brokenLog = `onLine = (message) => { if (/had not closed|stays stopped/.test(message)) throw new Error("log"); };`;
    const spy = `const { prototype } = (await import(${urlOf("actors/runtime/threads.ts")})).Threads;
      const { stop } = prototype;
      prototype.stop = function (...all) { console.error("requests get", all[2], "ms"); return stop.apply(this, all); };`;
    const app = startApp(0, 1, spy + brokenLog + hanging.job + writer);
    await untilWrites(app);
    app.process.kill("SIGTERM");
    await untilLogged(app, "stays stopped");
    expect(logOf(app)).to.include("requests get 0 ms");
    const last = lastWriteOf(app);
    const [next] = await instances.startAll([0], optionsOf(1));
    expect(next?.role).to.equal("voter");
    expect(Number(await next?.client.getText(instances.address(0)))).to.be.at.least(last);
    expect([countIn(app, saved), countIn(app, "starts again")]).to.eql([1, 0]);
  });

  it("starts its node again five minutes after the period, and saves another backup after the next signal", async () => {
    const app = startApp(
      0,
      1,
      `${hanging.job}
      ${skippedWait}
      ${writer}`,
    );
    await untilWrites(app);
    app.process.kill("SIGTERM");
    await untilLogged(app, "its node starts again");
    await untilWrites(app);
    app.process.kill("SIGTERM");
    await untilLogged(app, saved, 2);
    await expectAllRestored(1);
  });
});
