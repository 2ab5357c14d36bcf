import { expect } from "chai";
import { before, describe, it } from "mocha";
import { type FleetsPlan, storyNames } from "./plan.ts";
import { findFleetsBug, fleetsBugs } from "./planted.ts";
import { changesBugs } from "./planted-changes.ts";
import { type FleetsResult, simulateFleets } from "./simulation.ts";

const seeds = 30;
/** The only instance waits for an open request, and is killed meanwhile. */
const killedEarly = {
  hasOpenRequest: true,
  hasGrace: false,
  graceMs: 2_000,
  endings: ["close"],
  faultRate: 0,
  replicas: 1,
  stories: ["redeploy"],
} as const;

/** Runs seeds from `first` on, until the log of one matches. Any change of timing gives each seed another course. */
function runUntilLogged(pattern: RegExp, plan: Partial<FleetsPlan>, first: number): FleetsResult {
  for (let seed = first; seed < first + 300; seed++) {
    const lines: string[] = [];
    const result = simulateFleets(seed, { plan, log: (line) => lines.push(line) });
    expect(result.violation, `seed ${seed}`).to.equal(null);
    if (pattern.test(lines.join("\n"))) return result;
  }
  return expect.fail(`no seed logs ${pattern}`);
}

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
    const outdatedList = { replicas: 2, expect: 1, dnsCacheMs: 5_000, reusesAddresses: true, bootMs: 300 } as const;
    runUntilLogged(/They never merge/, { ...outdatedList, faultRate: 0, stories: ["rollback"] }, 70);
  });

  it("report the loss if, without `grace`, the kill comes during the wait for an open request", () => {
    const plan = { ...killedEarly, continuous: false } as const;
    const reported = /stops: close\n(?:(?!ends its final backup).)*is killed.*writes since \S+ may be gone/s;
    expect(runUntilLogged(reported, plan, 1).counts.lost).to.be.above(0);
  });

  it("lose only the last second in that case with continuous backup", () => {
    const plan = { ...killedEarly, continuous: true } as const;
    const results = [1, 2, 3, 4, 5, 6].map((seed) => simulateFleets(seed, { plan }));
    expect(results.flatMap(({ violation }) => violation ?? [])).to.eql([]);
    expect(results.some(({ counts }) => counts.boundedLosses > 0)).to.equal(true);
  });

  it("report the loss if the only backup with the writes of pruned change files is damaged", () => {
    const { violation, counts } = simulateFleets(945_393_828, { continuous: true });
    expect([violation, counts.removals > 0, counts.lost > 0]).to.eql([null, true, true]);
  });

  it("fold the change files again if the operator moves their damaged result away", () => {
    const plan = { continuous: true, faultRate: 0, stories: ["killAll", "damage"] } as const;
    const sameKeys = /(restored \d+ keys from the backup (\S+))\. .*moves \2 away.*saved the result as \2.*\1/s;
    runUntilLogged(sameKeys, plan, 25);
  });

  it("serve again if a late upload has the name of a damaged backup that was moved away", () => {
    const plan = { replicas: 1, faults: ["late"], faultRate: 1, graceMs: 30_000, stories: ["damage"] } as const;
    runUntilLogged(/the operator moves (\S+) away.*the store has \1/s, plan, 6);
  });

  it("serve again if the store hangs for the whole grace period, and the kill is late", () => {
    const lateKill = { lateKillMs: 290_000, hasGrace: true, graceMs: 30_000, endings: ["ignore"] } as const;
    const plan = { continuous: true, replicas: 3, faults: ["hung"], faultRate: 1, stories: ["redeploy"] } as const;
    runUntilLogged(/ends its final backup: failed/, { ...lateKill, ...plan }, 1);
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

  it("need no choice for an old disk that a running cluster includes, or for two apps that run alone", () => {
    const healthy = { continuous: true, faultRate: 0, isLocked: false, uploadMs: 100, dataMegabytes: 1 } as const;
    const plan = { ...healthy, replicas: 3, expect: 3, graceMs: 60_000, endings: ["close"] } as const;
    for (const [story, line] of [
      ["oldHost", "has given up the cluster"],
      ["twoLoneApps", "another cluster uses"],
    ] as const) {
      const lines: string[] = [];
      const log = (one: string): void => void lines.push(one);
      const { violation, counts } = simulateFleets(1, { plan: { ...plan, stories: [story] }, log });
      expect([violation, counts.choices]).to.eql([null, 0]);
      expect(lines.join("\n")).to.include(line);
    }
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
