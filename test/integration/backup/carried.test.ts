/**
 * @module
 * A new cluster keeps the idempotency records and the revoked ids of the backup that it starts from.
 */

import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { BalsaClient } from "../../../src/client/index.ts";
import { restoreCluster } from "../../../src/cluster/offline/restore.ts";
import { startCluster, startNode } from "../../../src/index.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import { inspectSnapshot } from "../../../src/storage/snapshot/job.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { failureOf, untilTrue } from "../../support/until.ts";

const credit = (client: BalsaClient): Promise<number> =>
  client.increment("balance", 100, { idempotencyKey: "payment" });

describe("what a backup carries beside the keys", function () {
  this.timeout(180_000);
  let instances: Instances;
  beforeEach(async () => {
    instances = await Instances.create(3);
  });
  afterEach(() => instances.close());

  it("lets each of three founding voters recognize a repeat, also under a token", async () => {
    const options = { backups: { directory: join(instances.root, "backups") }, tokens: "accepted" } as const;
    const old = await instances.startAll([0, 1, 2], options);
    await untilTrue("a backup", () => instances.lines.some((line) => line.includes("a backup of revision")), 45_000);
    const first = old[0]?.client ?? expect.fail();
    const { token } = await first.tokens.create("app", { read: [""], write: [""] });
    const connect = (slot: number) => new BalsaClient({ endpoints: [`http://${instances.address(slot)}`], token });
    const order = (client: BalsaClient) =>
      client.put("order", "paid", { condition: "absent", idempotencyKey: "order" });
    const grant = (client: BalsaClient) => client.leases.grant("1h", { idempotencyKey: "lease" });
    {
      await using app = connect(0);
      expect([await credit(first), await credit(app)]).to.eql([100, 200]);
      await Promise.all([order(first), grant(first)]);
    }
    await Promise.all(old.map((instance) => instance.close()));
    for (const slot of [0, 1, 2]) await rm(instances.data(slot), { recursive: true, force: true });

    for (const [slot, { client, role }] of (await instances.startAll([0, 1, 2], options)).entries()) {
      await using app = connect(slot);
      expect([role, await credit(client), await credit(app)]).to.eql(["voter", 100, 200]);
      expect((await order(client)).modRevision).to.equal((await client.getItem("order"))?.modRevision);
      expect(await failureOf(grant(client))).to.include({ code: "SESSION_EXPIRED" });
      expect(await client.getText("balance")).to.equal("200");
    }
  });

  it("keeps a removed node revoked and a key used after a restore, but not after a load with --into", async () => {
    const path = (name: string): string => join(instances.root, name);
    const run = async (...args: string[]): Promise<void> => {
      const { code, stderr } = await callCli(["snapshot", ...args]);
      expect(code, stderr).to.equal(0);
    };
    await using cluster = await startCluster({ nodes: 2 });
    const leader = await cluster.leader();
    const removed = leader.id === "n2" ? "n1" : "n2";
    await credit(leader.client);
    await leader.client.members.remove(removed);
    await run("save", path("online"), "--endpoints", leader.httpUrl);
    await leader.close();
    await run("save", path("offline"), "--data", leader.data);
    expect((await readBackup(path("offline"), () => undefined)).revoked).to.eql([removed]);

    const revokedAfterRestoreAs = async (nodeId: string): Promise<readonly string[] | undefined> => {
      const callbacks = { onRead: () => undefined, onVerified: () => undefined };
      await restoreCluster({ backup: path("online"), data: path(nodeId), nodeId, withTokens: false, ...callbacks });
      const [name = ""] = await readdir(path(`${nodeId}/snapshots`));
      return inspectSnapshot(path(`${nodeId}/snapshots/${name}`)).header?.metadata.configuration.revoked;
    };
    expect([await revokedAfterRestoreAs("new"), await revokedAfterRestoreAs(removed)]).to.eql([[removed], undefined]);
    await using restored = await startNode({ id: "new", data: path("new") });
    await restored.ready();
    expect(await credit(restored.client)).to.equal(100);

    await using other = await startCluster({ nodes: 1 });
    await run("restore", path("offline"), "--into", (await other.leader()).httpUrl);
    expect(await credit(other.client)).to.equal(200);
  });
});
