import { expect } from "chai";
import { expiredBackups, lateBackups, type Pruner } from "../../../../src/cluster/auto/backups/retention.ts";
import {
  type BackupFacts,
  formatBackupName,
  formatStartMarker,
  parseBackupName,
  rankBackups,
  seriesOf,
  tagOf,
} from "../../../../src/cluster/auto/decide/backup-name.ts";

const [ours, earlier] = ["a".repeat(32), "b".repeat(32)];
const voters = ["n1", "n2", "n3"].map(tagOf);
const pruner: Pruner = { clusterId: ours, lineage: { line: 1, generation: 5 }, node: tagOf("n1"), voters, keep: 1 };

function backup(index: number, more: Partial<BackupFacts> = {}): string {
  const facts = { line: 1, generation: 5, clusterId: ours, term: 2, index, timeMs: 1e12, final: null };
  return formatBackupName("shop", { ...facts, ...more });
}

const by = (node: string): Partial<BackupFacts> => ({ final: { node: tagOf(node), voters } });
const before = { generation: 4, clusterId: earlier };

describe("the names of auto's backups", () => {
  it("hold all facts, and fit a file system for any name", () => {
    const final = { node: tagOf("n1"), voters: ["1", "2", "3", "4", "5"].map(tagOf) };
    const facts = {
      line: 2e12,
      generation: 2e12,
      clusterId: ours,
      term: 1e6,
      index: 7e13,
      timeMs: 1_700_000_000_123,
      final,
    };
    const name = formatBackupName("../Shop ü".repeat(14), facts);
    expect(parseBackupName(name)).to.eql({ ...facts, name });
    expect(name).to.match(/^[\w.-]{1,220}$/);
    expect(seriesOf("a b").toLowerCase()).to.not.equal(seriesOf("A.b").toLowerCase());
  });

  it("are ordered by generation, term and index, whatever their time", () => {
    const ranked = [
      backup(1, { term: 3, timeMs: 1 }),
      backup(10, by("n2")),
      backup(10),
      backup(9, { timeMs: 2e12 }),
      backup(99, { ...before, term: 9 }),
    ];
    expect(rankBackups([...ranked.toReversed(), "notes.txt"]).map(({ name }) => name)).to.eql(ranked);
  });

  it("keep their cluster's generation if their instance had lost its record", () => {
    const unknown = backup(11, { line: 0, generation: 0 });
    expect(rankBackups([backup(99, before), backup(10), unknown])[0]?.name).to.equal(unknown);
  });
});

describe("pruning the backups of auto", () => {
  it("keeps the most advanced, and counts one cluster's final backups as one", () => {
    const finals = [backup(8, { ...before, ...by("x") }), backup(7, { ...before, ...by("y") })];
    const names = [backup(3), backup(2), ...finals, backup(1, before)];
    expect(expiredBackups(names, [], { ...pruner, keep: 3 })).to.eql([backup(1, before)]);
    expect(expiredBackups(names, [], pruner)).to.have.members(names.slice(1));
  });

  it("deletes nothing before the cluster has a periodic backup", () => {
    expect(expiredBackups([backup(1, before), backup(2, before), backup(3, by("n1"))], ["old"], pruner)).to.eql([]);
  });

  it("keeps the final backup of a stopped voter, but not of one that runs or was removed", () => {
    const names = [backup(9), backup(3, by("n1")), backup(3, by("n2")), backup(3, by("gone"))];
    expect(expiredBackups(names, [], pruner)).to.have.members([backup(3, by("n1")), backup(3, by("gone"))]);
    expect(expiredBackups([backup(2), backup(3, by("n1"))], [], pruner), "it has more").to.eql([]);
  });

  it("keeps the last backup of another line, and all of a later cluster", () => {
    const other = { ...before, line: 0 };
    const later = { generation: 6, clusterId: "c".repeat(32) };
    const names = [backup(1), backup(8, other), backup(7, other), backup(1, later), backup(2, later)];
    expect(expiredBackups(names, [], pruner)).to.eql([backup(7, other)]);
  });

  it("keeps a late backup, also in later clusters", () => {
    const restore = { backup: backup(7, before), isComplete: false, startMs: 0 };
    const lineage = { line: 1, generation: 5, restore };
    const names = [backup(1), backup(8, before), backup(7, { ...before, ...by("x") })];
    expect(lateBackups(names, lineage)).to.eql([backup(8, before)]);
    expect(expiredBackups(names, [], { ...pruner, lineage })).to.eql(names.slice(2));
    expect(expiredBackups([...names, `${backup(8, before)}.late`], [], pruner)).to.eql(names.slice(2));
  });

  it("does not count the last voter's final backup as late after a complete restore", () => {
    const restore = { backup: backup(7, { ...before, ...by("n1") }), isComplete: true, startMs: 0 };
    const lineage = { line: 1, generation: 5, restore };
    const third = backup(8, { ...before, ...by("n3") });
    expect(lateBackups([third], lineage)).to.eql([]);
    expect(expiredBackups([backup(1), third], [], { ...pruner, lineage })).to.eql([third]);
    expect(lateBackups([third], { ...lineage, restore: { ...restore, isComplete: false } })).to.eql([third]);
    const committed = [backup(8, before), backup(9, { ...before, ...by("n3"), clusterId: "c".repeat(32) })];
    expect(lateBackups(committed, lineage), "a periodic one, or of another cluster").to.have.members(committed);
  });

  it("deletes the marker of a final backup after that backup", () => {
    const [own, other] = [backup(3, by("n1")), backup(3, by("n2"))];
    const names = [`${own}.resumed`, `${other}.resumed`, backup(9), own, other];
    expect(expiredBackups(names, [], pruner)).to.eql([own, `${own}.resumed`]);
  });

  it("deletes the start markers of earlier clusters only", () => {
    const later = { generation: 6, clusterId: "c".repeat(32) };
    const starts = [before, { generation: 5, clusterId: ours }, later].map((each) => formatStartMarker("shop", each));
    expect(expiredBackups([...starts, backup(9)], [], pruner)).to.eql([starts[0]]);
  });

  it("counts the cluster's files of release 0.3 as its oldest", () => {
    expect(expiredBackups([backup(1)], ["newer", "older"], { ...pruner, keep: 2 })).to.eql(["older"]);
  });
});
