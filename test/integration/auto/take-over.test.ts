import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { Child } from "../../../scripts/stage/child.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { untilTrue } from "../../support/until.ts";

const urlOf = (path: string): string => JSON.stringify(new URL(`../../../src/${path}`, import.meta.url).href);

/** Code that makes a ready sibling exit at one step of its take-over. */
const moments = {
  "it is told that the owner has ended": `process.stdin.on("data", exit)`,
  // Only Linux takes it with a program.
  ...(process.platform === "linux" && { "it takes the lock": `subscribe("child_process", () => setImmediate(exit))` }),
  "it starts the first thread": `process.on("worker", exit)`,
  "the node's threads run": `onLine = ({ actor }) => actor !== "main" && exit()`,
};

describe("a process that exits while it takes over a directory", function () {
  this.timeout(120_000);
  let instances: Instances;
  let apps: Child[];

  beforeEach(async () => {
    instances = await Instances.create(2);
    apps = [];
  });

  afterEach(async () => {
    for (const app of apps) app.process.kill("SIGKILL");
    await Promise.all(apps.map((app) => app.exited));
    await instances.close();
  });

  /** An app on the directory of slot 1. `options` and `ending` are code. */
  async function startApp(options: string, ending: string): Promise<Child> {
    const common = { name: "shop", http: instances.address(1), data: instances.data(1), expect: 1 };
    const file = join(instances.root, `app-${apps.length}.mjs`);
    writeFileSync(
      file,
      `import { subscribe } from "node:diagnostics_channel";
      import { auto } from ${urlOf("index.ts")};
      import { directoryStore } from ${urlOf("auto/backups/destination.ts")};
      const exit = () => process.exit(7);
      let onLine = () => {};
      const log = (line) => { console.log(line.level, line.message); if (process.exitCode === undefined) onLine(line); };
      const { client, close } = await auto({ ...${JSON.stringify(common)}, log, ${options} });
      await client.increment("starts");
      ${ending};
      console.log("app is ready");`,
    );
    const app = new Child(process.execPath, [file]);
    apps.push(app);
    await untilTrue("the app is ready", () => app.output("stdout").includes("app is ready"), 50_000);
    return app;
  }

  /** Closes an owner, which passes its node on. Returns the output of its siblings, which then exit. */
  async function endAll(options: string, ...endings: readonly string[]): Promise<string> {
    const owner = await startApp(options, `process.on("SIGTERM", () => close().then(exit))`);
    const siblings: Child[] = [];
    for (const ending of endings) siblings.push(await startApp(options, ending));
    owner.process.kill("SIGTERM");
    expect((await owner.exited).stdout).to.include("another process takes over its directory");
    const exits = await Promise.all(siblings.map((sibling) => sibling.finish(Buffer.from("ended\n"))));
    const output = exits.map(({ stdout, stderr }) => stdout + stderr).join("");
    for (const { code } of exits) expect(code, output).to.equal(7);
    return output;
  }

  /** The apps are the second voter. The first keeps its quorum only if they hand their vote back. */
  async function expectHandOver(options: string, ...endings: readonly string[]): Promise<void> {
    const { client } = await instances.start(0, {
      peers: instances.addresses(0),
      expect: 1,
      tickMs: 100,
      tokens: "off",
    });
    const output = await endAll(options, ...endings);
    expect(output)
      .to.include("has left its cluster")
      .and.not.match(/^error /m);
    expect(await client.members.list(), output).to.have.length(1);
    expect(await client.getText("starts")).to.equal(String(1 + endings.length));
  }

  const bothPeers = (): string => JSON.stringify(instances.addresses(0, 1));
  const atOnce = moments["it is told that the owner has ended"];

  for (const [moment, ending] of Object.entries(moments))
    it(`hands over if it exits when ${moment}`, () => expectHandOver(`peers: ${bothPeers()}`, ending));

  it("hands over if two of them exit at once", () => expectHandOver(`peers: ${bothPeers()}`, atOnce, atOnce));

  it("hands over with options that no thread can receive", async () => {
    const caches = "caches: { a: () => null, b: { load: () => null, ttlMs: 5 } }";
    const others = "signal: new AbortController().signal";
    await expectHandOver(`peers: async () => ${bothPeers()}, ${caches}, ${others}`, atOnce);
  });

  const afterwards = `onLine = ({ message }) => message.includes("is a voter") && setImmediate(exit)`;
  for (const [moment, ending] of Object.entries({ "at once": atOnce, "when its node is up": afterwards }))
    it(`waits for a successor that only the owner has seen, if it exits ${moment}`, async () => {
      // Only the first app ever gets a result.
      const list = `process.argv[1].endsWith("app-0.mjs") ? ${bothPeers()} : new Promise(() => {})`;
      const first = await instances.start(1, { peers: instances.addresses(1), expect: 1 });
      await first.close();
      const ended = endAll(`peers: async () => (${list})`, ending);
      const waits = (): boolean => apps[1]?.output("stdout").includes("for another instance to take over") === true;
      await Promise.race([ended, untilTrue("the sibling waits", waits, 50_000)]);
      const successor = instances.start(0, { peers: instances.addresses(0, 1), expect: 1, found: false });
      expect(await ended, `${String(apps[1]?.output("stdout"))}${instances.lines.join("\n")}`).to.include(
        "has left its cluster",
      );
      expect(await (await successor).client.getText("starts")).to.equal("2");
    });

  it("starts no node that has nothing to hand over", async () => {
    const output = await endAll(`peers: ["${instances.address(1)}"]`, atOnce);
    expect(output).to.include("this one is a client").and.not.include("stays a member");
  });

  it("hands nothing over if another process stays", async () => {
    const { client } = await instances.start(0, {
      peers: instances.addresses(0),
      expect: 1,
      tickMs: 100,
      tokens: "off",
    });
    const owner = await startApp(`peers: ${bothPeers()}`, "");
    const before = (await client.members.list()).map(({ id }) => id);
    // Whichever of the two takes the lock first exits.
    const first = JSON.stringify(join(instances.root, "first"));
    const ending = `const { writeFileSync } = await import("node:fs");
      process.once("worker", () => { try { writeFileSync(${first}, "", { flag: "wx" }); } catch { return; } exit(); })`;
    const siblings = [await startApp(`peers: ${bothPeers()}`, ending), await startApp(`peers: ${bothPeers()}`, ending)];
    owner.process.kill("SIGTERM");
    expect((await Promise.race(siblings.map((sibling) => sibling.exited))).code).to.equal(7);
    await client.put("needs", "both voters", { timeoutMs: 30_000 });
    expect((await client.members.list()).map(({ id }) => id)).to.eql(before);
  });

  const alone = (backups: string): string =>
    `peers: ["${instances.address(1)}"], backups: { ${backups}, restore: true }`;

  it("saves the final backup of the last voter", async () => {
    const directory = join(instances.root, "backups");
    const output = await endAll(alone(`directory: ${JSON.stringify(directory)}`), moments["the node's threads run"]);
    expect(output).to.include("a final backup was written");
    rmSync(instances.data(1), { recursive: true });
    const backups = { directory, restore: true };
    const { client } = await instances.start(0, { peers: instances.addresses(0), expect: 1, backups });
    expect(await client.getText("starts")).to.equal("2");
  });

  it("leaves the owner's writes in a backup, although it is killed", async () => {
    const directory = join(instances.root, "backups");
    const options = alone(`directory: ${JSON.stringify(directory)}`);
    const owner = await startApp(
      options,
      `process.on("SIGTERM", () => client.put("last", "").then(() => close()).then(exit))`,
    );
    const sibling = await startApp(options, "");
    owner.process.kill("SIGTERM");
    const { stdout, stderr } = await owner.exited;
    sibling.process.kill("SIGKILL");
    const [, name = ""] = /as (\S+), before another process takes over/.exec(stdout + stderr) ?? [];
    expect(readFileSync(join(directory, name), "latin1")).to.include("last");
  });

  it("takes over although the owner's backup hangs", async () => {
    const store = `directoryStore(${JSON.stringify(join(instances.root, "backups"))})`;
    const hangs = `{ ...${store}, write: (...values) => globalThis.hangs ? new Promise(() => {}) : ${store}.write(...values) }`;
    const options = `${alone(`store: ${hangs}`)}, grace: "8s"`;
    const owner = await startApp(
      options,
      `process.on("SIGTERM", () => ((globalThis.hangs = true), close().then(exit)))`,
    );
    await startApp(options, "");
    owner.process.kill("SIGTERM");
    expect((await owner.exited).stdout)
      .to.match(/warn no backup could be made in .*: it took over \d+ ms/)
      .and.include("another process takes over its directory");
  });

  it("says on stderr that it cannot reach a store", async () => {
    await endAll(alone(`store: directoryStore(${JSON.stringify(join(instances.root, "backups"))})`), atOnce);
    expect(apps[1]?.output("stderr")).to.match(/no final backup was saved .* Await close\(\)/);
  });
});
