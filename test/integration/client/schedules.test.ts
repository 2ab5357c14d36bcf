/**
 * @module
 * `schedule`, and `runCoordinator` with the unmodified node-cron: against a node, over node:http and fetch, with a token
 * for their prefixes only.
 */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import cron from "node-cron";
import { runCoordinator } from "../../../src/adapters/node-cron.ts";
import { BalsaClient as FetchClient } from "../../../src/client/fetch-client.ts";
import { BalsaClient, type Turn } from "../../../src/client/index.ts";
import type { BalsaNode } from "../../../src/cluster/options/options.ts";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { startNode } from "../../../src/index.ts";
import { failureOf, untilTrue } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";

describe("schedules on a node", () => {
  let node: BalsaNode;
  let first: BalsaClient;
  let second: FetchClient;

  before(async () => {
    node = await startNode({ tokens: "required" });
    await node.ready();
    const prefixes = ["cron/", "balsa/schedule/jobs%2Freport/"];
    const { token } = await node.client.tokens.create("app", { read: prefixes, write: prefixes });
    first = new BalsaClient({ endpoints: [node.httpUrl], token });
    second = new FetchClient({ endpoints: [node.httpUrl], token });
  });

  after(async () => {
    first.close();
    second.close();
    await node.close();
  });

  it("passes a schedule to another client when the one that runs it stops", async () => {
    const events: string[] = [];
    const errors: unknown[] = [];
    const start = (name: string, client: BalsaClient | FetchClient) => {
      const run = async ({ signal }: Turn): Promise<void> => {
        events.push(`${name} starts`);
        await once(signal, "abort");
        events.push(`${name} ends`);
      };
      return client.schedule("jobs/report", "* * * * * *", run, { onError: (error) => errors.push(error) });
    };
    const overFetch = start("fetch", second);
    await untilTrue("a tick runs", () => events.length === 1);
    const overHttp = start("http", first);
    const startedAt = Date.now();
    await untilTrue("a tick is missed", () => Date.now() > startedAt + 1_200);
    await overFetch.stop();
    await untilTrue("the other client runs a tick", () => events.length === 3);
    await overHttp.stop();
    expect(events).to.deep.equal(["fetch starts", "fetch ends", "http starts", "http ends"]);
    expect(errors).to.deep.equal([]);
  });

  it("lets one of two instances of node-cron run each tick", async () => {
    const runs: number[] = [];
    const skips: (string | undefined)[] = [];
    const tasks = [first, second].map((client) => {
      const options = { name: "jobs:report", distributed: true, runCoordinator: runCoordinator(client) };
      const task = cron.schedule("* * * * * *", ({ date }) => void runs.push(date.getTime()), options);
      task.on("execution:skipped", ({ reason }) => void skips.push(reason));
      return task;
    });
    try {
      await untilTrue("two ticks are decided", () => runs.length >= 2 && skips.length >= 2);
    } finally {
      for (const task of tasks) await task.destroy();
    }
    expect(runs).to.deep.equal([...new Set(runs)]);
    expect([...new Set(skips)]).to.deep.equal(["not-elected"]);
    expect(await first.getText("cron/jobs%3Areport")).to.match(/^\d{4}-.*\.000Z$/);
  });

  it("grants node-cron a tick once, and none that is not newer, for each name", async () => {
    const [a, b] = [runCoordinator(first), runCoordinator(second)];
    for (const day of ["02", "03"]) {
      const key = `daily:2020-01-${day}T06:00:00.000Z`;
      const granted = await Promise.all([a, b, a, b, a, b].map((each) => each.shouldRun(key, 1)));
      expect(granted.filter(Boolean)).to.have.length(1);
    }
    expect(await b.shouldRun("daily:2020-01-03T06:00:00.000Z", 1)).to.equal(false);
    expect(await b.shouldRun("daily:2020-01-01T06:00:00.000Z", 1)).to.equal(false);
    expect(await b.shouldRun("other:2020-01-01T06:00:00.000Z", 1)).to.equal(true);
    expect(await first.getItem("cron/daily"), "a claim does not expire").to.include({ lease: null });
  });

  it("rejects a tick far ahead of the cluster's clock, which so blocks no other", async () => {
    const coordinator = runCoordinator(second, { prefix: "cron/ahead/" });
    const inMs = (ms: number) => coordinator.shouldRun(`job:${new Date(Date.now() + ms).toISOString()}`, 1);
    const warnings = await warningsDuring(async () => expect(await inMs(365 * 86_400_000)).to.equal(false));
    expect(warnings.join()).to.include("over a minute ahead");
    expect(await inMs(0)).to.equal(true);
    expect(await inMs(50_000)).to.equal(true);
  });

  it("goes on after the reported command has run in a shell, whatever the name", async () => {
    const name = "it's (50% *done*)! ~/$HOME";
    const ahead = new Date(Date.now() + 8 * 3_600_000).toISOString();
    const { token } = await node.client.tokens.create("operator", { read: [""], write: [""] });
    const runCommandOf = async (report = ""): Promise<void> => {
      const script = `balsa() { "$NODE" "$MAIN" "$@"; }; ${report.split("run: ").at(-1)}`;
      const env = { NODE: process.execPath, MAIN: binaryPath(), BALSA_ENDPOINTS: node.httpUrl, BALSA_TOKEN: token };
      await promisify(execFile)("sh", ["-c", script], { env });
    };

    const record = { cron: "* * * * * *", timezone: "UTC", since: ahead, last: ahead };
    await node.client.putJson(`balsa/schedule/${encodeURIComponent(name)}/state`, record);
    const reports: string[] = [];
    let runs = 0;
    const task = node.client.schedule(name, record.cron, () => runs++, {
      onError: (error) => reports.push(String(error)),
    });
    await untilTrue("a tick is reported", () => reports.length > 0);
    await runCommandOf(reports[0]);
    await untilTrue("a tick runs", () => runs > 0);
    await task.stop();

    await node.client.put(`-cron /${encodeURIComponent(name)}`, ahead);
    const claim = () =>
      runCoordinator(node.client, { prefix: "-cron /" }).shouldRun(`${name}:${new Date().toISOString()}`);
    await runCommandOf((await warningsDuring(claim))[0]);
    expect(await claim()).to.equal(true);
  });

  it("rejects a key without a tick, and fails without permission", async () => {
    for (const key of ["job", "job:tomorrow", "job:2020-13-01T00:00:00.000Z"])
      expect(await failureOf(runCoordinator(first).shouldRun(key, 1)), key).to.include({ code: "BAD_REQUEST" });
    const foreign = runCoordinator(first, { prefix: "other/" });
    expect(await failureOf(foreign.shouldRun("job:2020-01-01T00:00:00.000Z", 1))).to.include({ code: "FORBIDDEN" });
  });
});
