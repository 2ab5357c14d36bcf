/**
 * @module
 * Change files and the backup lag on a real node.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { RunningNode } from "../../../src/cluster/running-node.ts";
import { startNode } from "../../../src/index.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import type { FoldInput } from "../../../src/storage/backup/fold.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";
import { contentOf, Files } from "../../unit/storage/backup/chains.ts";
import { cleansUp } from "../../unit/storage/state/support.ts";

describe("a node's change files", function () {
  this.timeout(90_000);
  cleansUp();

  it("fold to its state although they are read during writes, and end with the node", async () => {
    await using node = (await startNode()) as RunningNode;
    const { client } = node;
    const files = new Files(temporaryDirectory());
    const backup = async (): Promise<string> =>
      await files.write(new Uint8Array(await (await fetch(`${node.httpUrl}/snapshot`)).arrayBuffer()));
    await client.put("old", "value");
    const path = await backup();
    const { clusterId, appliedIndex, revision } = await readBackup(path, () => undefined);
    let after = { afterIndex: appliedIndex, afterRevision: revision, withTokens: false };
    const chain: FoldInput[] = [];
    const ship = async (): Promise<void> => {
      const result = await node.readChanges(after);
      if (result.kind !== "file") return void expect(result.kind).to.equal("behind");
      chain.push({ path: await files.write(result.bytes), clusterId: result.clusterId, index: result.index });
      after = { ...after, afterIndex: result.index, afterRevision: result.revision };
    };

    const writers = Array.from({ length: 8 }, async (_, writer) => {
      for (let at = 0; chain.length < 12; at++) {
        await client.put(`key/${at % 20}`, "v".repeat(writer === 0 ? 300_000 : 10), at % 3 === 0 ? { ttl: "1h" } : {});
        if (at % 4 === 0) await client.delete(`key/${(at + writer) % 20}`);
      }
    });
    while (chain.length < 12) await ship();
    await Promise.all(writers);
    await client.delete("old");
    await ship();

    expect(await files.fold({ path, clusterId, index: appliedIndex }, chain)).to.include({ kind: "folded" });
    const [folded, saved] = [await contentOf(files.output), await contentOf(await backup())];
    expect(folded.keys).to.deep.equal(saved.keys);
    expect(folded.leases.map(({ leaseId }) => leaseId)).to.deep.equal(saved.leases.map(({ leaseId }) => leaseId));
    await node.close();
    expect(await node.readChanges(after).catch((cause: unknown) => cause)).to.be.instanceOf(Error);
  });

  it("raise backup-lag in the metrics and in balsa health until they are saved @slow", async () => {
    await using node = (await startNode()) as RunningNode;
    const metrics = async (): Promise<string> => await (await fetch(`${node.httpUrl}/metrics`)).text();
    const { revision } = await node.client.put("key", "value");
    expect(await metrics()).to.not.match(/^balsa_backup_lag_seconds /m);
    node.counters.set("backupContinuous", 1);
    const raised = 'balsa_alarm{kind="backup-lag"} 1';
    const text = await until("the alarm", async () => [await metrics()].find((each) => each.includes(raised)), 60_000);
    expect(Number(/^balsa_backup_lag_seconds (.*)$/m.exec(text)?.[1])).to.be.at.least(10);
    const health = await callCli(["health", "--endpoints", node.httpUrl]);
    expect(health.code).to.equal(3);
    expect(health.stdout + health.stderr).to.include("are not in the backup destination");

    node.counters.set("savedRevision", revision);
    node.counters.set("savedIndex", node.counters.get("appliedIndex"));
    expect(await metrics())
      .to.include("\nbalsa_backup_lag_seconds 0\n")
      .and.not.include(raised);
  });
});
