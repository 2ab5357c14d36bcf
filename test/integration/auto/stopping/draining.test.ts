import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { Child } from "../../../../scripts/stage/child.ts";
import { Instances } from "../../../support/cluster/instances.ts";
import { skipOnWindows } from "../../../support/host/platform.ts";
import { until, untilTrue } from "../../../support/until.ts";

const library = import.meta.resolve("balsa");

describe("an app that is stopped during a job with `drain`", () => {
  let instances: Instances;
  let app: Child;

  beforeEach(async function () {
    skipOnWindows(this, "stop signal that a process can handle");
    instances = await Instances.create(3);
  });

  afterEach(async () => {
    app?.process.kill("SIGKILL");
    await app?.exited;
    await instances?.close();
  });

  const logged = (text: string): Promise<void> =>
    untilTrue(text, () => app.output("stderr").includes(text), 45_000).catch(() =>
      expect.fail(`no "${text}": ${String(app.output("stderr"))}`),
    );
  const withBackups = () => ({
    peers: instances.addresses(0),
    expect: 1 as const,
    backups: { directory: join(instances.root, "backups"), restore: true },
  });

  /** The job `a` commits when stdin ends, and `b` waits. */
  async function startApp(slot: number, given: object, listener = ""): Promise<void> {
    const options = { name: "shop", http: instances.address(slot), data: instances.data(slot), ...given };
    const file = join(instances.root, "app.mjs");
    writeFileSync(
      file,
      `import { once } from "node:events";
      import { auto } from ${JSON.stringify(library)};
      const balsa = await auto({ ...${JSON.stringify(options)}, log: ({ message }) => console.error(message) });
      const queue = balsa.client.queue("calls");
      await queue.addMany(["a", "b"].map((id) => ({ id, value: id })));
      ${listener}
      queue.work(async (id, job) => {
        console.error("running", id);
        await once(process.stdin.resume(), "end", { signal: job.signal }).finally(() => process.stdin.destroy());
        await job.done([{ put: { key: "paid", value: id } }]);
        console.error("committed", id);
      }, { drain: "10m" });`,
    );
    app = new Child(process.execPath, [file]);
    await logged("running a");
  }

  async function restore() {
    await logged("a final backup was written");
    rmSync(instances.data(0), { recursive: true });
    return (await instances.start(0, withBackups())).client;
  }

  for (const [title, listener, signalCode] of [
    ["a signal without a listener", "", "SIGTERM"],
    ["close()", 'process.once("SIGTERM", () => void balsa.close());', null],
  ] as const) {
    it(`has the job's commit in the final backup after ${title}`, async () => {
      await startApp(0, { ...withBackups(), grace: "2m" }, listener);
      app.process.kill("SIGTERM");
      await logged('for these jobs: item "a"');
      await app.finish();
      expect(app.process.signalCode).to.equal(signalCode);
      const client = await restore();
      expect(await client.getText("paid")).to.equal("a");
      expect(await client.queue("calls").get("b")).to.include({ state: "waiting", attempts: 0 });
    });
  }

  it("hands its vote over during the wait, and commits through the other voter", async () => {
    const staying = await instances.start(0, { peers: instances.addresses(0), expect: 1, tickMs: 100, tokens: "off" });
    await startApp(1, { peers: instances.addresses(0, 1), expect: 1, grace: "2m" });
    app.process.kill("SIGINT");
    await until("the app has left", async () => (await staying.client.members.list()).length === 1 || undefined);
    await app.finish();
    expect([app.process.signalCode, await staying.client.getText("paid")]).to.eql(["SIGINT", "a"]);
  });

  it("commits although the other voters, which run no job, stop too", async () => {
    const options = { peers: instances.addresses(0, 1, 2), grace: "2m", tickMs: 100 } as const;
    const lines: string[] = [];
    const log = ({ message }: { message: string }): void => void lines.push(message);
    const [others] = await Promise.all([instances.startAll([0, 1], { ...options, log }), startApp(2, options)]);
    app.process.kill("SIGTERM");
    await logged("for these jobs");
    const closed = Promise.all(others.map((other) => other.close()));
    await untilTrue("both wait", () => lines.filter((line) => line.includes("for the jobs of another")).length === 2);
    expect((await app.finish()).stderr).to.include("committed a");
    await closed;
  });

  it("cuts the job after half of the grace period, and saves the final backup", async () => {
    await startApp(0, { ...withBackups(), grace: "4s" });
    app.process.kill("SIGTERM");
    await logged('cut despite their `drain`: item "a"');
    await logged("a final backup was written");
    expect((await app.exited).stderr).not.to.include("running b");
  });

  it("ends the wait of close() on a second Ctrl-C", async () => {
    await startApp(0, { ...withBackups(), grace: "20m" }, 'process.on("SIGINT", () => void balsa.close());');
    // A signal that follows the first one at once only repeats it.
    await untilTrue("a signal ends the wait", () => {
      if (app.output("stderr").includes("A second signal")) return true;
      return !app.process.kill("SIGINT");
    });
    await logged("a final backup was written");
  });

  it("advises `grace` if a signal cuts the job without it", async () => {
    await startApp(0, { peers: instances.addresses(0), expect: 1 });
    app.process.kill("SIGTERM");
    expect((await app.exited).stderr).to.match(/cut despite their `drain`: item "a" .* Set `grace`/);
  });
});
