import { expect } from "chai";
import { describe, it } from "mocha";
import { findLateBug, lateBugs } from "./planted.ts";
import { scenarioNames } from "./scenarios.ts";
import { type LateOptions, simulateLateDeploy } from "./simulation.ts";

/** Returns the log of a seed that breaks no rule. A change of timing may take the seed's situation away, so check it. */
function logOf(seed: number, options: LateOptions = { continuous: false }): string {
  const lines: string[] = [];
  expect(simulateLateDeploy(seed, { ...options, log: (line) => lines.push(line) }).violation).to.equal(null);
  return lines.join("\n");
}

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
    expect(logOf(841_446)).to.match(/ stops: .* is a standby.* stopped before their successors had joined/s);
  });

  it("count a punctual voter and a paused one as a paused majority", () => {
    const log = logOf(842_114);
    expect(log).to.include('"scenario":"secondFleet"').and.include('"hasPunctual":true');
    expect(log).to.match(/ is paused.* is a voter, at (\S+)\n.* \1 warn: waiting: [^\n]*the cluster has no leader/s);
    expect(log, "a second fleet").not.to.match(/ second\S+ starts/);
  });

  it("finish a snapshot whose sender was paused", () => {
    expect(logOf(120_165_875)).to.match(
      / (\S+) warn: the voters of .* joining the cluster .* \1 is paused.* \1 resumes/s,
    );
  });

  it("recover without an operator if a paused newcomer misses the leader 30 s after the others", () => {
    expect(logOf(264_662_280, {})).to.match(/is held up: \S+ has not been without a leader/);
  });

  for (const bug of lateBugs) {
    it(`show the planted bug: ${bug.name}`, async () => {
      expect(await findLateBug(bug, bug.seed, 1_000)).to.not.equal(null);
    });
  }
});
