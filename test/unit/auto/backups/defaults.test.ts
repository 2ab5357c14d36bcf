import { expect } from "chai";
import { describe, it } from "mocha";
import { checkBackups, restoresWithPeers, withAloneDefaults } from "../../../../src/auto/backups/check-options.ts";
import { choiceMarker, parseBackupHistory } from "../../../../src/auto/backups/history/history.ts";
import { otherSecretFailure } from "../../../../src/auto/backups/messages.ts";
import type { AutoBackups } from "../../../../src/auto/backups/options.ts";
import { finalMarkersOf } from "../../../../src/auto/backups/starting.ts";
import { alarmsOf } from "../../../../src/auto/backups/step.ts";
import { backup, clusterOf, from, originMarker, ran, series } from "./files.ts";
import { crashed, minute, Rig, stopped } from "./rig.ts";

const directory = "backups";
const implied = { isRestoreImplied: true };
const bothWaysOut =
  /set backups\.restore \S+ to true\. To start empty, give this environment its own name or destination/;

/** All that a cluster without `restore` writes. */
function withoutRestore(generation: number): string[] {
  return [originMarker(generation, null, 0), backup(generation, 1, { line: generation })];
}

describe("the defaults of backups", () => {
  function switchesOf(backups: AutoBackups): string {
    const checked = checkBackups({ directory, ...backups });
    return (["restore", "continuous", "tokens", "isRestoreImplied"] as const).filter((name) => checked[name]).join();
  }

  it("let restore follow the destination, continuous follow restore, and tokens follow continuous", () => {
    expect(switchesOf({})).to.equal("restore,continuous,tokens,isRestoreImplied");
    expect(switchesOf({ required: true })).to.equal("restore,continuous,tokens,isRestoreImplied");
    expect(switchesOf({ restore: true })).to.equal("restore,continuous,tokens");
    expect(switchesOf({ tokens: false })).to.equal("restore,continuous,isRestoreImplied");
    expect(switchesOf({ continuous: false })).to.equal("restore,isRestoreImplied");
    expect(switchesOf({ restore: false })).to.equal("");
    expect(switchesOf({ restore: false, tokens: true })).to.equal("tokens");
    expect(() => switchesOf({ restore: false, continuous: true })).to.throw("needs backups.restore");
  });

  it("turn nothing on for an instance that runs alone", () => {
    expect(switchesOf(withAloneDefaults({}))).to.equal("");
    expect(switchesOf(withAloneDefaults({ restore: true }))).to.equal("restore");
    expect(switchesOf(withAloneDefaults({ restore: true, continuous: true }))).to.equal("restore,continuous");
  });

  it("restore only with a destination", () => {
    const given = [undefined, { restore: true }, { directory, restore: false }, { directory }];
    expect(given.map((backups) => restoresWithPeers(backups))).to.eql([false, false, false, true]);
  });

  it("are not taken for a field that is unknown or unusable", () => {
    const check = (fields: object) => checkBackups({ directory, ...fields });
    expect(() => check({ continous: false })).to.throw("backups does not take continous; did you mean continuous?");
    expect(() => check({ bucket: "b" })).to.throw("backups does not take bucket; it takes directory, store");
    for (const field of ["everyMs", "keep", "recentBytes", "tokens", "restore", "required", "continuous"])
      for (const value of [null, "", "6h", [5_000]])
        expect(() => check({ [field]: value })).to.throw(`backups.${field} is`);
    const numbers = { everyMs: 2_000, keep: 3, recentBytes: 0 };
    expect(check({ everyMs: "2000", keep: "3", recentBytes: "0", other: undefined })).to.include(numbers);
  });
});

describe("a node whose restore is on by default", () => {
  const shared = [...withoutRestore(1), ...withoutRestore(2)];

  it("starts beside a later cluster that does not descend from its own, and raises the alarm", () => {
    const rig = new Rig(shared, implied).settle(1, false);
    expect(rig.start(3_000)).to.eql({ kind: "start" });
    expect(finalMarkersOf(rig.state, rig.step.node).isUnchecked).to.equal(false);
    expect(alarmsOf(rig.state).twoClusters).to.include("two clusters");
    expect(new Rig(shared).settle(1, false).start(minute).kind, "with an explicit restore").to.equal("wait");
  });

  it("keeps its files if an operator has chosen such a cluster", () => {
    const chosen = choiceMarker(series, parseBackupHistory(shared), clusterOf(2));
    expect(new Rig([...shared, chosen], implied).settle(1, false).start(3_000)).to.eql({ kind: "start" });
  });

  for (const [what, files] of Object.entries({
    "has no backup yet": [...crashed, ...ran(2, from(1, 1))],
    "is not the latest cluster": [...crashed, ...ran(2, from(1, 1)), ...withoutRestore(3)],
    "has pruned the origin markers between them": [...ran(5, from(4, 1)), backup(5, 1)],
  }))
    it(`waits for a descendant that ${what}`, () => {
      const decision = new Rig(files, implied).settle(1, false).start(minute);
      expect(decision).to.have.property("reason").that.includes("a later cluster has succeeded");
    });

  it("gives way if an operator has chosen the cluster that its own descends from", () => {
    const files = [...crashed, ...ran(2, from(1, 1))];
    const rig = new Rig([...files, choiceMarker(series, parseBackupHistory(files), clusterOf(1))], implied);
    expect(rig.settle(2, false).start(3_000)).to.eql({ kind: "giveWay" });
  });
});

describe("a founding whose restore is on by default", () => {
  it("neither reads nor changes the files of a cluster that ran without restore, and names both ways out", () => {
    const rig = new Rig(withoutRestore(1), implied);
    expect(rig.found(2 * minute)).to.equal(false);
    expect(rig.lines.at(-1)).to.match(bothWaysOut);
    expect([...new Set(rig.requests)]).to.eql(["list"]);
    expect(new Rig(withoutRestore(1)).found(minute), "with an explicit restore").to.equal(true);
  });

  for (const [what, files] of Object.entries({
    "has stopped": stopped,
    "was killed": crashed,
    "an explicit restore has continued, without a backup so far": [...withoutRestore(1), ...ran(2, from(1, 1))],
  }))
    it(`restores a cluster that ${what}`, () => {
      const rig = new Rig(files, implied);
      expect(rig.found(minute)).to.equal(true);
      expect(rig.record.stage).to.have.nested.property("lineage.origin.parent.clusterId", clusterOf(1));
    });

  it("waits among several earlier clusters, and says how to choose one or start empty", () => {
    const rig = new Rig([...withoutRestore(1), ...withoutRestore(2)], implied);
    expect(rig.found(minute)).to.equal(false);
    expect(rig.lines.at(-1)).to.match(/balsa backups choose.*To start empty, give this environment its own name/);
  });

  it("waits while it cannot list the destination, and says what to do", () => {
    const rig = new Rig([], implied);
    rig.failing.add("list");
    expect(rig.found(minute)).to.equal(false);
    expect(rig.lines.at(-1)).to.match(/cannot list .*: denied\. Check the destination.*backups\.restore \S+ to false/);
  });

  it("takes a backup only with one of its secrets, or without one if it has none", () => {
    expect([otherSecretFailure("a", ["b", "a"]), otherSecretFailure(undefined, [])]).to.eql([null, null]);
    for (const failure of [
      otherSecretFailure("a", ["b"]),
      otherSecretFailure("a", []),
      otherSecretFailure(undefined, ["a"]),
    ])
      expect(failure).to.match(bothWaysOut);
  });
});
