import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { saveBackup } from "../../../src/cluster/backup/save-backup.ts";
import { restoreCluster } from "../../../src/cluster/offline/restore.ts";
import { startNode } from "../../../src/index.ts";
import { sharedEtcdNode } from "../../support/etcd/node.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

/** The ids at the edges of the two forms, in the order of their bytes. */
const ids = ["1", "9007199254740991", "9007199254740992", "9223372036854775807", "-9223372036854775808", "-1"];

function messageOf(work: Promise<unknown>): Promise<string> {
  return work.then(() => "none", String);
}

describe("etcd: leases", function () {
  this.timeout(60_000);
  const shared = sharedEtcdNode();

  function grant(id: string, ttl: number | string) {
    return shared.etcd.leaseClient.leaseGrant({ ID: id, TTL: ttl });
  }

  async function keepAlive(...leaseIds: readonly string[]): Promise<string[]> {
    const stream = await shared.etcd.leaseClient.leaseKeepAlive();
    const responses: string[] = [];
    await new Promise<void>((resolve, reject) => {
      stream.on("data", ({ ID, TTL }) => responses.push(`${ID}: ${TTL}`));
      stream.on("error", reject).on("end", resolve);
      for (const ID of leaseIds) stream.write({ ID });
      stream.end();
    });
    return responses;
  }

  it("share every id with the HTTP API", async () => {
    const { client } = shared.node;
    const { leaseClient } = shared.etcd;
    for (const [at, id] of ids.entries()) {
      expect(await grant(id, 1000 - 100 * at)).to.include({ ID: id, TTL: String(1000 - 100 * at) });
      await client.put(`k${id}`, "v", { lease: id });
    }
    expect((await leaseClient.leaseLeases()).leases.map(({ ID }) => ID)).to.deep.equal(ids.toReversed());
    const listed: string[] = [];
    for (let cursor: unknown = ""; typeof cursor === "string";) {
      const response = await fetch(`${shared.node.httpUrl}/lease?limit=1${cursor === "" ? "" : `&cursor=${cursor}`}`);
      const page = (await response.json()) as { leases: { id: string }[]; cursor: unknown };
      listed.push(...page.leases.map(({ id }) => id));
      cursor = page.cursor;
    }
    expect(listed).to.deep.equal(ids);
    expect(await keepAlive(...ids, "2", "0")).to.deep.equal([
      ...ids.map((id, at) => `${id}: ${1000 - 100 * at}`),
      "2: 0",
      "0: 0",
    ]);
    for (const id of ids) {
      expect(await client.getItem(`k${id}`)).to.include({ lease: id });
      expect(await client.leases.keepAlive(id)).to.include({ id });
      const { keys } = await leaseClient.leaseTimeToLive({ ID: id, keys: true });
      expect(keys.map(String)).to.deep.equal([`k${id}`]);
      await client.leases.revoke(id);
      expect(await leaseClient.leaseTimeToLive({ ID: id })).to.include({ ID: id, TTL: "-1", grantedTTL: "0" });
    }
    for (const id of ["9223372036854775808", "18446744073709551615", "-0", "01"])
      expect(await messageOf(client.leases.get(id))).to.contain(`there is no lease "${id}"`);
  });

  it("read, renew and revoke a lease of the HTTP API", async () => {
    const { client } = shared.node;
    const { leaseClient } = shared.etcd;
    const { id } = await client.leases.grant("100s");
    await client.put("held", "v", { lease: id });
    const { TTL, grantedTTL, keys } = await leaseClient.leaseTimeToLive({ ID: id });
    expect({ grantedTTL, keys }).to.deep.equal({ grantedTTL: "100", keys: [] });
    expect(Number(TTL)).to.be.within(1, 99);
    expect(await keepAlive(id)).to.deep.equal([`${id}: 100`]);
    const { header } = await leaseClient.leaseRevoke({ ID: id });
    expect(await client.getItem("held")).to.equal(undefined);
    expect(header.revision).to.equal(String(client.revision));
  });

  it("have etcd's limits and errors", async () => {
    const longest = await grant("0", 9e9);
    expect(longest.TTL).to.equal("9000000000");
    for (const ttl of [9e9 + 1, "9223372036854775807"])
      expect(await messageOf(grant("0", ttl))).to.contain("etcdserver: too large lease TTL");
    expect(await messageOf(grant(longest.ID, 5))).to.contain("etcdserver: lease already exists");
    await shared.etcd.leaseClient.leaseRevoke({ ID: longest.ID });
    for (const ID of [longest.ID, "0"])
      expect(await messageOf(shared.etcd.leaseClient.leaseRevoke({ ID }))).to.contain("requested lease not found");
  });

  it("expire with any id, after at least 2 seconds", async () => {
    const { client } = shared.node;
    const watch = client.watch({ prefix: "short/" }, { since: client.revision });
    for (const [at, id] of ids.entries()) {
      expect(await grant(id, 1 - at)).to.include({ TTL: "2" });
      await client.put(`short/${id}`, "v", { lease: id });
    }
    let changes = 0;
    for await (const _ of watch) if (++changes === 2 * ids.length) break;
    expect((await shared.etcd.leaseClient.leaseLeases()).leases).to.deep.equal([]);
  });

  it("are restored from a backup with their keys", async () => {
    const { client } = shared.node;
    for (const [at, id] of ids.entries()) {
      await grant(id, 9e9 - at);
      await client.put(`saved/${at}`, "v", { lease: id });
    }
    const directory = temporaryDirectory();
    const [backup, data] = [join(directory, "backup"), join(directory, "n1")];
    await saveBackup(backup, () => client.snapshot());
    expect(readFileSync(backup, "latin1")).to.match(/^balsa backup 6\n/);
    const ignore = (): void => undefined;
    await restoreCluster({ backup, data, nodeId: "n1", withTokens: false, onRead: ignore, onVerified: ignore });
    await using restored = await startNode({ id: "n1", data, begin: { kind: "continue" } });
    await restored.ready();
    for (const at of ids.keys()) {
      const item = await restored.client.getItem(`saved/${at}`);
      expect(await restored.client.leases.get(item?.lease ?? "")).to.include({ ttlMs: (9e9 - at) * 1000 });
    }
  });
});
