import { createHash, X509Certificate } from "node:crypto";
import { createWriteStream, readdirSync } from "node:fs";
import { cp, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { expect } from "chai";
import { formatBackupName, rankBackups, seriesOf, shortHash } from "../../../src/auto/decide/backup-name.ts";
import { InstanceDirectory } from "../../../src/auto/directory.ts";
import { newSecret, secretCaPem } from "../../../src/base/tls/secret-credentials.ts";
import type { AutoInstance } from "../../../src/index.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import { BackupEncoder } from "../../../src/storage/backup/chunks.ts";
import { inspectSnapshot } from "../../../src/storage/snapshot/job.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { MemoryStore } from "../../support/cluster/memory-store.ts";
import { failureOf, until, untilTrue } from "../../support/until.ts";

describe("the backups of auto", function () {
  this.timeout(180_000);
  let instances: Instances;
  let directory: string;
  beforeEach(async () => {
    instances = await Instances.create(3);
    directory = join(instances.root, "backups");
  });
  afterEach(() => instances.close());

  const logged = (pattern: RegExp): Promise<unknown> =>
    untilTrue(`a line like ${pattern}`, () => instances.lines.some((line) => pattern.test(line)), 45_000);
  const startAlone = (backups: object): Promise<AutoInstance> =>
    instances.start(0, { peers: instances.addresses(0), expect: 1, backups });

  async function destroy(all: readonly AutoInstance[]): Promise<void> {
    await Promise.all(all.map((instance) => instance.close()));
    for (const slot of [0, 1, 2]) await rm(instances.data(slot), { recursive: true, force: true });
    instances.lines.length = 0;
  }

  it("bring back every acknowledged write after all instances have stopped and lost their disks", async () => {
    const options = { backups: { directory } };
    const old = await instances.startAll([0, 1, 2], options);
    await logged(/a backup of revision/);
    const client = old[0]?.client ?? expect.fail();
    const { fence } = await client.lock("report", { ttl: "2s" });
    await client.queue("mail").add({ to: "a" });
    await client.put("last", "write");
    await destroy(old);
    const kinds = rankBackups(await readdir(directory)).map(({ final }) => (final === null ? "periodic" : "final"));
    // On a slow host, a voter's turn can come before it sees that another voter saves the first periodic backup.
    expect(kinds.join()).to.match(/^final,final,final(,periodic){1,3}$/);

    const fresh = await instances.startAll([0, 1, 2], options);
    for (const instance of fresh)
      expect([instance.role, await instance.client.getText("last")]).to.eql(["voter", "write"]);
    const restored = fresh[1]?.client ?? expect.fail();
    expect((await restored.lock("report")).fence).to.be.above(fence);
    expect(await restored.queue("mail").counts()).to.include({ waiting: 1 });
    expect(instances.lines.filter((line) => /^. (warn|error) .*backup/.test(line))).to.eql([]);
  });

  it("bring back tokens and revoked node ids", async () => {
    // A managed cluster revokes no id itself. It inherits them, here from a first backup.
    const [encoder, clusterId, node] = [new BackupEncoder(), "a".repeat(32), shortHash("n1")];
    const facts = { line: 1, generation: 1, clusterId, term: 1, index: 1, timeMs: 0, final: { node, voters: [node] } };
    const head = encoder.head({ clusterId, revision: 1, time: new Date(0).toISOString(), appliedIndex: 1 });
    await mkdir(directory, { mode: 0o700 });
    await writeFile(join(directory, formatBackupName(seriesOf("shop"), facts)), [
      head,
      encoder.revoked(["n2"]),
      encoder.end(),
    ]);
    const old = await startAlone({ directory, restore: true });
    for (const name of ["kept", "revoked"]) await old.client.tokens.create(name, { read: ["app/"] });
    await old.client.tokens.revoke("revoked");
    await destroy([old]);

    const { client } = await startAlone({ directory, restore: true });
    expect((await client.tokens.list()).map(({ name, read }) => [name, read])).to.eql([["kept", ["app/"]]]);
    const snapshots = join(instances.data(0), "snapshots");
    const { header } = inspectSnapshot(join(snapshots, readdirSync(snapshots).find((n) => n.endsWith(".snap")) ?? ""));
    expect(header?.metadata.configuration.revoked).to.eql(["n2"]);
  });

  it("name the CA of their secret, and are restored with a warning by an instance that lacks that secret", async () => {
    const [first, second] = [newSecret(), newSecret()];
    const options = { peers: instances.addresses(0), expect: 1, backups: { directory, restore: true } } as const;
    const start = (...secret: string[]): Promise<AutoInstance> =>
      instances.start(0, { ...options, ...(secret.length > 0 && { secret }) });
    let instance = await start(first, second);
    await logged(/a backup of revision/);
    await instance.client.put("order", "paid");
    await destroy([instance]);
    const { publicKey } = new X509Certificate(await secretCaPem(first));
    const der = publicKey.export({ type: "spki", format: "der" });
    const backups = rankBackups(await readdir(directory));
    expect(backups.map(({ final }) => final !== null)).to.eql([true, false]);
    for (const { name } of backups) {
      const { caFingerprint } = await readBackup(join(directory, name), () => undefined);
      expect(caFingerprint).to.equal(createHash("sha256").update(der).digest("hex"));
    }
    // Each start restores the final backup of the one before it. The last backup names no CA.
    for (const [secret, warnings] of [
      [[second, first], 0],
      [[first], 1],
      [[], 1],
      [[first], 0],
    ] as const) {
      instance = await start(...secret);
      expect(await instance.client.getText("order")).to.equal("paid");
      expect(instances.lines.filter((line) => /warn .*another environment/.test(line))).to.have.length(warnings);
      await destroy([instance]);
    }
  });

  it("are restored by the one instance whose directory has the most advanced", async () => {
    const own = (slot: number): object => ({ backups: { directory: join(directory, String(slot)), restore: true } });
    const old = await Promise.all([0, 1, 2].map((slot) => instances.start(slot, own(slot))));
    await old[0]?.client.put("last", "write");
    await destroy(old);
    const fresh = await Promise.all([0, 1, 2].map((slot) => instances.start(slot, own(slot))));
    for (const instance of fresh)
      expect([instance.role, await instance.client.getText("last")]).to.eql(["voter", "write"]);
    expect(instances.lines.filter((line) => line.includes("info restored"))).to.have.length(1);
  });

  it("keep a founding waiting while the store is unreachable or the backup is damaged", async () => {
    const store = new MemoryStore();
    const old = await startAlone({ store, restore: true });
    await old.client.put("last", "write");
    await destroy([old]);
    const name = rankBackups(store.files.keys())[0]?.name ?? "";
    const intact = store.files.get(name) ?? expect.fail();
    store.files.set(name, intact.subarray(0, -1));
    store.isReachable = false;

    const starting = startAlone({ store, restore: true });
    await logged(/waiting: .*cannot list the backups in memory: the store is down/);
    store.isReachable = true;
    await logged(/waiting: .*cannot restore .* is incomplete/);
    store.files.set(name, intact);
    expect(await (await starting).client.getText("last")).to.equal("write");
  });

  it("are restored with a warning after a wait if no final one exists, and a late one is reported and kept", async () => {
    const store = new MemoryStore();
    const backups = { store, continuous: false, everyMs: 1_000, keep: 1 };
    const old = await startAlone(backups);
    const { revision } = await old.client.put("early", "write");
    await logged(new RegExp(`a backup of revision ${revision} `));
    await old.client.put("last", "write");
    await destroy([old]);
    const name = rankBackups(store.files.keys())[0]?.name ?? "";
    const final = store.files.get(name) ?? expect.fail();
    store.files.delete(name);

    const { client } = await startAlone(backups);
    await logged(/uploads get 30 s/);
    await logged(/warn restored .* writes since .* may be gone/);
    await logged(/warn the backup .* has no tokens.* backups\.tokens/);
    expect(await client.getText("early")).to.equal("write");
    store.files.set(name, final);
    await logged(/error the backup .* in memory may have writes that this cluster lacks/);
    const later = await client.put("later", "write");
    await logged(new RegExp(`a backup of revision ${later.revision} `));
    await untilTrue("the pruning", () => rankBackups(store.files.keys()).length === 2);
    const { alarms } = await client.status(client.endpoints[0] ?? expect.fail());
    expect(alarms).to.have.nested.property("[0].kind", "unrestored-backup");
    const headers = { authorization: `Bearer ${await new InstanceDirectory(instances.data(0)).readToken()}` };
    const metrics = await (await fetch(`http://${instances.address(0)}/metrics`, { headers })).text();
    expect(metrics.match(/^balsa_alarm.* 1$/gm)).to.eql(['balsa_alarm{kind="unrestored-backup"} 1']);
    expect([...store.files.keys()]).to.include.members([name, `${name}.late`]);
  });

  it("no longer count as complete once a restored cluster has run, even if it made no backup and the store was down at first", async () => {
    const store = new MemoryStore();
    await destroy([await startAlone({ store, restore: true })]);
    const write = store.write.bind(store);
    store.write = () => Promise.reject(new Error("down"));
    const restored = await startAlone({ store, restore: true });
    await logged(/warn cannot mark the final backups in memory as outdated: down/);
    store.write = (name, chunks) => (name.endsWith(".balsa") ? Promise.reject(new Error("full")) : write(name, chunks));
    const markers = (): string[] => [...store.files.keys()].filter((name) => name.endsWith(".started"));
    await untilTrue("the markers of both clusters", () => markers().length === 2);
    await restored.client.put("not", "saved");
    await destroy([restored]);
    void startAlone({ store, restore: true });
    await logged(/waiting: .*no majority of the last voters/);
  });

  it("are restored again after a crash during the restore", async () => {
    const backups = { directory, restore: true };
    const old = await startAlone(backups);
    await old.client.put("last", "write");
    await destroy([old]);
    const file = join(instances.data(0), "auto", "instance.json");
    const log = ({ message }: { message: string }): void => {
      if (message.startsWith("founding")) throw new Error("the crash");
    };
    await failureOf(instances.start(0, { peers: instances.addresses(0), expect: 1, backups, log }));
    expect(JSON.parse(await readFile(file, "utf8")).stage).to.include({ kind: "settled", hadNode: false });
    for (const part of ["auto/restoring", "snapshots", "log"]) await mkdir(join(instances.data(0), part));
    await writeFile(join(instances.data(0), "log", "partial"), "half of a log");
    await writeFile(join(instances.data(0), "identity.json"), "{");
    await rm(join(instances.data(0), "auto", "restore"), { recursive: true });

    expect(await (await startAlone(backups)).client.getText("last")).to.equal("write");
  });

  it("never replace a cluster that exists, and a voter that runs again withdraws its final backup", async () => {
    const backups = { directory, restore: true, recentBytes: 0 };
    const first = await startAlone(backups);
    const { revision } = await first.client.put("last", "write");
    await first.close();
    const { client } = await startAlone(backups);
    expect((await client.get("last"))?.modRevision).to.equal(revision);
    const isWithdrawn = (): boolean => readdirSync(directory).every((name) => !name.includes("final"));
    await untilTrue("the final backup has gone", isWithdrawn);
    expect(rankBackups(await readdir(directory))[0]?.index).to.be.above(revision);
  });

  it("keep the state from before a deploy that inflates the data, by the size of the earlier backups", async () => {
    const store = new MemoryStore();
    const backups = { store, restore: true, recentBytes: 20_000 };
    const first = await startAlone(backups);
    await logged(/a backup of revision/);
    await first.client.put("order", "paid");
    await first.close();
    const beforeDeploy = rankBackups(store.files.keys())[0]?.name;
    const second = await instances.start(0, { peers: instances.addresses(0), expect: 1 });
    await second.client.put("order", "x".repeat(50_000));
    await second.close();

    const measured: string[] = [];
    const read = store.read.bind(store);
    store.read = (name) => {
      measured.push(name);
      return read(name);
    };
    const third = await startAlone(backups);
    await untilTrue("a measurement", () => measured.length > 0);
    await third.client.put("one more", "write");
    await third.close();
    expect([...store.files.keys()]).to.include(beforeDeploy);
    await startAlone({ ...backups, recentBytes: 1 });
    await logged(/info not all backups of recent states stay in memory/);
    await untilTrue("the pruning", () => !store.files.has(beforeDeploy ?? ""));
  });

  it("are reported and kept if the disk is rolled back by one write, also without restore", async () => {
    const backups = { directory, restore: false, everyMs: 1_000, keep: 1 };
    const copy = join(instances.root, "copy");
    await (await startAlone(backups)).close();
    await cp(instances.data(0), copy, { recursive: true });
    const second = await startAlone(backups);
    const { revision } = await second.client.put("order", "paid");
    await logged(new RegExp(`a backup of revision ${revision} `));
    await destroy([second]);
    const lost = rankBackups(await readdir(directory))[0]?.name ?? expect.fail();
    await cp(copy, instances.data(0), { recursive: true });

    const { client } = await startAlone(backups);
    const other = await client.put("other", "write");
    await logged(new RegExp(`error the backup ${lost} .* may have writes that this cluster lacks`));
    await logged(new RegExp(`a backup of revision ${other.revision} `));
    expect(await readdir(directory)).to.include.members([lost, `${lost}.abandoned`]);
  });

  it("are made once per interval by voters that share a destination", async () => {
    await instances.startAll([0, 1, 2], { backups: { directory, everyMs: 2_000, keep: 100 } });
    const backups = await until("three backups", async () => {
      const ranked = rankBackups(await readdir(directory).catch(() => []));
      return ranked.length >= 3 ? ranked : undefined;
    });
    const times = backups.map(({ timeMs }) => timeMs).sort((a, b) => a - b);
    for (let at = 1; at < times.length; at++) expect((times[at] ?? 0) - (times[at - 1] ?? 0)).to.be.at.least(2_000);
  });

  it("of release 0.3 are pruned only by their own cluster, and block an empty founding with restore", async () => {
    const first = await instances.start(0, { peers: instances.addresses(0), expect: 1 });
    await mkdir(directory, { mode: 0o700 });
    const [own, foreign] = ["abc-1-20260101T000000Z.balsa", "n1-20260101T000000Z.balsa"];
    await pipeline(await first.client.snapshot(), createWriteStream(join(directory, own)));
    const other = (await readFile(join(directory, own), "latin1")).replace(/"clusterId":"./, '"clusterId":"x');
    await writeFile(join(directory, foreign), other, "latin1");
    await first.close();
    const second = await startAlone({ directory, restore: false, keep: 1 });
    await untilTrue("the pruning", () => !readdirSync(directory).includes(own));
    await destroy([second]);
    const [made] = rankBackups(await readdir(directory));
    expect((await readdir(directory)).filter((name) => name.endsWith(".balsa"))).to.have.members([foreign, made?.name]);

    for (const name of await readdir(directory)) if (name !== foreign) await rm(join(directory, name));
    void startAlone({ directory, restore: true });
    await logged(/waiting: .*n1-20260101T000000Z\.balsa.*snapshot restore FILE --into URL/);
  });

  it("get a warning when a cluster starts empty beside them, and it keeps the last of them", async () => {
    const backups = { directory, restore: false, everyMs: 1_000, keep: 1 };
    const old = await startAlone(backups);
    await logged(/a backup of revision/);
    await destroy([old]);
    const last = rankBackups(await readdir(directory))[0]?.name;
    await startAlone(backups);
    await logged(/warn this cluster starts empty, although .* holds backups/);
    await untilTrue("two backups", () => instances.lines.filter((line) => line.includes("a backup of")).length >= 2);
    expect(await readdir(directory)).to.include(last);
  });

  it("need exactly one destination, and valid values", async () => {
    const store = new MemoryStore();
    for (const [backups, message] of [
      [{ restore: true }, "backups has no destination"],
      [{ directory, store }, "either a directory or a store"],
      [{ store: {} }, "backups.store needs the methods"],
      [{ directory, everyMs: 10 }, "backups.everyMs is 10"],
      [{ directory, keep: 0 }, "backups.keep is 0"],
      [{ directory, recentBytes: -1 }, "backups.recentBytes is -1"],
      [{ directory, restore: "yes" }, "backups.restore is"],
    ] as const)
      expect(String(await failureOf(startAlone(backups)))).to.include(message);
  });
});
