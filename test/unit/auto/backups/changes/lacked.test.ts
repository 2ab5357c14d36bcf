import { expect } from "chai";
import { pendingFold } from "../../../../../src/auto/backups/changes/folding.ts";
import { formatMarker } from "../../../../../src/auto/backups/history/markers.ts";
import { alarmsOf } from "../../../../../src/auto/backups/step.ts";
import { backup, clusterOf, from, ran, series } from "../files.ts";
import { crashed, minute } from "../rig.ts";
import { abandoned, changes, FoldRig, foldAt } from "./fold-rig.ts";

describe("change files that a cluster lacks", () => {
  const late = [changes(1, 3), changes(3, 6)];
  const childWith = (...files: string[]): FoldRig =>
    new FoldRig([...crashed, ...ran(2, from(1, 3)), backup(2, 1), ...files]).settle(2);

  function rolledBack(...files: string[]): FoldRig {
    const rig = new FoldRig([...crashed, ...files]).settle(1);
    rig.revision = 20;
    return rig;
  }

  it("are folded by the leader once they have stopped arriving, and so raise the alarm", () => {
    const rig = childWith(...late);
    rig.run(20_000);
    rig.files.add(changes(6, 9));
    rig.run(2 * minute);
    expect(rig.folds.map(({ name }) => name)).to.eql([foldAt(9)]);
    expect(alarmsOf(rig.state).lackedBackup).to.include(foldAt(9));
  });

  it("are pending for a follower too, which does not fold them", () => {
    const rig = childWith(...late);
    rig.role = "follower";
    rig.run(minute);
    expect([pendingFold(rig.step)?.base.name, rig.count("fold")]).to.eql([backup(1, 1), 0]);
  });

  it("are not those that it includes, or that are dismissed, and wait for the end of a conflict", () => {
    const dismissal = formatMarker(series, { kind: "dismissed", clusterId: clusterOf(1), term: 2, index: 6 });
    const clusters = { clusterId: clusterOf(1), otherId: clusterOf(2) };
    const conflict = formatMarker(series, { kind: "conflict", generation: 2, ...clusters });
    for (const rig of [childWith(changes(1, 3)), childWith(...late, dismissal), childWith(...late, conflict)]) {
      rig.run(minute);
      expect([rig.count("fold"), rig.errors]).to.eql([0, []]);
    }
  });

  it("log one error if no backup leads to them", () => {
    const rig = childWith(changes(5, 9));
    rig.run(2 * minute);
    expect([rig.count("fold"), rig.errors.length]).to.eql([0, 1]);
    expect(rig.errors[0]).to.include(changes(5, 9));
  });

  it("are tried less and less often while the fold fails", () => {
    const rig = childWith(...late);
    rig.outcome = () => ({ kind: "failed", failure: "denied" });
    rig.run(3 * minute);
    const pauses = rig.folds.slice(1).map(({ atMs }, at) => Math.floor((atMs - (rig.folds[at]?.atMs ?? 0)) / 10_000));
    expect(pauses).to.eql([1, 2, 4]);
  });

  it("are folded onto the history before the rollback, and the fold is marked before it exists", () => {
    const [bridge, lost] = [changes(1, 3), [changes(3, 6), changes(6, 9)]];
    const rig = rolledBack(bridge, ...abandoned(...lost), backup(1, 4), changes(3, 8));
    rig.failing.add("mark");
    rig.run(minute);
    expect(rig.count("fold")).to.equal(0);
    rig.failing.clear();
    rig.run(minute);
    expect(rig.folds.map(({ inputs }) => inputs)).to.eql([[backup(1, 1), bridge, ...lost]]);
    expect(rig.files).to.include(`${backup(1, 9)}.abandoned`);
    expect(alarmsOf(rig.state).lackedBackup).to.include(backup(1, 9));
  });

  it("are folded onto an abandoned backup that they continue", () => {
    const rig = rolledBack(...abandoned(changes(3, 6), backup(1, 6), changes(6, 9)));
    rig.run(minute);
    expect(rig.folds.map(({ inputs }) => inputs)).to.eql([[backup(1, 6), changes(6, 9)]]);
  });

  it("are folded onto another base if an abandoned one gives a wrong hash", () => {
    const rig = rolledBack(...abandoned(backup(1, 4), changes(1, 6, { timeMs: 7 })));
    rig.outcome = ({ inputs }) => ({ kind: inputs[0] === backup(1, 4) ? "mismatch" : "written" });
    rig.run(minute);
    expect(rig.folds.map(({ inputs }) => inputs[0])).to.eql([backup(1, 4), backup(1, 1)]);
  });

  it("are not taken for those of an earlier rollback that reached further", () => {
    const rig = rolledBack(...abandoned(backup(1, 15), changes(1, 6, { timeMs: 7 })));
    rig.run(minute);
    expect(rig.folds.map(({ name }) => name)).to.eql([backup(1, 6, { timeMs: 7 })]);
  });
});
