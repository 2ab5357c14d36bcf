/**
 * @module
 * Each founder writes the first entry or snapshot by itself, and founders may run different releases. The hashes are
 * of what 0.13 (e2d5558) writes.
 */

import { createHash } from "node:crypto";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { writeRestoredNode } from "../../../../src/auto/offline/node-files.ts";
import { encode } from "../../../../src/base/cbor/codec.ts";
import { fillFromBackup } from "../../../../src/cluster/offline/restore.ts";
import type { PlainMetadataItem } from "../../../../src/kv/metadata.ts";
import type { RowChange } from "../../../../src/kv/rows/row.ts";
import { bootstrap, found } from "../../../../src/raft/start.ts";
import type { RaftState } from "../../../../src/raft/state.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";
import { BackupEncoder } from "../../../../src/storage/backup/chunks.ts";
import type { BackupKey, BackupLease } from "../../../../src/storage/backup/format.ts";
import { resolveLayout } from "../../../../src/storage/directory/data-directory.ts";
import { packEntry } from "../../../../src/storage/format/entries.ts";
import { firstLink, sealRecord } from "../../../../src/storage/log/record.ts";
import { scanBackup } from "../../../../src/storage/snapshot/backup-state.ts";
import { fixedHeadBytes, readHeaderLength } from "../../../../src/storage/snapshot/format.ts";
import { inlineJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { restoreSnapshot } from "../../../../src/storage/snapshot/restore-snapshot.ts";
import { backupKey, backupTime } from "../../../support/backup-bytes.ts";
import { CoreNode, memberOf, optionsOf } from "../../../support/core-node.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { cleansUp } from "../state/support.ts";

const policy = { expect: 3, dropAfterMs: 60_000 } as const;
const voters = ["a", "b", "c"].map((nodeId) => ({ ...memberOf(nodeId), nodeId, id: nodeId, round: 1 }));
const clusterId = "d".repeat(32);
const startMs = Date.parse(backupTime) + 1_000;

function hashOf(parts: readonly Uint8Array[]): string {
  return createHash("sha256").update(Buffer.concat(parts)).digest("hex").slice(0, 16);
}

function firstEntryHash(begin: (state: RaftState) => void): string {
  const { state } = new CoreNode(optionsOf("a"), emptyConfiguration);
  begin(state);
  expect(state.log.tail).to.have.lengthOf(1);
  return hashOf([sealRecord(firstLink({ index: 0, term: 0, time: 0 }), state.log.tail.map(packEntry))]);
}

interface Content {
  readonly key?: BackupKey;
  readonly lease?: BackupLease;
  readonly item?: PlainMetadataItem;
  readonly idempotency?: readonly Uint8Array[];
}

function backupOf({ key = backupKey("a", "1"), lease, item, idempotency }: Content): Buffer {
  const encoder = new BackupEncoder();
  return Buffer.concat([
    encoder.head({ clusterId: "c".repeat(32), revision: 7, time: backupTime, appliedIndex: 9, keepsTtls: true }),
    encoder.keys([key]),
    ...(lease === undefined ? [] : [encoder.leases([lease])]),
    ...(item === undefined ? [] : [encoder.metadata([item])]),
    encoder.end(idempotency),
  ]);
}

/** The hash of the head and the rows of the node's only snapshot. Its compressed blocks depend on zlib's version. */
async function snapshotHash(root: string): Promise<string> {
  const { snapshotDirectory } = await resolveLayout(root, null);
  const [name = ""] = await readdir(snapshotDirectory);
  const path = join(snapshotDirectory, name);
  const file = await readFile(path);
  const parts: Uint8Array[] = [file.subarray(0, fixedHeadBytes + readHeaderLength(file.subarray(0, fixedHeadBytes)))];
  const add = async (rows: readonly RowChange[]): Promise<void> => {
    for (const { key, value } of rows) parts.push(Buffer.from(key), Buffer.from(value ?? []));
  };
  await restoreSnapshot(path, add, inlineJobs);
  return hashOf(parts);
}

function group(document: string): Content {
  return { item: { space: "caches", name: Buffer.from("g"), value: Buffer.from(document) } };
}

const withTtl = {
  key: backupKey("a", "1", { leaseId: 128 }),
  lease: { leaseId: 128, ttlMs: 9_000, implicit: true, remainingMs: 5_000 },
};

const restores: readonly (readonly [what: string, Content, version: number, alone: string, managed: string])[] = [
  ["a plain key", {}, 1, "2f4d9484175cb55e", "8f09eff5024251de"],
  ["a cache group", group('{"prefix":"\\"passContentType\\":true"}'), 4, "cb66f5a52a483fdb", "7ac00ae566a1a06c"],
  ["a cache group with origin headers", group('{"passContentType":true}'), 5, "623a93a33f8828bf", "fe51071d49ba522d"],
  [
    "a key that expires",
    { key: backupKey("a", "1", { expiresAt: startMs + 1 }) },
    7,
    "8f5b1847d46983be",
    "44c42b0acc4c2e3b",
  ],
  ["a key with a ttl", withTtl, 12, "1360a60147c3eb37", "5d160fc6cd6eab5e"],
];

describe("a new cluster starts with the same bytes as under 0.13", () => {
  cleansUp();

  it("in the first entry of a single node", () => {
    expect(firstEntryHash((state) => bootstrap(state, memberOf("a")))).to.equal("9f393f9b6241d8b2");
  });

  it("in the first entry of several founders", () => {
    expect(firstEntryHash((state) => found(state, { voters, policy }))).to.equal("3735b862ef43edcf");
  });

  for (const [what, content, version, alone, managed] of restores) {
    it(`in the snapshot from a backup with ${what}`, async () => {
      const [single, root] = [temporaryDirectory(), temporaryDirectory()];
      const file = join(temporaryDirectory(), "backup");
      await writeFile(file, backupOf(content));
      const scanned = await scanBackup(file, true, () => undefined, startMs);
      expect(scanned.clusterVersion).to.equal(version);
      const identity = { nodeId: "a", clusterId, incarnation: "a", begin: { kind: "bootstrap" } } as const;
      await fillFromBackup(await resolveLayout(single, null), scanned, identity);
      const founding = { clusterId, voters, clients: [], ...policy };
      await writeRestoredNode({ root, file, founding, nodeId: "a", startMs, secret: undefined });
      expect([await snapshotHash(single), await snapshotHash(root)]).to.deep.equal([alone, managed]);
    });
  }

  it("in the snapshot from a backup with a batch, unless every founder supports cluster version 16", async () => {
    const file = join(temporaryDirectory(), "backup");
    await writeFile(file, backupOf({ key: backupKey("balsa/queue/q/batch/YQ/counts", "{}") }));
    const snapshots = [];
    for (const support of [{}, { clusterVersionMax: 16 }]) {
      const root = temporaryDirectory();
      const founding = { clusterId, voters, clients: [], ...policy, ...support };
      await writeRestoredNode({ root, file, founding, nodeId: "a", startMs, secret: undefined });
      snapshots.push(await snapshotHash(root));
    }
    expect(snapshots[0]).to.equal("5110ad1dfa3e40fc");
    expect(snapshots[1]).to.not.equal(snapshots[0]);
  });

  it("in the snapshot from a backup with idempotency records, unless every founder supports cluster version 17", async () => {
    const file = join(temporaryDirectory(), "backup");
    const record = [Buffer.from("payment"), Buffer.alloc(16, 1), 7, encode([1, 7]), 2_000];
    await writeFile(file, backupOf({ idempotency: [encode([]), encode([record])] }));
    const snapshots = [];
    for (const clusterVersionMax of [16, 17]) {
      const root = temporaryDirectory();
      const founding = { clusterId, voters, clients: [], ...policy, clusterVersionMax };
      await writeRestoredNode({ root, file, founding, nodeId: "a", startMs, secret: undefined });
      snapshots.push(await snapshotHash(root));
    }
    // The first is that of a plain key. The second is what 0.15 writes.
    expect(snapshots).to.deep.equal(["8f09eff5024251de", "b61cf79c44fe9693"]);
  });
});
