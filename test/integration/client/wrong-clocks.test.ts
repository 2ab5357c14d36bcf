/**
 * @module
 * Processes whose clock is an hour off, beside two instances of `auto` whose clocks are right.
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { run } from "../../../scripts/stage/child.ts";
import type { BalsaClient } from "../../../src/client/index.ts";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { until } from "../../support/until.ts";

const hourMs = 3_600_000;
const lifeMs = 600_000;

describe("a process with a wrong clock", () => {
  let instances: Instances;
  let client: BalsaClient;
  let url: string;

  before(async () => {
    instances = await Instances.create(5);
    const [first] = await instances.startAll([0, 1, 2], { peers: instances.addresses(0, 1, 2), expect: 3 });
    client = first?.client as BalsaClient;
    url = `http://${instances.address(0)}`;
    await until(
      "the leader's time is known",
      async () => (await fetch(`${url}/livez`)).headers.get("balsa-time") ?? undefined,
    );
  });

  after(() => instances.close());

  /** Runs Node.js with a shifted clock in all its threads. */
  async function runOffBy(ms: number, args: readonly string[]): Promise<string> {
    const file = join(instances.root, `clock${ms}.cjs`);
    writeFileSync(file, `const { now } = Date; Date.now = () => now() + ${ms};`);
    const env = { ...process.env, NODE_OPTIONS: `--require ${JSON.stringify(file)}` };
    return (await run(process.execPath, args, { env })).stderr;
  }

  function programOf(code: string): string[] {
    const file = join(instances.root, "program.mjs");
    writeFileSync(file, `const balsa = ${JSON.stringify(import.meta.resolve("balsa"))};\n${code}`);
    return [file];
  }

  /** Expects that the times are ten minutes after a moment since `startMs`. */
  function expectLife(startMs: number, ...times: readonly (Date | undefined)[]): void {
    for (const time of times) expect(Number(time) - lifeMs).to.be.within(startMs - 2_000, Date.now() + 2_000);
  }

  const expiryOf = async (key: string): Promise<Date | undefined> => (await client.getItem(key))?.expires;
  const dueTimeOf = async (id: string): Promise<Date | undefined> =>
    (await Array.fromAsync(client.queue("q").list("delayed"))).find((item) => item.id === id)?.at;

  for (const [slot, offMs, name] of [
    [3, -hourMs, "behind"],
    [4, hourMs, "ahead"],
  ] as const) {
    it(`that is ${name} keeps the durations of a remote client, and warns once`, async () => {
      const startMs = Date.now();
      const log = await runOffBy(
        offMs,
        programOf(`const { BalsaClient } = await import(balsa);
        const client = new BalsaClient({ endpoints: ["${url}"] });
        await client.get("first");
        await Promise.all(["a", "b", "c"].map((key) => client.put("${name}/" + key, "", { expires: "10m" })));
        client.close();`),
      );
      expectLife(startMs, await expiryOf(`${name}/a`), await expiryOf(`${name}/c`));
      expect(log.match(/this process's clock is \w+/g)).to.deep.equal([`this process's clock is ${name}`]);
    });

    it(`that was ${name} keeps the duration of its first call after the clock is set right`, async () => {
      const startMs = Date.now();
      await runOffBy(
        0,
        programOf(`const { now } = Date;
        let offMs = ${offMs};
        Date.now = () => now() + offMs;
        const { BalsaClient } = await import(balsa);
        const client = new BalsaClient({ endpoints: ["${url}"] });
        await client.get("first");
        offMs = 0;
        await client.put("${name}-set", "", { expires: "10m" });
        client.close();`),
      );
      expectLife(startMs, await expiryOf(`${name}-set`));
    });

    it(`that is ${name} keeps the durations of a command`, async () => {
      const startMs = Date.now();
      const id = `${name}-command`;
      await runOffBy(offMs, [binaryPath(), "put", id, "1", "--expires", "10m", "--endpoints", url]);
      await runOffBy(offMs, [binaryPath(), "queue", "add", "q", "1", "--id", id, "--delay", "10m", "--endpoints", url]);
      expectLife(startMs, await expiryOf(id), await dueTimeOf(id));
    });

    it(`that is ${name} keeps the durations of the first call under auto, and of its node's HTTP callers`, async () => {
      const startMs = Date.now();
      const id = `${name}-auto`;
      const http = instances.address(slot);
      const options = {
        name: "shop",
        http,
        data: instances.data(slot),
        peers: instances.addresses(0, 1, 2, slot),
        expect: 3,
      };
      await runOffBy(
        offMs,
        programOf(`const { auto } = await import(balsa);
        const { client, close } = await auto(${JSON.stringify(options)});
        await client.put("${id}", "", { expires: "10m" });
        await fetch("http://${http}/queue/q/items?id=${id}&delay=10m", { method: "POST", body: "1" });
        await close();`),
      );
      expectLife(startMs, await expiryOf(id), await dueTimeOf(id));
    });
  }

  it("is not corrected if its timers were fakes before Balsa's import", async () => {
    await runOffBy(
      0,
      programOf(`const { mock } = await import("node:test");
      mock.timers.enable({ apis: ["Date"], now: Date.UTC(2100, 0) });
      const { BalsaClient } = await import(balsa);
      const client = new BalsaClient({ endpoints: ["${url}"] });
      await client.get("first");
      await client.put("faked", "", { expires: "10m" });
      client.close();`),
    );
    expect(Number(await expiryOf("faked"))).to.equal(Date.UTC(2100, 0) + lifeMs);
  });
});
