/**
 * @module
 * A group and batches with running, dead and delayed items, through each command that restores keys.
 */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, beforeEach, describe, it } from "mocha";
import type { BalsaClient, Job } from "../../../src/client/index.ts";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { scanBackup } from "../../../src/storage/snapshot/backup-state.ts";
import { backupBytes, backupKey } from "../../support/backup-bytes.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { collect } from "../../support/streams.ts";
import { untilTrue } from "../../support/until.ts";

const group = { id: "acme", concurrency: 2 };

/** `steps` sorts after `rows`, and has no key but the batch's `finally`. Returns once `a` and `b` run. */
async function fill(client: BalsaClient) {
  const rows = client.queue<string>("rows");
  await rows.addBatch("empty", [], { keep: "1h" });
  const items = ["good", "bad", "a", "b", "c", "d"].map((value) => ({
    value,
    group,
    attempts: value === "bad" ? 1 : 3,
  }));
  const last = { queue: client.queue("steps"), value: "end" };
  await rows.addBatch("import", [...items, { value: "late", group, delay: "1h" }], { finally: last });
  await rows.add("once", { id: "once", uniqueFor: "1h" });
  await rows.remove("once");
  const paused = client.queue("paused");
  await paused.pause({ for: "2h" });
  await paused.pauseGroup("timed", { for: "1h" });
  await paused.pauseGroup("endless");
  await paused.addMany(["timed", "endless", "endless"].map((id) => ({ value: id, group: { id, concurrency: 2 } })));
  const started: string[] = [];
  const run = async (value: string, { signal }: Job): Promise<void> => {
    started.push(value);
    if (value === "bad") throw new Error("dead");
    if (value !== "good") await once(signal, "abort");
  };
  const task = rows.work(run, { concurrency: 4, backoff: "1ms", ttl: "5m", onError: () => undefined });
  await untilTrue("two items keep running", () => started.length === 4);
  return task;
}

async function expectPauses(client: BalsaClient): Promise<void> {
  const paused = client.queue("paused");
  const [timed, endless] = [await paused.group("timed"), await paused.group("endless")];
  expect([await paused.isPaused(), timed?.isPaused, endless]).to.deep.equal([
    true,
    true,
    { concurrency: 2, isPaused: true },
  ]);
  expect(Number(timed?.heldUntil) - Date.now()).to.be.within(1_800_000, 3_601_000);
  const ran: unknown[] = [];
  const task = paused.work((value) => void ran.push(value));
  await paused.resume();
  await paused.resumeGroup("endless");
  await untilTrue("the resumed group has run", () => ran.length >= 2);
  await task.stop();
  expect(ran).to.deep.equal(["endless", "endless"]);
}

/** Runs the batch to its end. */
async function expectGroupAndBatches(client: BalsaClient): Promise<void> {
  await expectPauses(client);
  const rows = client.queue<string>("rows");
  expect(await rows.batch("import")).to.include({ total: 7, added: 7, done: 1, dead: 1, finished: false });
  const [record] = (await client.keysPage({ prefix: "balsa/queue/rows/batch/ZW1wdHk/" })).items;
  expect(record?.expires).to.be.a("date");
  expect((await rows.addMany([{ value: "again", id: "once", uniqueFor: "1h" }]))[0]).to.include({ added: false });
  for await (const { id } of client.leases.list()) await client.leases.revoke(id); // Ends the backup's worker.
  for (const { id } of await collect(rows.list("delayed"))) await rows.retry(id, { now: true });
  const ran: string[] = [];
  const running: number[] = [];
  const run = async (value: string): Promise<void> => {
    running.push((await rows.counts()).running);
    ran.push(value);
  };
  const steps: unknown[] = [];
  const tasks = [
    rows.work(run, { concurrency: 8 }),
    client.queue("steps").work((value, job) => void steps.push(value, job.batch)),
  ];
  await untilTrue("the last step has run", () => steps.length > 0);
  await Promise.all(tasks.map((task) => task.stop()));
  expect(ran).to.have.members(["a", "b", "c", "d", "late"]);
  expect(Math.max(...running)).to.be.at.most(2);
  expect(steps).to.deep.equal(["end", { id: "import", total: 7, done: 6, dead: 1, removed: 0 }]);
  for (const prefix of ["balsa/queue/rows/group/", "balsa/queue/steps/"])
    expect((await client.keysPage({ prefix })).items).to.deep.equal([]);
}

async function cli(...args: readonly string[]): Promise<Buffer> {
  const { code, stdout, stderr } = await callCli(args);
  expect(code, stderr).to.equal(0);
  return stdout;
}

describe("the groups and batches of a queue", () => {
  let directory: string;
  let node: BalsaNode;
  const path = (name: string): string => join(directory, name);
  const restoreArgs = (url = node.httpUrl): string[] => ["snapshot", "restore", path("backup"), "--into", url];
  const importArgs = (url = node.httpUrl): string[] => ["import", path("export"), "--endpoints", url];

  /** Neither command changes a key. */
  async function expectRejection({ client, httpUrl }: BalsaNode, reason: string): Promise<void> {
    const { revision } = await client.keysPage({ prefix: "" });
    for (const args of [importArgs(httpUrl), [...restoreArgs(httpUrl), "--overwrite"]]) {
      const { code, stderr } = await callCli(args);
      expect([code, stderr.includes(reason)], stderr).to.deep.equal([1, true]);
    }
    expect(await client.keysPage({ prefix: "" })).to.include({ revision });
  }

  before(async () => {
    directory = temporaryDirectory();
    node = await startNode({ tokens: "accepted" });
    await node.ready();
    for (let at = 0; at < 9; at++)
      await node.client.txn({
        then: Array.from({ length: 100 }, (_, key) => ({ put: { key: `a/${at}/${key}`, value: "" } })),
      });
    const task = await fill(node.client);
    await cli("snapshot", "save", path("backup"), "--endpoints", node.httpUrl);
    writeFileSync(path("export"), await cli("export", "--endpoints", node.httpUrl));
    await task.stop();
  });

  beforeEach(() => node.client.deleteRange({ prefix: "" }));

  after(async () => {
    await node.close();
  });

  it("survive an offline restore", async () => {
    const options = { id: "n1", data: path("data") };
    await cli("snapshot", "restore", path("backup"), "--id", options.id, "--data", options.data);
    await using restored = await startNode(options);
    await restored.ready();
    await expectGroupAndBatches(restored.client);
  });

  it("make a restored cluster start at version 16", async () => {
    const versions = [];
    for (const name of ["ticket/a", "group/YQ", "batch/YQ/counts", "finally/q/YQ", "item/ticket/a"]) {
      writeFileSync(path("made"), backupBytes([backupKey(`balsa/queue/q/${name}`, "")]));
      versions.push((await scanBackup(path("made"), false, () => undefined)).clusterVersion);
    }
    expect(versions).to.deep.equal([16, 16, 16, 16, 1]);
  });

  it("make a restored cluster start at version 18 if they have a rate", async () => {
    for (const name of ["ticket/a", "group/YQ"]) {
      writeFileSync(path("made"), backupBytes([backupKey(`balsa/queue/q/${name}`, '{"rateMax":1,"ratePerMs":1}')]));
      expect((await scanBackup(path("made"), false, () => undefined)).clusterVersion).to.equal(18);
    }
  });

  it("make a restored cluster start at version 19 if one is paused, or has lost its rate", async () => {
    for (const name of ["pause/YQ", "group/YQ"]) {
      writeFileSync(path("made"), backupBytes([backupKey(`balsa/queue/q/${name}`, '{"noRate":true}')]));
      expect((await scanBackup(path("made"), false, () => undefined)).clusterVersion).to.equal(19);
    }
  });

  it("keep the longer of a loaded pause and the cluster's", async () => {
    const paused = node.client.queue("paused");
    await paused.pauseGroup("timed");
    await paused.pauseGroup("endless", { for: "1h" });
    await cli(...restoreArgs(), "--overwrite");
    for (const id of ["timed", "endless"])
      expect(await paused.group(id)).to.deep.equal({ concurrency: 2, isPaused: true });
  });

  it("survive restore --into, also if it is repeated", async () => {
    await cli(...restoreArgs());
    await cli(...restoreArgs(), "--overwrite");
    await expectGroupAndBatches(node.client);
  });

  it("survive an import in wide transactions, and then --replace", async () => {
    await cli(...importArgs());
    const revisions = (await collect(node.client.keys({ prefix: "a/" }))).map(({ modRevision }) => modRevision);
    expect(new Set(revisions).size).to.equal(1);
    writeFileSync(path("other"), backupBytes([backupKey("balsa/queue/rows/group/YWNtZQ", ""), backupKey("z", "")]));
    const cwd = process.cwd();
    process.chdir(directory); // For the safety backup.
    const args = ["snapshot", "restore", path("other"), "--into", node.httpUrl, "--replace", "--yes"];
    await cli(...args).finally(() => process.chdir(cwd));
    await expectGroupAndBatches(node.client);
  });

  it("are not loaded over other items of the group", async () => {
    await node.client.queue("rows").add("other", { group });
    await expectRejection(node, 'other items in the group "acme"');
  });

  it("are not loaded over another batch of the same id", async () => {
    await node.client.queue("rows").addBatch("import", [{ value: "other" }]);
    await expectRejection(node, 'the batch "import" in another state');
  });

  it("are loaded only with permission to read, unlike a plain queue", async () => {
    const { token } = await node.client.tokens.create("writer", { write: [""] });
    const env = { BALSA_TOKEN: token, BALSA_ENDPOINTS: node.httpUrl };
    writeFileSync(path("plain"), `${JSON.stringify({ key: "balsa/queue/q/item/a", value: "1" })}\n`);
    const rejected = await callCli(["import", path("export")], { env });
    expect([rejected.code, /read/.test(rejected.stderr)], rejected.stderr).to.deep.equal([1, true]);
    expect(await callCli(["import", path("plain")], { env })).to.include({ code: 0 });
    expect(await collect(node.client.keys({ prefix: "" }))).to.have.length(1);
  });
});
