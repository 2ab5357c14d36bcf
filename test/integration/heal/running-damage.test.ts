import { existsSync } from "node:fs";
import { cp, glob, rm } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect } from "chai";
import { describe, it } from "mocha";
import { findRecord, flipInPlace } from "../../../scripts/torture/running-damages.ts";
import { type BalsaNode, type Cluster, startCluster } from "../../../src/index.ts";
import { configurationKey } from "../../../src/kv/rows/keys.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import {
  flipped,
  harmSnapshot,
  harmState,
  hidden,
  hideRows,
  snapshotsIn,
  untilMirrored,
} from "../../support/kv/state-damage.ts";
import { failureOf, until } from "../../support/until.ts";
import { cleansUp, cleanUp } from "../../unit/storage/state/support.ts";

const value = "the value of the damaged key";
const stopped = /the state is damaged, and the next start rebuilds it/;
const tolerated = /^error n\d: the state was built from a snapshot that holds damage .*restore a new cluster/;

interface Logged {
  readonly cluster: Cluster;
  readonly lines: string[];
}

/** With the keys `a`, `key` and `z`. */
async function start(nodes = 1): Promise<Logged> {
  const lines: string[] = [];
  const cluster = await startCluster({
    nodes,
    snapshotLogBytes: 4096,
    log: (id, { level, message }) => void lines.push(`${level} ${id}: ${message}`),
  });
  cleanUp(() => cluster.close());
  for (const key of ["a", "key", "z"]) await cluster.client.put(key, key === "key" ? value : key);
  // The next batch waits until LevelDB has the last one.
  await cluster.client.put("z", "z");
  for (const { data } of cluster.nodes) await untilMirrored(data);
  return { cluster, lines };
}

async function restart({ cluster }: Logged, id = "n1"): Promise<BalsaNode> {
  const node = await cluster.restart(id);
  await node.ready();
  return node;
}

/** Writes until the node has made a snapshot of a later write, or has stopped. Returns why it has stopped. */
async function writeUntilSnapshot({ cluster, lines }: Logged, node: BalsaNode): Promise<string | undefined> {
  let failure: string | undefined;
  const ended = new AbortController();
  node.closed.catch((cause: unknown) => {
    failure = `${String(cause)}: ${String((cause as Error).cause)}`;
    ended.abort();
  });
  const before = lines.length;
  const made = (): number => lines.slice(before).filter((line) => line.includes(`${node.id}: a snapshot was`)).length;
  const write = async (): Promise<true | undefined> => {
    await cluster.client.put("filler", "x".repeat(100_000), { signal: ended.signal }).catch(() => undefined);
    return made() > 1 || failure !== undefined || undefined;
  };
  await until("a snapshot is made", write, 60_000);
  return failure;
}

/** Writes until the log has dropped its first entries. It retains up to 64 MiB. */
async function compactLog(logged: Logged): Promise<void> {
  const { cluster } = logged;
  for (let writes = 0; writes < 70; writes++)
    await cluster.client.compact((await cluster.client.put("filler", Buffer.alloc(1_000_000))).revision);
  await writeUntilSnapshot(logged, cluster.node("n1"));
}

/** Adds `n2`, which needs a snapshot. */
async function addBySnapshot(logged: Logged): Promise<BalsaNode> {
  const { cluster, lines } = logged;
  await compactLog(logged);
  const newcomer = await cluster.add();
  await until("n2 installs", () => lines.find((line) => /n2: the leader's snapshot .* is installed/.test(line)));
  return newcomer;
}

async function backupOf({ client }: BalsaNode): Promise<Buffer> {
  return await buffer(await client.snapshot());
}

describe("damage to the state of a running node", function () {
  this.timeout(120_000);
  cleansUp();

  for (const [name, harm] of Object.entries({ "a hidden row": hidden, "a flipped record": flipped })) {
    it(`fails a backup with ${name}, and the next start rebuilds the state`, async () => {
      const logged = await start();
      const node = logged.cluster.node("n1");
      await harmState(node.data, "key", harm);
      expect(await failureOf(backupOf(node))).to.be.instanceOf(Error);
      expect(String(await failureOf(node.closed))).to.match(/damaged/);
      expect(await backupOf(await restart(logged))).to.satisfy((backup: Buffer) => backup.includes(value));
      expect(logged.lines.join("\n")).to.match(/is rebuilt from snapshot and log: .*(add up|checksum)/);
    });

    it(`fails a snapshot with ${name}, which replaces no file`, async () => {
      const logged = await start();
      expect(await writeUntilSnapshot(logged, logged.cluster.node("n1"))).to.equal(undefined);
      await logged.cluster.node("n1").close();
      const node = await restart(logged);
      await harmState(node.data, "key", harm);
      expect(await writeUntilSnapshot(logged, node)).to.match(stopped);
      expect(await (await restart(logged)).client.getText("key")).to.equal(value);
      expect(logged.lines.filter((line) => tolerated.test(line))).to.deep.equal([]);
    });
  }

  it("fails the read of a key that a flipped bit hides, and the next start rebuilds the state", async () => {
    const logged = await start();
    await logged.cluster.node("n1").close();
    const node = await restart(logged);
    const record = findRecord(node.data, "key", value) ?? expect.fail("no table has the record");
    // The row becomes LevelDB's deletion of the key.
    flipInPlace({ ...record, offset: record.offset - 8 }, 0);
    expect((await fetch(`${node.httpUrl}/key/key`).catch(() => undefined))?.status).not.to.be.oneOf([200, 404]);
    expect(String(await failureOf(node.closed))).to.match(stopped);
    expect(await (await restart(logged)).client.getText("key")).to.equal(value);
  });

  it("is remembered if it hides a lease, which a start does not read, and the backup of the stopped node has it", async () => {
    const logged = await start();
    const node = logged.cluster.node("n1");
    const granted = await fetch(`${node.httpUrl}/lease`, { method: "POST", body: '{"ttl":"1h"}' });
    const { id } = (await granted.json()) as { id: number };
    await node.client.put("z", "z");
    await node.client.put("z", "z");
    await hideRows(node.data, "l");
    expect((await fetch(`${node.httpUrl}/lease/${id}`).catch(() => undefined))?.status).not.to.be.oneOf([200, 404]);
    expect(String(await failureOf(node.closed))).to.match(stopped);
    const saved = await callCli(["snapshot", "save", join(temporaryDirectory(), "a"), "--data", node.data]);
    expect(String(saved.stdout)).to.contain("leases=1");
    expect((await fetch(`${(await restart(logged)).httpUrl}/lease/${id}`)).status).to.equal(200);
    expect(logged.lines.join("\n")).to.contain("is rebuilt from snapshot and log: a row differs from its mirror");
  });

  it("fails a backup that would lack an idempotency record", async () => {
    const logged = await start();
    const node = logged.cluster.node("n1");
    await fetch(`${node.httpUrl}/key/z`, { method: "PUT", body: "z", headers: { "idempotency-key": "once" } });
    await node.client.put("z", "z");
    await node.client.put("z", "z");
    await hideRows(node.data, "q");
    expect(await failureOf(backupOf(node))).to.be.instanceOf(Error);
    expect(String(await failureOf(node.closed))).to.match(/damaged/);
  });

  it("still lets a sole voter without a snapshot save its other keys after a mismatch", async () => {
    const logged = await start();
    const node = logged.cluster.node("n1");
    await compactLog(logged);
    await node.close();
    await hideRows(node.data, "kkey");
    for (const path of await snapshotsIn(node.data)) await rm(path);
    expect(String(await failureOf(restart(logged)))).to.match(
      /differs from its mirror.*delete DIR\/state\/\*\/DAMAGED/,
    );
    for await (const path of glob(join(node.data, "state/*/DAMAGED"))) await rm(path);
    const saved = await callCli(["snapshot", "save", join(temporaryDirectory(), "a"), "--data", node.data]);
    expect(saved.code, saved.stderr).to.equal(0);
  });

  it("fails a snapshot if a table does not verify, although the records add up", async () => {
    const logged = await start();
    await logged.cluster.node("n1").close();
    const node = await restart(logged);
    const record = findRecord(node.data, "key", value) ?? expect.fail("no table has the record");
    // The lowest bit of LevelDB's sequence number, which decides nothing for a key that was written once.
    flipInPlace({ ...record, offset: record.offset - 7 }, 0);
    expect(await writeUntilSnapshot(logged, node))
      .to.match(stopped)
      .and.match(/\.ldb, the checksum of the block/);
    expect(await (await restart(logged)).client.getText("key")).to.equal(value);
  });

  it("is not kept by a member that loses its log", async () => {
    const logged = await start(3);
    const node = logged.cluster.node("n3");
    await node.client.getText("z");
    await node.close();
    await harmState(node.data, "key", hidden);
    await rm(join(node.data, "log"), { recursive: true });
    expect(await (await restart(logged, "n3")).client.getText("key")).to.equal(value);
  });

  it("is not carried into a new cluster by balsa recover", async () => {
    const logged = await start(2);
    const { data, client } = logged.cluster.node("n1");
    await client.getText("z");
    await Promise.all(logged.cluster.nodes.map((node) => node.close()));
    await harmState(data, "key", hidden);
    const recovered = await callCli(["recover", "--yes", "--data", data]);
    expect(recovered.code, recovered.stderr).to.equal(0);
    expect(String(recovered.stdout)).to.contain("keys=3");
  });

  it("does not cost balsa recover the log if the snapshot is lost too", async () => {
    const logged = await start();
    const { cluster } = logged;
    const other = await addBySnapshot(logged);
    await other.client.getText("z");
    await other.close();
    const [state, oldState] = [join(other.data, "state"), join(temporaryDirectory(), "state")];
    await cp(state, oldState, { recursive: true });
    const node = await restart(logged, "n2");
    await node.client.put("only in the log", "1");
    await Promise.all(cluster.nodes.map((each) => each.close()));
    await rm(state, { recursive: true });
    await cp(oldState, state, { recursive: true });
    await harmState(node.data, "key", hidden);
    for (const path of await snapshotsIn(node.data)) await rm(path);
    const { stdout, stderr } = await callCli(["recover", "--yes", "--data", node.data]);
    expect(stderr).to.contain("keys may be missing").and.not.contain("The log is lost");
    // `a`, `z`, `filler`, and the last write.
    expect(String(stdout)).to.contain("keys=4");
  });

  it("leads a sole voter without a snapshot to a backup of its other keys, and records no loss", async () => {
    const logged = await start();
    const node = logged.cluster.node("n1");
    await compactLog(logged);
    await node.close();
    await harmState(node.data, "key", hidden);
    for (const path of await snapshotsIn(node.data)) await rm(path);
    const advice = /keys do not add up to its state hash.* balsa snapshot save FILE --data DIR/;
    expect(String(await failureOf(restart(logged)))).to.match(advice);
    expect(existsSync(join(node.data, "healing.json"))).to.equal(false);
    expect(String((await callCli(["doctor", "--data", node.data])).stdout)).to.match(advice);
    expect((await callCli(["recover", "--yes", "--data", node.data])).stderr).to.match(advice);

    const folder = temporaryDirectory();
    expect((await callCli(["snapshot", "save", join(folder, "a"), "--data", node.data])).code).to.equal(0);
    const restored = await callCli([
      "snapshot",
      "restore",
      join(folder, "a"),
      "--data",
      join(folder, "b"),
      "--id",
      "n1",
    ]);
    // `a`, `z` and `filler`.
    expect(String(restored.stdout)).to.contain("keys=3");
  });

  it("lets a member resync whose state has lost its configuration too", async () => {
    const logged = await start(3);
    const node = logged.cluster.node("n3");
    await compactLog(logged);
    await writeUntilSnapshot(logged, node);
    await node.close();
    await harmState(node.data, "key", hidden, [configurationKey]);
    for (const path of await snapshotsIn(node.data)) await rm(path);
    expect(await (await restart(logged, "n3")).client.getText("key")).to.equal(value);
  });

  it("is reported by balsa doctor, and does not fail the backup of the stopped node", async () => {
    const node = (await start()).cluster.node("n1");
    await node.close();
    await harmState(node.data, "key", hidden);
    const examined = await callCli(["doctor", "--data", node.data]);
    expect([examined.code, String(examined.stdout)]).to.satisfy(
      ([code, text]: [number, string]) => code === 1 && text.includes("do not add up"),
    );
    const saved = await callCli(["snapshot", "save", join(temporaryDirectory(), "a"), "--data", node.data]);
    expect(saved.code, saved.stderr).to.equal(0);
  });
});

describe("a snapshot that holds the damage of an earlier release", function () {
  this.timeout(180_000);
  cleansUp();

  /** Stops all nodes, and hides `key` in their states and snapshots. */
  async function startDamaged(count: number): Promise<Logged> {
    const logged = await start(count);
    const { nodes } = logged.cluster;
    for (const node of nodes) await writeUntilSnapshot(logged, node);
    await Promise.all(nodes.map((node) => node.close()));
    for (const { data } of nodes) {
      await harmState(data, "key", hidden);
      for (const path of await snapshotsIn(data)) await harmSnapshot(path, "key", hidden);
    }
    await Promise.all(nodes.map(({ id }) => restart(logged, id)));
    return logged;
  }

  async function expectToWork(logged: Logged, node: BalsaNode): Promise<void> {
    expect(logged.lines.filter((line) => tolerated.test(line) && line.includes(` ${node.id}:`))).not.to.deep.equal([]);
    expect(await node.client.getText("a")).to.equal("a");
    expect(await writeUntilSnapshot(logged, node)).to.equal(undefined);
    expect((await backupOf(node)).includes("filler")).to.equal(true);
  }

  it("lets a lone node serve, also after a further start, and a restore of its backup repairs the sum", async () => {
    const logged = await startDamaged(1);
    await expectToWork(logged, logged.cluster.node("n1"));
    await logged.cluster.node("n1").close();
    logged.lines.length = 0;
    const node = await restart(logged);
    await expectToWork(logged, node);

    const folder = temporaryDirectory();
    const [file, data] = [join(folder, "backup"), join(folder, "data")];
    expect((await callCli(["snapshot", "save", file, "--endpoints", node.httpUrl])).code).to.equal(0);
    const restored = await callCli(["snapshot", "restore", file, "--data", data, "--id", "n1"]);
    expect(restored.code, restored.stderr).to.equal(0);
    expect((await callCli(["doctor", "--data", data])).code).to.equal(0);
  });

  it("lets three members serve", async () => {
    const logged = await startDamaged(3);
    for (const node of logged.cluster.nodes) await expectToWork(logged, node);
  });

  it("lets one of two voters keep its state when it loses its log", async () => {
    const logged = await startDamaged(2);
    const node = logged.cluster.node("n2");
    await logged.cluster.client.put("z", "after the snapshot");
    await node.client.getText("z");
    await node.close();
    expect(String((await callCli(["doctor", "--data", node.data])).stdout)).to.contain("which no start repairs");
    await rm(join(node.data, "log"), { recursive: true });
    await expectToWork(logged, await restart(logged, "n2"));
  });

  it("is installed by a newcomer", async () => {
    const logged = await startDamaged(1);
    await expectToWork(logged, await addBySnapshot(logged));
  });
});

describe("the checks of a healthy state", function () {
  this.timeout(180_000);
  cleansUp();

  it("raise no alarm beside writes, merges, expiry, large deletions and an installed snapshot", async () => {
    const logged = await start();
    const { cluster, lines } = logged;
    const { client } = cluster;
    const sizes = [0, 100, 3000, 5000, 70_000];
    async function round(number: number): Promise<void> {
      // Over 8 MiB, so that LevelDB writes and merges tables.
      for (let from = 0; from < 3000; from += 500) {
        const keys = Array.from({ length: 500 }, (_, at) => `many/${from + at}`);
        await Promise.all(keys.map((key) => client.put(key, `${number}`.repeat(2000))));
      }
      for (const size of sizes) await client.put(`sized/${(size + number) % 7}`, "v".repeat(size));
      await client.put(`leased/${number}`, "v".repeat(5000), { ttl: "1s" });
      await client.put(`expiring/${number}`, "v", { expires: new Date(Date.now() + 100) });
      await client.deleteRange({ prefix: "many/" });
      await client.compact((await client.delete("sized/1")).revision);
    }
    async function backUpDuring(work: Promise<unknown>): Promise<void> {
      const done = new AbortController();
      const ending = work.finally(() => done.abort());
      ending.catch(() => undefined);
      do await backupOf(cluster.node("n1"));
      while (!done.signal.aborted);
      await ending;
    }
    await backUpDuring(round(1).then(() => round(2)));
    await backUpDuring(addBySnapshot(logged).then(() => round(3)));
    await backupOf(cluster.node("n2"));
    for (const id of ["n1", "n2"]) {
      await cluster.node(id).crash();
      await restart(logged, id);
    }
    expect(lines.filter((line) => /damage|is rebuilt|not inspected/.test(line))).to.deep.equal([]);
  });
});
