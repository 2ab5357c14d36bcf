import { readFile, writeFile } from "node:fs/promises";
import { expect } from "chai";
import { describe, it } from "mocha";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import { IncomingSnapshot } from "../../../../src/storage/snapshot/incoming-snapshot.ts";
import { inlineJobs } from "../../../../src/storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../../../src/storage/snapshot/snapshot-directory.ts";
import { writeSnapshot } from "../../../../src/storage/snapshot/write-snapshot.ts";
import { removeForeignSnapshots } from "../../../../src/storage/state/ownership.ts";
import { metadataOf, owner } from "../state/support.ts";
import { recordedDirectory } from "./support.ts";

const id = { index: 4, term: 1 };
const meta = { ...emptyMeta, appliedIndex: id.index, appliedTerm: id.term };
const metadata = metadataOf(meta);

const removalOf = (name: string): readonly string[] => [`remove ${name}`, "sync ."];

function writeEmpty(path: string): Promise<number> {
  return writeSnapshot(path, { metadata, meta }, { next: async () => [] }, inlineJobs, () => false);
}

describe("syncs of snapshots", () => {
  const { at, callsOf } = recordedDirectory();

  it("cover their directory", async () => {
    expect(await callsOf(() => SnapshotDirectory.open(at("snapshots")))).to.deep.equal(["sync ."]);
  });

  it("cover a node's own, and its name before an older one is removed", async () => {
    const directory = await SnapshotDirectory.open(at());
    for (const name of ["1-1.snap", "2-1.snap"]) await writeFile(at(name), "old");
    const path = directory.temporaryPath(id);
    expect(await callsOf(() => writeEmpty(path))).to.deep.equal(["write making-4-1", "sync making-4-1"]);
    expect(await callsOf(() => directory.adopt(path, id))).to.deep.equal([
      "rename making-4-1 4-1.snap",
      "sync .",
      "remove 1-1.snap",
      "sync .",
    ]);
  });

  it("cover a received one before its last chunk is accepted, and its final name", async () => {
    await writeEmpty(at("sent"));
    const chunk = { from: "n2", snapshot: metadata, offset: 0, bytes: await readFile(at("sent")), last: true };
    const directory = await SnapshotDirectory.open(at());
    expect(await callsOf(() => new IncomingSnapshot(directory, inlineJobs).store(chunk))).to.deep.equal([
      "write incoming-4-1",
      "sync incoming-4-1",
      "rename incoming-4-1 4-1.received",
      "sync .",
    ]);
    expect(await callsOf(() => directory.promote(id))).to.deep.equal(["rename 4-1.received 4-1.snap", "sync ."]);
  });

  it("cover the removal of unfinished files, and of received ones that are no longer needed", async () => {
    for (const name of ["making-1-1", "2-1.received", "9-1.received"]) await writeFile(at(name), "old");
    const calls = await callsOf(async () => {
      const directory = await SnapshotDirectory.open(at());
      await directory.promote(id);
      await directory.keepRecorded(id);
    });
    expect(calls).to.include.ordered.members(["making-1-1", "2-1.received", "9-1.received"].flatMap(removalOf));
  });

  it("cover the removal of the oldest of too many received ones", async () => {
    const directory = await SnapshotDirectory.open(at());
    const calls = await callsOf(async () => {
      for (const index of [1, 2, 3, 4, 5]) {
        await writeFile(at("incoming"), "a leader's");
        await directory.receive(at("incoming"), { index, term: 1 });
      }
    });
    expect(calls.slice(-2)).to.deep.equal(removalOf("1-1.received"));
  });

  it("cover the removal of a damaged transfer, and of an abandoned one", async () => {
    const incoming = new IncomingSnapshot(await SnapshotDirectory.open(at()), inlineJobs);
    const chunk = { from: "n2", snapshot: metadata, offset: 0, bytes: Buffer.from("damaged"), last: true };
    expect((await callsOf(() => incoming.store(chunk))).slice(-2)).to.deep.equal(removalOf("incoming-4-1"));
    await incoming.store({ ...chunk, last: false });
    expect(await callsOf(() => incoming.close())).to.deep.equal(removalOf("incoming-4-1"));
  });

  it("cover the removal of another cluster's", async () => {
    const members = { n9: { httpAddr: "n9:1", raftAddr: "n9:2", incarnation: "z", standing: "voter" } } as const;
    const header = { metadata: { ...metadata, configuration: { ...metadata.configuration, members } }, meta };
    await writeSnapshot(at("4-1.snap"), header, { next: async () => [] }, inlineJobs, () => false);
    const directory = await SnapshotDirectory.open(at());
    expect(await callsOf(() => removeForeignSnapshots(directory, owner, null))).to.deep.equal(removalOf("4-1.snap"));
  });
});
