import { readdirSync } from "node:fs";
import { readdir, rename, rm, truncate } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect } from "chai";
import { describe, it } from "mocha";
import { LostDataError } from "../../../src/base/errors/balsa-error.ts";
import { currentKey } from "../../../src/kv/rows/keys.ts";
import type { StateMeta } from "../../../src/kv/rows/meta.ts";
import { encodeValue } from "../../../src/kv/rows/record.ts";
import type { LogExtent } from "../../../src/raft/log/log-extent.ts";
import type { EntryId } from "../../../src/raft/types.ts";
import { inlineJobs, type SnapshotJobs } from "../../../src/storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../../src/storage/snapshot/snapshot-directory.ts";
import { writeSnapshot } from "../../../src/storage/snapshot/write-snapshot.ts";
import { type OpenedState, StateGenerations } from "../../../src/storage/state-generations.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { flipped, type Harm, harmSnapshot, harmState, hidden } from "../../support/kv/state-damage.ts";
import {
  apply,
  bytes,
  cleansUp,
  cleanUp,
  configurationEntry,
  metadataOf,
  owner,
  put,
  TestLevelHandles,
} from "./state/support.ts";

const caught = (error: unknown): unknown => error;
const diskFull: SnapshotJobs = {
  ...inlineJobs,
  inflateBlock: () => Promise.reject(Object.assign(new Error("no space"), { code: "ENOSPC" })),
};

/** A closed state `1` that has applied entry 3, a snapshot up to entry 2, and a log that continues the snapshot. */
class Node {
  readonly state: string;
  readonly snapshots: SnapshotDirectory;
  readonly snapshotId: EntryId = { index: 2, term: 1 };
  readonly meta: StateMeta;
  readonly log: LogExtent;
  /** The names in the state's directory when a block of a snapshot was last restored. */
  namesDuringBuild: string[] = [];

  private constructor(state: string, snapshots: SnapshotDirectory, meta: StateMeta) {
    this.state = state;
    this.snapshots = snapshots;
    this.meta = meta;
    const termRuns = [{ firstIndex: 3, term: 1 }];
    this.log = { snapshot: metadataOf(meta), logStart: this.snapshotId, termRuns, lastIndex: 3 };
  }

  /** With `isBehind`, the state has lost all that it had applied. */
  static async create({ isBehind = false } = {}): Promise<Node> {
    const root = temporaryDirectory();
    const directory = join(root, "state");
    const snapshots = await SnapshotDirectory.open(join(root, "snapshots"));
    const generations = new StateGenerations({ directory, owner }, snapshots, new TestLevelHandles(), inlineJobs);
    const first = await generations.open();
    const { meta } = await apply(first.storage, first.meta, [configurationEntry(), put("a", "1")]);
    const node = new Node(directory, snapshots, meta);
    const rows = first.storage.snapshot();
    await writeSnapshot(node.snapshotPath, { metadata: metadataOf(meta), meta }, rows, inlineJobs, () => false);
    await rows.close();
    await apply(first.storage, meta, [put("large", "x".repeat(10_000))]);
    await generations.close(first);
    if (isBehind) await rm(first.path, { recursive: true });
    return node;
  }

  static async damaged(): Promise<Node> {
    const node = await Node.create();
    await truncate(join(node.state, "1", "1.values"), 5_000);
    return node;
  }

  get snapshotPath(): string {
    return this.snapshots.pathOf(this.snapshotId);
  }

  generations(jobs: SnapshotJobs = inlineJobs): StateGenerations {
    const inflateBlock: SnapshotJobs["inflateBlock"] = (head, deflated) => {
      this.namesDuringBuild = readdirSync(this.state).sort();
      return jobs.inflateBlock(head, deflated);
    };
    const place = { directory: this.state, owner };
    return new StateGenerations(place, this.snapshots, new TestLevelHandles(), { ...jobs, inflateBlock });
  }

  async open(log: LogExtent | null = this.log, jobs: SnapshotJobs = inlineJobs): Promise<OpenedState> {
    const generations = this.generations(jobs);
    const opened = await generations.open(async () => log);
    cleanUp(() => generations.close(opened));
    return opened;
  }

  async expectRebuiltAlone(): Promise<void> {
    const { meta, generation } = await this.open();
    expect(meta).to.deep.equal({ ...this.meta, batch: 1 });
    expect(this.namesDuringBuild).to.deep.equal([String(generation)]);
  }
}

describe("a rebuild of the state", () => {
  cleansUp();

  it("removes a damaged state first", async () => {
    await (await Node.damaged()).expectRebuiltAlone();
  });

  it("removes a state first that the log no longer continues", async () => {
    await (await Node.create({ isBehind: true })).expectRebuiltAlone();
  });

  it("uses the received snapshot that the log starts after", async () => {
    const node = await Node.damaged();
    await rename(node.snapshotPath, node.snapshots.receivedPath(node.snapshotId));
    await node.expectRebuiltAlone();
  });

  const crashes: readonly (readonly [string, (node: Node) => Promise<unknown>])[] = [
    ["CURRENT is removed", ({ state }) => rm(join(state, "CURRENT"))],
    [
      "a part of the old state is removed",
      ({ state }) => Promise.all(["CURRENT", "1/CURRENT", "1/1.values"].map((name) => rm(join(state, name)))),
    ],
    ["the old state is removed", ({ state }) => rm(state, { recursive: true })],
    ["the new state is begun", (node) => node.open(node.log, diskFull).then(() => expect.fail("it is built"), caught)],
  ];
  for (const [step, crash] of crashes)
    it(`starts again after a crash when ${step}`, async () => {
      const node = await Node.damaged();
      await crash(node);
      await node.expectRebuiltAlone();
    });

  const gaps: readonly (readonly [string, (node: Node) => Promise<Partial<LogExtent> | undefined>, RegExp])[] = [
    ["the state is ahead of the log", async () => ({ lastIndex: 2, termRuns: [] }), /entry 3, but the log ends at 2/],
    ["the log has another entry", async () => ({ termRuns: [{ firstIndex: 3, term: 2 }] }), /it is of term 2/],
    ["the snapshot is of another log", async () => ({ logStart: { index: 2, term: 7 } }), /it is of term 7/],
    ["the snapshot is damaged", (node) => truncate(node.snapshotPath, 100).then(() => undefined), /cannot be used/],
    ["the snapshot is missing", (node) => rm(node.snapshotPath).then(() => undefined), /cannot be used/],
  ];
  for (const [gap, make, message] of gaps)
    it(`removes nothing if ${gap}`, async () => {
      const node = await Node.damaged();
      const error = await node.open({ ...node.log, ...(await make(node)) }).catch(caught);
      expect(error).to.be.instanceOf(LostDataError);
      expect(String(error)).to.match(message);
      expect((await readdir(node.state)).sort()).to.deep.equal(["1", "CURRENT"]);
      expect(await readdir(join(node.state, "1"))).to.include("1.values");
    });

  it("needs no snapshot if the log is complete", async () => {
    const node = await Node.damaged();
    await truncate(node.snapshotPath, 100);
    const whole = { logStart: { index: 0, term: 0 }, termRuns: [{ firstIndex: 1, term: 1 }] };
    const { meta, warnings } = await node.open({ ...node.log, ...whole });
    expect([meta.appliedIndex, warnings.length]).to.deep.equal([0, 2]);
  });

  it("without a log sets the damaged state aside", async () => {
    const node = await Node.damaged();
    const { meta, damagedAt } = await node.open(null);
    expect([meta.appliedIndex, damagedAt]).to.deep.equal([2, { index: 3, term: 1 }]);
    expect(await readdir(join(node.state, "damaged"))).to.include("1.values");
  });

  it("is not needed for an intact state, which opens without waiting for the log", async () => {
    const generations = (await Node.create()).generations();
    const opened = await generations.open(() => Promise.reject(new Error("the log is read")));
    cleanUp(() => generations.close(opened));
    expect(opened.meta.appliedIndex).to.equal(3);
  });
});

describe("a state whose records do not add up to its hash", () => {
  cleansUp();

  const older: Harm = () => encodeValue(bytes("a"), { ...record, value: bytes("0") }, crc32).row;
  const record = { createRevision: 1, modRevision: 1, version: 1, leaseId: 0 };

  async function harmed(harm: Harm): Promise<Node> {
    const node = await Node.create();
    await harmState(join(node.state, ".."), "a", harm);
    return node;
  }

  for (const [name, harm] of Object.entries({ hidden, flipped, older })) {
    it(`is rebuilt if a row is ${name}`, async () => {
      const { meta, warnings, recordDamage, storage } = await (await harmed(harm)).open();
      expect([meta.appliedIndex, warnings.length, recordDamage]).to.deep.equal([2, 1, undefined]);
      expect(storage.get(currentKey(bytes("a")))?.at(-1)).to.equal("1".charCodeAt(0));
    });

    it(`is used after one rebuild if that row is ${name} in the snapshot too`, async () => {
      const node = await harmed(harm);
      await harmSnapshot(node.snapshotPath, "a", harm);
      const { generation, recordDamage } = await node.open();
      expect(generation).to.equal(2);
      expect(recordDamage).to.match(/add up|checksum/);
    });
  }

  it("is not removed if its snapshot is missing", async () => {
    const node = await harmed(hidden);
    await rm(node.snapshotPath);
    expect(await node.open().catch(caught)).to.be.instanceOf(LostDataError);
    expect((await readdir(node.state)).sort()).to.deep.equal(["1", "CURRENT"]);
  });
});

describe("a second generation that fills the disk", () => {
  cleansUp();

  it("is removed, so that the node can start again", async () => {
    const node = await Node.create();
    const error = await node.generations(diskFull).buildFrom(node.snapshotId).catch(caught);
    expect(String(error)).to.contain("cannot restore");
    expect(node.namesDuringBuild).to.deep.equal(["1", "2", "CURRENT"]);
    expect((await readdir(node.state)).sort()).to.deep.equal(["1", "CURRENT"]);
  });
});
