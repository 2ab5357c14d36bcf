/**
 * @module
 * A key's own `ttl` on real nodes: through transfers, stops and restores.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { saveOfflineBackup } from "../../../src/cluster/backup/offline-backup.ts";
import { restoreCluster } from "../../../src/cluster/offline/restore.ts";
import { type BalsaClient, startCluster, startNode } from "../../../src/index.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import type { BackupLease } from "../../../src/storage/backup/format.ts";
import { fetchJson } from "../../support/cluster/poll.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

const ttl = "200s";
/** More than an orderly stop may add. */
const idleMs = 3_000;
const ignore = (): void => undefined;

async function remainingMsOf(client: BalsaClient, key: string): Promise<number> {
  for await (const { keys, remainingMs } of client.leases.list())
    if (keys.some((each) => Buffer.from(each).toString() === key)) return remainingMs;
  throw new Error(`${key} has no lease`);
}

/** Writes nothing until the key has lost `idleMs`, and returns its remaining time. */
async function idle(client: BalsaClient, key: string): Promise<number> {
  const from = await remainingMsOf(client, key);
  return await until("the time to pass", async () => {
    const remainingMs = await remainingMsOf(client, key);
    return remainingMs < from - idleMs ? remainingMs : undefined;
  });
}

async function leasesIn(path: string): Promise<readonly BackupLease[]> {
  const leases: BackupLease[] = [];
  await readBackup(path, (block) => {
    if (block.kind === "leases") leases.push(...block.leases);
  });
  return leases;
}

describe("a key's own ttl", function () {
  this.timeout(90_000);
  let directory = "";

  before(() => {
    directory = temporaryDirectory();
  });

  it("counts on through a transfer and a stop of an idle cluster, which change no revision", async () => {
    await using cluster = await startCluster({ nodes: 3 });
    const { client } = cluster;
    const { revision } = await client.put("token", "t", { ttl });
    const beforeTransfer = await idle(client, "token");
    const follower = cluster.nodes.find(({ standing }) => standing.role !== "leader");
    await client.members.transfer(follower?.id ?? "");
    expect(await remainingMsOf(client, "token")).to.be.below(beforeTransfer + 2_000);

    const beforeStop = await idle(client, "token");
    const leader = cluster.nodes.find(({ standing }) => standing.role === "leader");
    const followers = cluster.nodes.filter((node) => node !== leader);
    // The followers stop first, and start without the leader and its log.
    for (const node of [...followers, leader]) await node?.close();
    await Promise.all(followers.map(({ id }) => cluster.restart(id)));
    expect(await remainingMsOf(client, "token")).to.be.below(beforeStop + 2_000);
    expect(await client.put("next", "")).to.include({ revision: revision + 1 });
  });

  it("continues after a restore, where other leases have their whole time", async () => {
    const [path, data] = [join(directory, "backup"), join(directory, "restored")];
    await using cluster = await startCluster({ nodes: 1 });
    const { client } = cluster;
    await client.put("token", "t", { ttl });
    await client.put("renewed", "r", { ttl });
    await client.leases.keepAlive((await client.getItem("renewed"))?.lease ?? "");
    await client.put("granted", "g", { lease: (await client.leases.grant(ttl)).id });
    const remainingMs = await idle(client, "token");
    writeFileSync(path, await buffer(await client.snapshot()));
    expect(readFileSync(path, "latin1")).to.match(/^balsa backup 6\n.*"keepsTtls":true/);
    const saved = await leasesIn(path);
    expect(saved.map((lease) => lease.remainingMs !== undefined)).to.deep.equal([true, false, false]);
    expect(saved[0]?.remainingMs).to.be.at.most(remainingMs + 1);

    await restoreCluster({ backup: path, data, nodeId: "n1", withTokens: false, onRead: ignore, onVerified: ignore });
    const { signal } = new AbortController();
    await saveOfflineBackup({ data, path, withTokens: false, signal, onBytes: ignore });
    const summary = (leases: readonly BackupLease[]) => leases.map((lease) => ({ ...lease, leaseId: 0 }));
    expect(summary(await leasesIn(path))).to.have.deep.members(summary(saved));

    await using node = await startNode({ id: "n1", data, http: "127.0.0.1:0", raft: "127.0.0.1:0" });
    await node.ready();
    const left = await remainingMsOf(node.client, "token");
    expect(left).to.be.at.most(saved[0]?.remainingMs ?? 0);
    for (const key of ["renewed", "granted"]) expect(await remainingMsOf(node.client, key)).to.be.above(left);
  });

  it("leaves a cluster without leases idle", async () => {
    await using cluster = await startCluster({ nodes: 2 });
    await cluster.client.put("a", "1");
    const leader = cluster.nodes.find(({ standing }) => standing.role === "leader");
    const lastIndex = async () => (await fetchJson(`${leader?.httpUrl}/status`))["lastLogIndex"];
    const before = await lastIndex();
    await cluster.nodes.find((node) => node !== leader)?.close();
    expect(before).to.be.a("number");
    expect(await lastIndex()).to.equal(before);
  });
});
