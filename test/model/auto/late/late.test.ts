import { expect } from "chai";
import { describe, it } from "mocha";
import { findLateBug, lateBugs } from "./planted.ts";
import { scenarioNames } from "./scenarios.ts";
import { simulateLateDeploy } from "./simulation.ts";

describe("simulated late deploys", function () {
  this.timeout(300_000);

  it("keep one history and need no operator, with and without data at the newcomers", () => {
    const results = Array.from({ length: 3 * scenarioNames.length }, (_, index) =>
      simulateLateDeploy(index + 1, { continuous: false }),
    );
    for (const [index, { violation }] of results.entries())
      expect(violation, `npm run sim:auto -- --late --continuous off --seed ${index + 1} --trace`).to.equal(null);
    for (const kind of ["founded", "converted", "withdrawn"] as const)
      expect(
        results.some(({ counts }) => counts[kind] > 0),
        kind,
      ).to.equal(true);
  });

  it("keep one history with continuous backup", () => {
    for (const seed of [1, 2, 3, 4, 10])
      expect(simulateLateDeploy(seed, { continuous: true }).violation, `seed ${seed}`).to.equal(null);
  });

  it("recover if the voters stop just before the last newcomer is ready", () => {
    expect(simulateLateDeploy(841_446, { continuous: false }).violation).to.equal(null);
  });

  it("count a punctual voter and a paused one as a paused majority", () => {
    expect(simulateLateDeploy(842_114, { continuous: false }).violation).to.equal(null);
  });

  it("finish a snapshot whose sender was paused", () => {
    expect(simulateLateDeploy(120_165_875, { continuous: false }).violation).to.equal(null);
  });

  it("recover without an operator if a paused newcomer misses the leader 30 s after the others", () => {
    const lines: string[] = [];
    expect(simulateLateDeploy(264_662_280, { log: (line) => lines.push(line) }).violation).to.equal(null);
    expect(lines.join()).to.match(/is held up: \S+ has not been without a leader/);
  });

  for (const bug of lateBugs) {
    it(`show the planted bug: ${bug.name}`, async () => {
      expect(await findLateBug(bug, bug.seed, 1_000)).to.not.equal(null);
    });
  }
});
