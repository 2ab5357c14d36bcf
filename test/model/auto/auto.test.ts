import { expect } from "chai";
import { describe, it } from "mocha";
import { Checker } from "./checker.ts";
import { autoBugs, find } from "./planted.ts";
import { type RunOptions, type RunResult, simulate } from "./simulation.ts";

/** In the last one, the leader is cut off from the node when its disk is lost. */
const lostMajoritySeeds = [201_335_307, 201_335_580, 611_577_261];

function runSeeds(count: number, options: RunOptions): RunResult[] {
  return Array.from({ length: count }, (_, index) => {
    try {
      return simulate(index + 1, options);
    } catch (cause) {
      const flag = options.foundingOnly ? " --founding-only" : "";
      throw new Error(`npm run sim:auto -- --seed ${index + 1} --trace${flag}: ${String(cause)}`, { cause });
    }
  });
}

function total(results: readonly RunResult[], name: keyof RunResult): number {
  return results.reduce((sum, result) => sum + (result[name] ?? 0), 0);
}

describe("simulated instances of auto", function () {
  this.timeout(120_000);

  it("found exactly one cluster under faults", () => {
    const results = runSeeds(150, { foundingOnly: true });
    expect(total(results, "abandoned")).to.be.above(20);
    expect(total(results, "disksLost")).to.be.above(10);
  });

  it("lose no acknowledged write, and are all ready once faults stop", () => {
    const results = runSeeds(20, {});
    expect(results.map(({ recoveryMs }) => recoveryMs)).not.to.include(null);
    expect(total(results, "writes")).to.be.above(100);
    expect(total(results, "disksLost")).to.be.above(0);
  });

  it("wait, and found no second cluster, if a disk is lost just as the leader removes another voter", () => {
    for (const seed of lostMajoritySeeds) expect(simulate(seed).recoveryMs).to.equal(null);
  });

  it("fail after such a loss if the surviving disks lack a write", () => {
    const requireSurvival = Reflect.get(Checker.prototype, "requireSurvival");
    Checker.prototype.requireSurvival = function (survivors) {
      for (const { disk } of survivors) Object.assign(disk, { entries: [], applied: [] });
      requireSurvival.call(this, survivors);
    };
    try {
      for (const seed of lostMajoritySeeds) expect(() => simulate(seed)).to.throw("no surviving disk has write");
    } finally {
      Checker.prototype.requireSurvival = requireSurvival;
    }
  });

  it("keep the disk of a voter whose abandoned founding another may still promise", () => {
    const { recoveryMs, abandoned } = simulate(662_531_110);
    expect(abandoned).to.be.above(0);
    expect(recoveryMs).to.be.a("number");
  });

  it("found a cluster of three within 0.7 s of simulated time after the list is stable", () => {
    for (const { recoveryMs } of runSeeds(10, { calmHosts: 3, foundingOnly: true })) {
      expect(recoveryMs).to.be.within(2_000, 2_700);
    }
  });

  it("repeat the same events for the same seed", () => {
    const [first, second]: [string[], string[]] = [[], []];
    simulate(3, { log: (line) => first.push(line) });
    simulate(3, { log: (line) => second.push(line) });
    expect(first.length).to.be.above(0);
    expect(second).to.deep.equal(first);
  });

  for (const bug of autoBugs) {
    it(`show the planted bug: ${bug.name}`, async () => {
      expect(await find(bug, bug.seed, 2_000)).to.not.equal(null);
    });
  }
});
