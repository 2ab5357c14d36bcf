import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { saveBackup } from "../../../src/cluster/backup/save-backup.ts";
import { type Restored, restoreCluster } from "../../../src/cluster/offline/restore.ts";
import type { BalsaClient, BalsaNode, Cluster } from "../../../src/index.ts";
import { startCluster, startNode } from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

async function codeOf(work: Promise<unknown>): Promise<string> {
  return await work.then(
    () => "none",
    (cause: unknown) => (cause instanceof BalsaError ? cause.code : String(cause)),
  );
}

async function itemsOf(client: BalsaClient): Promise<unknown[]> {
  return await Array.fromAsync(client.list({ prefix: "" }));
}

describe("a cluster that is restored from a backup", function () {
  this.timeout(60_000);
  let directory = "";
  let backup = "";
  let old: Cluster;
  let lease = "";
  const nodes: BalsaNode[] = [];

  before(async () => {
    old = await startCluster({ nodes: 3 });
    const { client } = old;
    for (let at = 0; at < 40; at++) await client.put(`k/${at % 25}`, `v${at}`);
    await client.put("large", new Uint8Array(300_000).fill(7));
    await client.put(Uint8Array.of(0, 255), new Uint8Array(0), { ttl: "1h" });
    ({ id: lease } = await client.leases.grant("1h"));
    for (const key of ["l/1", "l/2"]) await client.put(key, "held", { lease });
    await client.delete("k/3");
  });

  beforeEach(() => {
    directory = temporaryDirectory();
    backup = join(directory, "backup");
  });

  afterEach(async () => {
    await Promise.all(nodes.splice(0).map((node) => node.close()));
  });

  after(() => old.close());

  function restore(data: string, withTokens = false): Promise<Restored> {
    const ignore = (): void => undefined;
    return restoreCluster({ backup, data, nodeId: "n1", withTokens, onRead: ignore, onVerified: ignore });
  }

  async function start(id: string, url?: string): Promise<BalsaNode> {
    const begin =
      url === undefined ? ({ kind: "continue" } as const) : ({ kind: "join", url, learner: false } as const);
    const node = await startNode({ id, data: join(directory, id), begin, tickMs: 50 });
    nodes.push(node);
    await node.ready();
    return node;
  }

  it("has every key unchanged, and no other state of the old cluster", async () => {
    const items = await itemsOf(old.client);
    const saved = await saveBackup(backup, () => old.client.snapshot());
    expect(saved).to.include({ revision: old.client.revision, keys: 28, leases: 2 });
    const restored = await restore(join(directory, "n1"));
    expect(restored.newClusterId)
      .to.match(/^[0-9a-f]{32}$/)
      .and.not.equal(saved.clusterId);

    const margin = restored.newRevision - saved.revision;
    expect(restored.newRevision).to.be.above(1e14);

    const first = await start("n1");
    const { client } = first;
    const found = await itemsOf(client);
    const raised = (item: unknown): unknown => {
      const {
        createRevision,
        modRevision,
        lease: id,
        ...same
      } = item as Awaited<ReturnType<typeof client.getItem>> & object;
      return {
        ...same,
        createRevision: createRevision + margin,
        modRevision: modRevision + margin,
        lease: id === null ? null : "another",
      };
    };
    const anyLease = (item: unknown): unknown => {
      const { lease: id, ...same } = item as { readonly lease: string | null };
      return { ...same, lease: id === null ? null : "another" };
    };
    expect(found.map(anyLease)).to.deep.equal(items.map(raised));

    const { modRevision = 0 } = (await old.client.getItem("k/1")) ?? {};
    expect(await codeOf(client.put("k/1", "lost", { condition: { modRevision } }))).to.equal("PRECONDITION_FAILED");
    expect(await codeOf(client.get("k/1", { revision: saved.revision }))).to.equal("COMPACTED");
    expect(await codeOf(client.watch({ prefix: "" }, { since: saved.revision }).next())).to.equal("COMPACTED");
    expect(await codeOf(client.leases.keepAlive(lease))).to.equal("LEASE_NOT_FOUND");
  });

  it("stores, replicates and sends in snapshots a value above its own limit for requests", async () => {
    const value = randomBytes(1.5 * 1024 * 1024);
    const holdsValue = async ({ httpUrl }: BalsaNode): Promise<boolean> =>
      value.equals(new Uint8Array(await (await fetch(`${httpUrl}/key/large`)).arrayBuffer()));
    const writer = await startNode({
      id: "w",
      begin: { kind: "bootstrap" },
      data: join(directory, "w"),
      valueBytesMax: value.length,
      tickMs: 50,
    });
    nodes.push(writer);
    await writer.ready();
    await writer.client.put("large", value);
    const follower = await start("f", writer.httpUrl);
    expect(await holdsValue(follower)).to.equal(true);
    await saveBackup(backup, () => writer.client.snapshot());
    await restore(join(directory, "n1"));
    // A restored log starts after a snapshot, so a new member is sent one.
    const joined = await start("n2", (await start("n1")).httpUrl);
    expect(await holdsValue(joined)).to.equal(true);
    expect(joined.standing.snapshotIndex).to.be.above(0);
  });

  it("starts above a cluster that was restored from the same backup before", async () => {
    const restart = async (): Promise<BalsaNode> => {
      await Promise.all(nodes.splice(0).map((node) => node.close()));
      rmSync(join(directory, "n1"), { recursive: true, force: true });
      await restore(join(directory, "n1"));
      return await start("n1");
    };
    await saveBackup(backup, () => old.client.snapshot());
    const earlier = await restart();
    await earlier.client.put("k/1", "earlier");
    const { revision } = earlier.client;
    const granted = await earlier.client.leases.grant("1h");
    const { appliedIndex } = earlier.standing;

    const later = await restart();
    const { client } = later;
    expect(later.standing.appliedIndex).to.be.above(appliedIndex);
    expect(await codeOf(client.watch({ prefix: "" }, { since: revision }).next())).to.equal("COMPACTED");
    await client.put("k/1", "later");
    expect(client.revision).to.be.above(revision);
    const condition = { modRevision: revision };
    expect(await codeOf(client.put("k/1", "lost", { condition }))).to.equal("PRECONDITION_FAILED");
    await client.leases.grant("1h");
    const ids: number[] = [];
    for await (const { id } of client.leases.list()) ids.push(Number(id));
    expect(new Set(ids).size).to.equal(3);
    expect(Math.min(...ids)).to.be.above(Number(granted.id));
  });

  it("has cache groups, and tokens only if both the backup and the restore include them", async () => {
    const { client } = old;
    await client.caches.put("views", { source: { store: { prefix: "k/" } } });
    const { token } = await client.tokens.create("ci", { read: ["k/"] });
    for (const [saved, restored] of [
      [true, true],
      [true, false],
      [false, true],
    ] as const) {
      rmSync(backup, { force: true });
      rmSync(join(directory, "n1"), { recursive: true, force: true });
      await saveBackup(backup, () => client.snapshot({ tokens: saved }));
      await restore(join(directory, "n1"), restored);
      const node = await start("n1");
      expect((await node.client.tokens.list()).map(({ name }) => name)).to.deep.equal(saved && restored ? ["ci"] : []);
      expect((await node.client.caches.list()).map(({ name }) => name)).to.deep.equal(["views"]);
      await node.close();
    }
    expect(readFileSync(backup).includes(token)).to.equal(false);
    await client.caches.delete("views");
    await client.tokens.revoke("ci");
  });

  it("can be restored from a survivor when a majority is permanently lost", async () => {
    const survivor = await startCluster({ nodes: 3, tickMs: 50 });
    const file = join(directory, "survivor");
    try {
      await survivor.client.put("a", "1");
      await survivor.node("n3").client.get("a"); // After this read, the node has the key.
      await survivor.node("n1").crash();
      await survivor.node("n2").crash();
      const { client } = survivor.node("n3");
      const saved = await saveBackup(file, () => client.snapshot({ level: "stale" }));
      expect(saved).to.include({ keys: 1 });
    } finally {
      await survivor.close();
    }
    const data = join(directory, "recovered");
    const ignore = (): void => undefined;
    await restoreCluster({
      backup: file,
      data,
      nodeId: "recovered",
      withTokens: false,
      onRead: ignore,
      onVerified: ignore,
    });
    const node = await start("recovered");
    expect(await node.client.getText("a")).to.equal("1");
    await node.client.put("a", "2");
  });

  it("lets other nodes join, and accounts correctly for the restored data", async () => {
    await saveBackup(backup, () => old.client.snapshot());
    await restore(join(directory, "n1"));
    const first = await start("n1");
    const second = await start("n2", first.httpUrl);
    expect(await second.client.getText("k/1")).to.equal("v26");
    await second.client.put("new", "1");
    for await (const { id } of second.client.leases.list()) await second.client.leases.revoke(id);
    await second.client.deleteRange({ prefix: "" });
    const { storage } = await second.client.status(new URL(second.httpUrl));
    // The hash of an empty state: restoring added exactly what deleting subtracted.
    expect(storage).to.include({ stateHash: 0, leases: 0 });
  });

  /** Restores with the wall clock at `timeMs`. */
  async function restoreAt(timeMs: number, data: string): Promise<Restored> {
    const { now } = Date;
    Date.now = () => timeMs;
    return await restore(data).finally(() => {
      Date.now = now;
    });
  }

  it("works with the highest numbers that a restore gives, and its backup is rejected while the clock is behind", async () => {
    await saveBackup(backup, () => old.client.snapshot());
    const { newRevision } = await restoreAt(Date.UTC(2065, 11, 31), join(directory, "n1"));
    const first = await start("n1");
    const { client } = await start("n2", first.httpUrl);
    const watch = client.watch({ prefix: "high/" }, { since: newRevision });
    const { id } = await client.leases.grant("1h");
    expect(id).to.match(/^\d{16}$/);
    await client.put("high/1", "held", { lease: id });
    await client.leases.keepAlive(id);
    expect(await client.getItem("high/1")).to.include({ lease: id, modRevision: newRevision + 1 });
    await client.leases.revoke(id);
    const changes = [(await watch.next()).value, (await watch.next()).value];
    expect(changes.map((change) => change?.revision)).to.deep.equal([newRevision + 1, newRevision + 2]);
    await watch.return();
    expect(await (await fetch(`${first.httpUrl}/metrics`)).text()).to.include(` ${newRevision + 2}\n`);

    await saveBackup(backup, () => client.snapshot());
    expect(await codeOf(restoreAt(Date.UTC(2065, 11, 30), join(directory, "behind")))).to.match(
      /^StartError: .* clock, which shows 2065-12-30/,
    );
    expect(readdirSync(directory)).not.to.include("behind");
  });

  it("is not restored from a damaged file, nor into a directory that is not empty", async () => {
    const data = join(directory, "n3");
    await saveBackup(backup, () => old.client.snapshot());
    truncateSync(backup, 200_000);
    expect(await codeOf(restore(data))).to.match(/BackupFormatError: .* is incomplete: it ends at byte 200000/);
    expect(readdirSync(directory)).not.to.include("n3");
    mkdirSync(join(directory, "n2"));
    writeFileSync(join(directory, "n2", "mine"), "");
    expect(await codeOf(restore(join(directory, "n2")))).to.match(/StartError: .* is not empty/);
  });

  it("leaves no part of an interrupted backup", async () => {
    const pieces = async function* (): AsyncGenerator<Uint8Array> {
      yield Buffer.from("balsa backup 1\n");
      throw new BalsaError("CONNECTION_LOST", "it broke off");
    };
    expect(await codeOf(saveBackup(join(directory, "part"), async () => pieces()))).to.equal("CONNECTION_LOST");
    expect(readdirSync(directory).filter((name) => name.startsWith("part"))).to.deep.equal([]);
  });
});
