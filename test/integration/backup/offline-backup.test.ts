/**
 * @module
 * Commands on the directory of a stopped node whose log is ahead of its state.
 */

import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { type OfflineBackup, saveOfflineBackup } from "../../../src/cluster/backup/offline-backup.ts";
import { recover } from "../../../src/cluster/offline/recover.ts";
import { restoreCluster } from "../../../src/cluster/offline/restore.ts";
import { startCluster } from "../../../src/index.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

function filesIn(directory: string): Readonly<Record<string, string>> {
  const paths = readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => join(directory, name));
  return Object.fromEntries(paths.map((path) => [path, statSync(path).isFile() ? readFileSync(path, "base64") : ""]));
}

describe("the directory of a stopped node", function () {
  this.timeout(60_000);
  let directory = "";
  let data = "";
  let path = "";

  before(async () => {
    directory = temporaryDirectory();
    [data, path] = [join(directory, "data"), join(directory, "backup")];
    await using cluster = await startCluster({ nodes: 2, tickMs: 50 });
    await cluster.client.tokens.create("ci", { admin: true });
    await cluster.client.put("applied", "1");
    const node = cluster.node("n1");
    await node.client.get("applied");
    await node.close();
    const earlierState = join(directory, "earlier-state");
    cpSync(join(node.data, "state"), earlierState, { recursive: true });
    await cluster.restart("n1");
    await cluster.client.put("unapplied", "2");
    for (const each of cluster.nodes) await each.crash();
    // The crash may have left a half-written temporary file, which the next write of that file replaces.
    cpSync(node.data, data, { recursive: true, filter: (source) => !source.endsWith(".tmp") });
    rmSync(join(data, "state"), { recursive: true });
    cpSync(earlierState, join(data, "state"), { recursive: true });
    rmSync(earlierState, { recursive: true });
  });

  function save(from: string, withTokens = false, signal = new AbortController().signal): Promise<OfflineBackup> {
    return saveOfflineBackup({ data: from, path, withTokens, signal, onBytes: () => undefined });
  }

  async function savedNames(): Promise<readonly string[]> {
    const names: Uint8Array[] = [];
    await readBackup(path, (block) => {
      if (block.kind === "keys") names.push(...block.keys.map(({ key }) => key));
      if (block.kind === "settings") names.push(...block.settings.map(({ name }) => name));
    });
    return names.map((name) => Buffer.from(name).toString());
  }

  it("is saved with the committed writes that it has not applied, and is not changed", async () => {
    const files = filesIn(data);
    expect(await save(data)).to.include({ revision: 2, loss: null });
    expect(await savedNames()).to.deep.equal(["applied", "unapplied"]);
    await save(data, true);
    expect(await savedNames()).to.deep.equal(["applied", "unapplied", "ci"]);
    expect(filesIn(data)).to.deep.equal(files);
  });

  it("is saved as far as it was applied if its log is lost, and the loss is reported", async () => {
    const damaged = join(directory, "damaged");
    cpSync(data, damaged, { recursive: true });
    rmSync(join(damaged, "log"), { recursive: true });
    expect((await save(damaged)).loss).to.include(damaged);
    expect(await savedNames()).to.deep.equal(["applied"]);
    rmSync(join(damaged, "state"), { recursive: true });
    expect(String(await failureOf(save(damaged)))).to.include("holds no data");
  });

  it("is saved from its snapshot if it was restored and never started", async () => {
    const restored = join(directory, "restored");
    const ignore = (): void => undefined;
    await save(data);
    const options = { backup: path, data: restored, nodeId: "n1", withTokens: false };
    const { newRevision } = await restoreCluster({ ...options, onRead: ignore, onVerified: ignore });
    expect(await save(restored)).to.include({ revision: newRevision, keys: 2 });
  });

  it("leaves no file behind when the save fails or is interrupted", async () => {
    rmSync(path, { force: true });
    const other = join(directory, "other");
    mkdirSync(other);
    writeFileSync(join(other, "notes"), "");
    expect(String(await failureOf(save(other)))).to.include("holds no node");
    expect(String(await failureOf(save(data, false, AbortSignal.abort(new Error("Ctrl-C")))))).to.include("Ctrl-C");
    expect(readdirSync(directory).filter((name) => name.startsWith("backup"))).to.deep.equal([]);
  });

  it("is not recovered while the clock is wrong, and stays usable", async () => {
    const copy = join(directory, "recovered");
    cpSync(data, copy, { recursive: true });
    const { now } = Date;
    Date.now = () => now() - Date.UTC(2026, 0, 1);
    const recovery = recover({
      data: copy,
      nodeId: undefined,
      shouldProceed: async () => true,
      onRead: () => undefined,
    });
    const failure = await failureOf(recovery).finally(() => {
      Date.now = now;
    });
    expect(String(failure)).to.include("Set the clock");
    expect(readdirSync(copy).sort()).to.deep.equal(readdirSync(data).sort());
  });
});
