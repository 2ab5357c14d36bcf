import { expect } from "chai";
import { foldOf, foundingChain } from "../../../../../src/auto/backups/changes/fold-plan.ts";
import { formatMarker } from "../../../../../src/auto/backups/history/markers.ts";
import { newSearch, type SearchResult, searchBackup } from "../../../../../src/auto/backups/recovering.ts";
import { planReplacement } from "../../../../../src/auto/backups/replacing.ts";
import { alive, backup, clusterOf, from, ran, series } from "../files.ts";
import { crashed, minute, onlyVoter, stopped } from "../rig.ts";
import { abandoned, changes, FoldRig, foldAt } from "./fold-rig.ts";

const chain = [changes(1, 3), changes(3, 6), changes(6, 9)];
const [, second = "", third = ""] = chain;

describe("the chain that a founding folds", () => {
  const endOf = (...names: string[]): string | null => {
    const found = foundingChain(names);
    return found && foldOf(found);
  };

  it("does not depend on the order of the names, even with overlaps", () => {
    const names = [...crashed, ...chain, changes(1, 6), changes(3, 9, { timeMs: 5 })];
    expect(foundingChain(names)?.files).to.have.length(2);
    expect(foundingChain(names.toReversed())).to.eql(foundingChain(names));
  });

  it("starts at a periodic backup, and yields to a final backup that reaches its end", () => {
    expect(foundingChain([...stopped, ...chain])?.base.name).to.equal(backup(1, 1));
    expect(endOf(...crashed, ...chain, backup(1, 9, onlyVoter))).to.equal(null);
    expect(endOf(...ran(1, null), backup(1, 1, onlyVoter), ...chain)).to.equal(null);
  });

  it("follows no abandoned file, and makes no fold that is marked as abandoned", () => {
    expect(endOf(...crashed, ...chain, ...abandoned(second))).to.equal(foldAt(3));
    expect(endOf(...crashed, ...chain, ...abandoned(foldAt(9)))).to.equal(foldAt(6));
  });

  it("respects the marker of a fold by 0.14, whose name has the change file's own time", () => {
    expect(endOf(...crashed, ...chain, ...abandoned(backup(1, 9)))).to.equal(foldAt(6));
  });

  it("is of the cluster that would be restored", () => {
    expect(endOf(...crashed, ...chain, ...ran(2, from(1, 1)))).to.equal(foldAt(9));
    expect(endOf(...crashed, ...chain, ...ran(2, from(1, 1)), backup(2, 1))).to.equal(null);
  });
});

describe("a founding with change files", () => {
  it("folds after the quiet time, and restores the fold without waiting again", () => {
    const rig = new FoldRig([...crashed, ...chain]);
    expect(rig.found(40_000)).to.equal(true);
    expect(rig.folds.map(({ inputs }) => inputs)).to.eql([[backup(1, 1), ...chain]]);
    expect(rig.folds[0]?.atMs).to.be.at.least(30_000);
    expect([rig.restored, rig.count("fetch"), rig.errors]).to.eql([foldAt(9), 1, []]);
  });

  it("uploads nothing while the other cluster runs, and says so", () => {
    const rig = new FoldRig([...crashed, ...chain]);
    expect(rig.found(minute, () => rig.files.add(alive(1, "n1", Math.floor(rig.nowMs / 10_000))))).to.equal(false);
    expect(rig.count("fold")).to.equal(0);
    expect(rig.lines.at(-1)).to.include("another cluster uses");
  });

  it("prefers the chain to complete final backups that are behind it, but to no others", () => {
    const behind = new FoldRig([...stopped, ...chain]);
    behind.found(minute);
    expect(behind.restored).to.equal(foldAt(9));
    const reached = new FoldRig([...crashed, ...chain, backup(1, 9, onlyVoter)]);
    expect(reached.found(10_000)).to.equal(true);
    expect([reached.restored, reached.count("fold")]).to.eql([backup(1, 9, onlyVoter), 0]);
  });

  it("cancels its fold once another instance has uploaded the same", () => {
    const rig = new FoldRig([...crashed, ...chain]);
    rig.outcome = ({ name }) => (rig.files.add(name), null);
    expect(rig.found(40_000)).to.equal(true);
    expect(rig.restored).to.equal(foldAt(9));
    expect(rig.requests.filter((kind) => /fold|discard|fetch/.test(kind))).to.eql(["fold", "discard", "fetch"]);
  });

  it("lists after a rejected upload, and takes the other instance's fold", () => {
    const rig = new FoldRig([...crashed, ...chain]);
    rig.outcome = ({ name }) => (rig.files.add(name), { kind: "failed", failure: "it exists" });
    expect(rig.found(40_000)).to.equal(true);
    expect([rig.restored, rig.count("fold"), rig.errors]).to.eql([foldAt(9), 1, []]);
  });

  it("waits for a file that cannot be read, and says which files to move away", () => {
    const rig = new FoldRig([...stopped, ...chain]);
    rig.outcome = () => ({ kind: "failed", failure: "denied" });
    expect(rig.found(minute)).to.equal(false);
    expect(rig.count("fold")).to.equal(3);
    expect(rig.lines.at(-1))
      .to.include("denied")
      .and.include(`*.${clusterOf(1)}.*.changes`);
    for (const name of chain) rig.files.delete(name);
    rig.found(minute);
    expect(rig.restored).to.equal(backup(1, 5, onlyVoter));
  });

  it("stops before a gap, and logs one error", () => {
    const rig = new FoldRig([...crashed, changes(1, 3), third]);
    rig.found(minute);
    rig.run(5_000);
    expect(rig.restored).to.equal(foldAt(3));
    expect(rig.errors).to.have.length(1);
    expect(rig.errors[0]).to.include(third);
  });

  it("stops before a damaged file, unless another file covers it", () => {
    for (const [more, end] of [[[], 3] as const, [[changes(3, 5), changes(5, 9)], 9] as const]) {
      const rig = new FoldRig([...crashed, ...chain, ...more]);
      rig.outcome = ({ inputs }) =>
        inputs.includes(second) ? { kind: "damaged", file: second, reason: "it is cut" } : { kind: "written" };
      rig.found(minute);
      expect(rig.restored).to.equal(foldAt(end));
      expect(rig.errors[0]).to.include(`${second} in /my backups is damaged: it is cut`);
    }
  });

  it("keeps the changes while an operator replaces a damaged base", () => {
    const rig = new FoldRig([...crashed, ...chain]);
    rig.outcome = () => ({ kind: "damaged", file: backup(1, 1), reason: "it is cut" });
    expect(rig.found(minute)).to.equal(false);
    expect(rig.lines.at(-1)).to.include("Replace it, or move it away");
    rig.outcome = () => ({ kind: "written" });
    rig.found(minute);
    expect(rig.restored).to.equal(foldAt(9));
  });

  it("restores the best backup after a wrong hash, or if only the base is damaged", () => {
    for (const outcome of [{ kind: "mismatch" }, { kind: "damaged", file: backup(1, 1), reason: "cut" }] as const) {
      const rig = new FoldRig([...stopped, ...chain]);
      rig.outcome = () => outcome;
      rig.found(minute);
      expect([rig.restored, rig.count("fold")]).to.eql([backup(1, 5, onlyVoter), 1]);
      expect(rig.errors[0]).to.match(/wrong state hash|is damaged/);
    }
  });

  it("folds nothing while a conflict is open", () => {
    const conflict = { kind: "conflict", generation: 2, clusterId: clusterOf(1), otherId: clusterOf(2) } as const;
    const rig = new FoldRig([...crashed, ...chain, ...ran(2, from(1, 1)), formatMarker(series, conflict)]);
    expect(rig.found(minute)).to.equal(false);
    expect(rig.count("fold")).to.equal(0);
    expect(rig.lines.at(-1)).to.include("two clusters");
  });
});

describe("a recovery with change files", () => {
  const rigWith = (...files: string[]): FoldRig => new FoldRig([...crashed, ...files]).settle(1, false);

  function search(rig: FoldRig, index: number): { name: string | undefined; notes: string } {
    const state = newSearch(rig.nowMs);
    let result = null as SearchResult | null;
    rig.run(minute, (step) => (result = searchBackup(step, state, { term: 2, index })).kind === "done");
    if (result?.kind !== "done") return expect.fail(`it still waits: ${result?.reason}`);
    return { name: result.backup?.name, notes: result.notes.join("\n") };
  }

  it("folds only a chain that is ahead of the log", () => {
    expect(search(rigWith(...chain), 8).name).to.equal(foldAt(9));
    const rig = rigWith(...chain);
    expect([search(rig, 9), rig.count("fold")]).to.eql([{ name: undefined, notes: "" }, 0]);
  });

  it("continues with a note after a failure or a gap", () => {
    const rig = rigWith(...chain, backup(1, 5, onlyVoter));
    rig.outcome = () => ({ kind: "failed", failure: "denied" });
    const { name, notes } = search(rig, 2);
    expect([name, rig.count("fold")]).to.eql([backup(1, 5, onlyVoter), 1]);
    expect(notes).to.match(/could not fold 3 change files .*: denied/);
    expect(search(rigWith(third), 2).notes).to.include(`lacks the writes in the change file ${third}`);
  });

  it("refuses a replacement after a late deploy while a change file is beyond its end", () => {
    const planWith = (...files: string[]): unknown => {
      const rig = new FoldRig([...stopped, ...files]);
      rig.run(1_000);
      const { assessment } = rig.state.files.assessed ?? expect.fail("no listing");
      return planReplacement(rig.state, assessment, { clusterId: clusterOf(1), logs: [], claim: undefined });
    };
    expect(planWith(changes(1, 5), ...abandoned(third))).to.have.nested.property("end.index", 5);
    expect(planWith(third)).to.be.a("string").that.includes(third);
  });
});
