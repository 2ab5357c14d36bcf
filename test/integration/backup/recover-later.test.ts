/**
 * @module
 * The conversion of a node's directory from a backup that is ahead of its log.
 */

import { cp, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import type { LaterBackup } from "../../../src/cluster/offline/later-backup.ts";
import { recover } from "../../../src/cluster/offline/recover.ts";
import { readRevocations, saveRevocations } from "../../../src/cluster/offline/restore.ts";
import { startCluster, startNode } from "../../../src/index.ts";
import type { PlainMetadataItem } from "../../../src/kv/metadata.ts";
import type { Configuration } from "../../../src/raft/types.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import { BackupEncoder } from "../../../src/storage/backup/chunks.ts";
import { readIdentity, recoveryPathOf } from "../../../src/storage/directory/data-directory.ts";
import { inspectSnapshot } from "../../../src/storage/snapshot/job.ts";
import { eventually, fetchJson } from "../../support/cluster/poll.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

const position = { term: 70, index: 7_000 };

interface Contents {
  readonly includesTokens?: boolean;
  readonly tokens?: readonly string[];
  readonly revoked?: readonly string[];
}

describe("a recovery from a later backup", function () {
  this.timeout(90_000);
  let directory = "";
  let ids = { nodeId: "", clusterId: "", removed: "" };
  let copies = 0;

  before(async () => {
    directory = temporaryDirectory();
    await using cluster = await startCluster({ nodes: 3 });
    await cluster.client.put("deleted", "since");
    const leader = await cluster.leader();
    await eventually("removals revoke", async () => {
      return Number((await fetchJson(`${leader.httpUrl}/status`))["level"]) >= 5 ? true : undefined;
    });
    await leader.client.tokens.create("own", { read: [""] });
    const removed = leader.id === "n3" ? "n2" : "n3";
    await leader.client.members.remove(removed);
    for (const node of cluster.nodes) await node.crash();
    await cp(leader.data, join(directory, "survivor"), { recursive: true });
    ids = { nodeId: leader.id, clusterId: (await readIdentity(leader.data))?.clusterId ?? "", removed };
  });

  /** Its only key has a `ttl` of its own, which needs cluster version 12. */
  async function writeBackup(
    path: string,
    { includesTokens = false, tokens = [], revoked = [] }: Contents,
  ): Promise<LaterBackup> {
    const encoder = new BackupEncoder();
    const header = { clusterId: ids.clusterId, revision: 50, time: "", appliedIndex: position.index };
    const revisions = { createRevision: 50, modRevision: 50, version: 1 };
    const items = tokens.map(
      (name): PlainMetadataItem => ({ space: "tokens", name: Buffer.from(name), value: Buffer.of(1) }),
    );
    await writeFile(path, [
      encoder.head({ ...header, keepsTtls: true }),
      encoder.keys([{ key: Buffer.from("later"), value: Buffer.from("paid"), ...revisions, leaseId: 128 }]),
      encoder.leases([{ leaseId: 128, ttlMs: 7_200_000, implicit: true, remainingMs: 3_600_000 }]),
      encoder.metadata(items),
      encoder.revoked(revoked),
      encoder.end(),
    ]);
    return { path, ...position, includesTokens };
  }

  /** Returns a copy of the survivor's directory, after a crash that has followed the decision. The download is gone. */
  async function interrupted(contents: Contents): Promise<string> {
    const data = join(directory, String(++copies));
    await cp(join(directory, "survivor"), data, { recursive: true });
    const later = await writeBackup(`${data}.balsa`, contents);
    const onRead = (): never => expect.fail("the crash");
    const failure = await failureOf(
      recover({ data, nodeId: undefined, later, shouldProceed: async () => true, onRead }),
    );
    expect(String(failure)).to.include("the crash");
    await rm(later.path);
    return data;
  }

  async function finish(data: string): Promise<Configuration | undefined> {
    await recover({
      data,
      nodeId: undefined,
      shouldProceed: () => expect.fail("it was decided"),
      onRead: () => undefined,
    });
    const snapshot = (await readdir(join(data, "snapshots"))).find((name) => name.endsWith(".snap")) ?? "";
    return inspectSnapshot(join(data, "snapshots", snapshot)).header?.metadata.configuration;
  }

  async function tokensAfter(contents: Contents): Promise<string[]> {
    const names: string[] = [];
    await readBackup(join(recoveryPathOf(await interrupted(contents)), "backup.balsa"), (block) => {
      const items = block.kind === "settings" ? block.settings : [];
      for (const { space, name } of items) if (space === "tokens") names.push(Buffer.from(name).toString());
    });
    return names;
  }

  it("is finished without the download, with its keys and position, and the revoked ids of both", async () => {
    const data = await interrupted({ revoked: ["n8", ids.nodeId] });
    expect((await finish(data))?.revoked).to.eql([ids.removed, "n8"]);
    const recoveredFrom = { clusterId: ids.clusterId, ...position };
    expect((await readIdentity(data))?.begin).to.eql({ kind: "bootstrap", recoveredFrom });
    await using node = await startNode({ id: ids.nodeId, data });
    await node.ready();
    expect([await node.client.getText("later"), await node.client.getText("deleted")]).to.eql(["paid", undefined]);
    expect((await node.client.tokens.list()).map(({ name }) => name)).to.eql(["own"]);
  });

  it("takes the backup's tokens if it was saved with them, even if it has none", async () => {
    expect(await tokensAfter({ tokens: ["theirs"] })).to.eql(["theirs"]);
    expect(await tokensAfter({ includesTokens: true })).to.eql([]);
  });

  it("keeps the policy, and raises the cluster version of an older log to what the backup needs", async () => {
    const data = await interrupted({});
    const policy = { expect: 3, dropAfterMs: 30_000 } as const;
    await saveRevocations(data, { ...(await readRevocations(data)), level: 11, policy });
    expect(await finish(data)).to.deep.include({ level: 12, policy });
  });
});
