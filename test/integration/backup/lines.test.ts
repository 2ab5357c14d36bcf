/**
 * @module
 * Lines with a running front and gaps, through each command that restores keys.
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, beforeEach, describe, it } from "mocha";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { scanBackup } from "../../../src/storage/snapshot/backup-state.ts";
import { backupBytes, backupKey } from "../../support/backup-bytes.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until, untilTrue } from "../../support/until.ts";

/** The first letter of an id is its ordering key. */
async function add({ client }: BalsaNode, ...ids: string[]): Promise<void> {
  await client.queue("q").addMany(ids.map((id) => ({ id, value: id, orderingKey: id[0] })));
}

/** Appends to both lines, and runs them to their end. */
async function expectLines(node: BalsaNode): Promise<void> {
  const { client } = node;
  await add(node, "a6", "b4");
  for await (const { id } of client.leases.list()) await client.leases.revoke(id); // Ends the backup's worker.
  const ran: string[] = [];
  const task = client.queue<string>("q").work((value) => void ran.push(value), { concurrency: 4 });
  await untilTrue("both lines have run", () => ran.includes("a6") && ran.includes("b4"));
  await task.stop();
  const lines = ["a", "b"].map((line) => ran.filter((id) => id.startsWith(line)).join(" "));
  expect(lines).to.deep.equal(["a1 a3 a4 a6", "b2 b3 b4"]);
  expect((await client.keysPage({ prefix: "balsa/queue/q/l" })).items).to.deep.equal([]);
}

async function cli(...args: readonly string[]): Promise<Buffer> {
  const { code, stdout, stderr } = await callCli(args);
  expect(code, stderr).to.equal(0);
  return stdout;
}

describe("the lines of a queue", () => {
  let directory: string;
  let node: BalsaNode;
  const path = (name: string): string => join(directory, name);
  const restoreArgs = (): string[] => ["snapshot", "restore", path("backup"), "--into", node.httpUrl];
  const importArgs = (): string[] => ["import", path("export"), "--endpoints", node.httpUrl];

  before(async () => {
    directory = temporaryDirectory();
    node = await startNode();
    await node.ready();
    await add(node, "a1", "a2", "a3", "a4", "a5");
    const queue = node.client.queue("q");
    const task = queue.work((_, { signal }) => new Promise((end) => signal.addEventListener("abort", end)), {
      backoff: "1ms",
      ttl: "5m",
    });
    await until("the front runs", async () => (await queue.counts()).running || undefined);
    await add(node, "b1", "b2", "b3");
    for (const id of ["a2", "a5", "b1"]) await queue.remove(id);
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
    await expectLines(restored);
  });

  it("make a restored cluster start at version 15", async () => {
    const versions = [];
    for (const name of ["balsa/queue/q/line/YQ", "balsa/queue/line/item/line/YQ"]) {
      writeFileSync(path("made"), backupBytes([backupKey(name, ""), backupKey("z", "")]));
      versions.push((await scanBackup(path("made"), false, () => undefined)).clusterVersion);
    }
    expect(versions).to.deep.equal([15, 1]);
  });

  it("survive restore --into, also if it is repeated", async () => {
    await cli(...restoreArgs());
    await cli(...restoreArgs(), "--overwrite");
    await expectLines(node);
  });

  it("survive an import, and then --replace", async () => {
    await cli(...importArgs());
    writeFileSync(path("other"), backupBytes([backupKey("balsa/queue/q/line/YQ", ""), backupKey("z", "")]));
    const cwd = process.cwd();
    process.chdir(directory); // For the safety backup.
    const args = ["snapshot", "restore", path("other"), "--into", node.httpUrl, "--replace", "--yes"];
    await cli(...args).finally(() => process.chdir(cwd));
    await expectLines(node);
  });

  it("are not loaded over other items", async () => {
    await add(node, "a7", "a8", "a9");
    for (const args of [importArgs(), [...restoreArgs(), "--overwrite"]]) {
      const { code, stderr } = await callCli(args);
      expect([code, stderr.includes('other items with the orderingKey "a"')], stderr).to.deep.equal([1, true]);
    }
    expect(await node.client.queue("q").counts()).to.include({ waiting: 3, running: 0 });
  });
});
