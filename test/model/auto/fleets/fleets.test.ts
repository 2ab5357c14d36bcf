import { expect } from "chai";
import { before, describe, it } from "mocha";
import { storyNames } from "./plan.ts";
import { findFleetsBug, fleetsBugs } from "./planted.ts";
import { changesBugs } from "./planted-changes.ts";
import { type FleetsResult, simulateFleets } from "./simulation.ts";

const seeds = 30;

describe("simulated fleets on one destination", function () {
  this.timeout(300_000);

  describe("in every story", () => {
    let results: FleetsResult[] = [];

    before(() => {
      results = Array.from({ length: seeds }, (_, index) => simulateFleets(index + 1, { continuous: false }));
    });

    it("prune no write that the cluster lacks, name every loss, and serve in the end", () => {
      for (const [index, { violation, counts }] of results.entries()) {
        expect(violation, `npm run sim:auto -- --fleets --continuous off --seed ${index + 1} --trace`).to.equal(null);
        expect(counts.writes).to.be.above(0);
      }
    });

    it("lose writes, prune, fork and need the operator in some runs", () => {
      expect(results.flatMap(({ plan }) => plan.stories)).to.include.members([...storyNames]);
      for (const kind of ["lost", "pruned", "forks", "recoveries", "choices", "removals", "abandoned"] as const)
        expect(
          results.filter(({ counts }) => counts[kind] > 0),
          kind,
        ).to.not.eql([]);
    });
  });

  it("serve again if the operator follows the alarm about a second cluster", () => {
    const lines: string[] = [];
    expect(simulateFleets(646_608_238, { plan: {}, log: (line) => lines.push(line) }).violation).to.equal(null);
    expect(lines.some((line) => line.includes("They never merge"))).to.equal(true);
  });

  it("report the loss if, without `grace`, the kill comes during the wait for an open request", () => {
    expect(simulateFleets(841_405, { continuous: false }).violation).to.equal(null);
  });

  it("lose only the last second in that case with continuous backup", () => {
    const { violation, counts } = simulateFleets(841_405, { continuous: true });
    expect([violation, counts.boundedLosses > 0]).to.eql([null, true]);
  });

  it("report the loss if the only backup with the writes of pruned change files is damaged", () => {
    const { violation, counts } = simulateFleets(945_393_828, { continuous: true });
    expect([violation, counts.removals > 0, counts.lost > 0]).to.eql([null, true, true]);
  });

  it("fold the change files again if the operator moves their damaged result away", () => {
    const lines: string[] = [];
    const plan = { continuous: true, stories: ["killAll", "damage"] } as const;
    const { violation, counts } = simulateFleets(44, { plan, log: (line) => lines.push(line) });
    expect(violation).to.equal(null);
    expect(counts.lost, "the writes of the second before the kill").to.be.at.most(2);
    expect(lines.join("\n")).to.match(/the operator moves (\S+) away.*saved the result as \1/s);
  });

  it("serve again if a late upload has the name of a damaged backup that was moved away", () => {
    const lines: string[] = [];
    expect(simulateFleets(264_662_406, { log: (line) => lines.push(line) }).violation).to.equal(null);
    expect(lines.join("\n")).to.match(/the operator moves (\S+) away.*the store has \1/s);
  });

  it("serve again if the store hangs for the whole grace period, and the kill is late", () => {
    const lines: string[] = [];
    const { violation, plan } = simulateFleets(945_393_870, { continuous: true, log: (line) => lines.push(line) });
    expect([violation, plan.lateKillMs]).to.eql([null, 290_000]);
    expect(lines.some((line) => line.includes("ends its final backup: failed"))).to.equal(true);
  });

  it("keep every owed write with continuous backup, through rollbacks, kills and damage", () => {
    const stories = ["briefRollback", "killAll", "damagedChanges"] as const;
    const results = [1, 2, 3, 4].map((seed) =>
      simulateFleets(seed, { plan: { continuous: true, replicas: 3, stories } }),
    );
    expect(results.map(({ violation }) => violation)).to.eql([null, null, null, null]);
    for (const kind of ["shipped", "abandonedChanges", "boundedLosses"] as const)
      expect(
        results.some(({ counts }) => counts[kind] > 0),
        kind,
      ).to.equal(true);
  });

  it("repeat the same events for the same seed", () => {
    const first: string[] = [];
    const second: string[] = [];
    simulateFleets(5, { log: (line) => first.push(line) });
    simulateFleets(5, { log: (line) => second.push(line) });
    expect(first.length).to.be.above(1);
    expect(second).to.deep.equal(first);
  });

  for (const bug of [...fleetsBugs, ...changesBugs]) {
    it(`show the planted bug: ${bug.name}`, async () => {
      expect(await findFleetsBug(bug, bug.seed, 300)).to.not.equal(null);
    });
  }
});
