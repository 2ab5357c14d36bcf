/**
 * @module
 * Both transports, batches and bulk commands, behind a proxy that replaces a real node's responses by its own pages.
 */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { after, afterEach, before, describe, it } from "mocha";
import { BalsaClient as FetchClient } from "../../../../src/client/fetch-client.ts";
import { BalsaClient, type Cluster, startCluster } from "../../../../src/index.ts";
import { failuresOfCalls } from "../../../support/client/checked-calls.ts";
import { firstAttempts, pages, type Rule, startPageProxy, titleOf } from "../../../support/client/proxy-pages.ts";
import { callCli } from "../../../support/cluster/call-cli.ts";
import { runCli } from "../../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

/** The unit tests run the same calls with every page. */
const samples = [{ status: 429 }, { status: 404, forwards: true }];

describe("a proxy's pages before a real node", () => {
  const open: { close(): unknown }[] = [];
  const timeoutMs = 30_000;
  let cluster: Cluster;
  let url: string;
  let direct: BalsaClient;
  let directory: string;

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    url = (await cluster.leader()).httpUrl;
    direct = new BalsaClient({ endpoints: [url], timeoutMs });
    directory = temporaryDirectory();
  });

  afterEach(async () => {
    for (const each of open.splice(0).reverse()) await each.close();
  });

  after(async () => {
    direct.close();
    await cluster.close();
  });

  async function endpointWith(rule: Rule): Promise<string> {
    const proxy = await startPageProxy(url, rule);
    open.push(proxy);
    return proxy.endpoint;
  }

  for (const page of samples) {
    it(`end neither balsa lock nor balsa watch: ${titleOf(page)}`, async () => {
      const name = `command-${page.status}`;
      const { revision } = await direct.put(name, "1");
      for (const args of [
        ["lock", name, "--ttl", "1m"],
        ["watch", name, "--since", String(revision - 1)],
      ]) {
        const flags = ["--endpoints", await endpointWith(firstAttempts(page)), "--timeout-ms", String(timeoutMs)];
        const { code, stderr } = await runCli([...args, ...flags, "--", process.execPath, "-e", "process.exit(7)"]);
        expect(code, stderr).to.equal(7);
      }
    });

    it(`do not end bulk commands that have reached the node: ${titleOf(page)}`, async () => {
      // A restore needs an empty cluster.
      await direct.deleteRange({ start: "!" });
      let failed = 0;
      const run = async (...args: string[]): Promise<string> => {
        let count = 0;
        // Two failures in a row end a command that no node has served yet.
        const rule: Rule = (line) => (line !== "POST /session" && count++ % 3 > 0 && ++failed > 0 ? page : undefined);
        const { code, stdout, stderr } = await callCli([...args, await endpointWith(rule)]);
        expect(code, stderr).to.equal(0);
        return String(stdout);
      };
      const [prefix, file, backup] = ["bulk/", join(directory, "in.json"), join(directory, `${page.status}`)];
      const keys = Array.from({ length: 300 }, (_, at) => `${prefix}${at}`);
      const versions = async () =>
        (await direct.listPage({ prefix }, { limit: 999 })).items.map((item) => item.version);
      await writeFile(file, JSON.stringify(Object.fromEntries(keys.map((key) => [key, "1"]))));
      await run("import", file, "--endpoints");
      expect(failed).to.be.above(1);
      expect(await versions()).to.deep.equal(keys.map(() => 1));
      expect((await run("export", prefix, "--endpoints")).match(/bulk\/\d+/g)).to.have.members(keys);
      await run("snapshot", "save", backup, "--endpoints");
      await run("del", "--prefix", prefix, "--endpoints");
      expect(await versions()).to.deep.equal([]);
      await run("snapshot", "restore", backup, "--into");
      expect(await versions()).to.deep.equal(keys.map(() => 1));
      await direct.deleteRange({ prefix });
    });
  }

  for (const [transport, Client] of [["http", BalsaClient] as const, ["fetch", FetchClient] as const]) {
    for (const page of samples) {
      it(`change no call's result over ${transport}: ${titleOf(page)}`, async () => {
        await using client = new Client({ endpoints: [await endpointWith(firstAttempts(page))], timeoutMs });
        expect(await failuresOfCalls(client, `${transport}-${page.status}`)).to.deep.equal([]);
      });
    }

    it(`let a write apply once over ${transport}, whatever their status`, async () => {
      const runs = pages.map(async (page) => {
        await using client = new Client({ endpoints: [await endpointWith(firstAttempts(page))], timeoutMs });
        const key = `${transport} ${titleOf(page)}`;
        expect([await client.increment(key), await client.getText(key)], key).to.deep.equal([1, "1"]);
      });
      await Promise.all(runs);
    });
  }

  for (const repeatWrites of [true, false]) {
    it(`let no write of a batch apply twice, ${repeatWrites ? "with" : "without"} request ids`, async () => {
      const runs = pages.map(async (page) => {
        let batches = 0;
        const rule: Rule = (line, body) => (line === "POST /batch" && body?.length && ++batches ? page : undefined);
        await using client = new BalsaClient({ endpoints: [await endpointWith(rule)], repeatWrites, timeoutMs });
        const key = `${titleOf(page)} ${repeatWrites}`;
        const results: PromiseSettledResult<number>[] = [];
        while (batches === 0)
          results.push(...(await Promise.allSettled([1, 2, 3, 4].map(() => client.increment(key)))));
        const failures = results.filter((result) => result.status === "rejected");
        expect(failures.length === 0, key).to.equal(repeatWrites);
        for (const { reason } of failures) expect(reason).to.include({ outcome: "unknown" });
        expect(await client.increment(key), key).to.equal(results.length - (page.forwards ? 0 : failures.length) + 1);
      });
      await Promise.all(runs);
    });
  }

  it("fail no write without a request id, if they block all batches", async () => {
    const endpoint = await endpointWith((line) => (line === "POST /batch" ? { status: 404 } : undefined));
    await using client = new BalsaClient({ endpoints: [endpoint], repeatWrites: false, timeoutMs });
    for (let round = 0; round < 5; round++) await Promise.all([1, 2, 3, 4].map(() => client.increment("blocked")));
    expect(await direct.getText("blocked")).to.equal("20");
  });
});
