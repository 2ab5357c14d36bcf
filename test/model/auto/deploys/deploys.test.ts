import { expect } from "chai";
import { before, describe, it } from "mocha";
import { endings, shapes } from "./plan.ts";
import { deployBugs, findDeployBug } from "./planted.ts";
import { type DeployResult, simulateDeploy } from "./simulation.ts";

const seeds = 80;

describe("simulated deploys", function () {
  this.timeout(300_000);

  describe("of every shape", () => {
    let results: DeployResult[] = [];

    before(() => {
      results = Array.from({ length: seeds }, (_, index) => simulateDeploy(index + 1));
    });

    it("keep every write without an operator within the promise, and name a loss outside it", () => {
      for (const [index, { violation, writes }] of results.entries()) {
        expect(violation, `npm run sim:auto -- --deploys --seed ${index + 1} --trace`).to.equal(null);
        expect(writes).to.be.above(0);
      }
    });

    it("are often within the promise, with each shape and each way to end a process", () => {
      const plans = results.filter(({ isWithinPromise }) => isWithinPromise).map(({ plan }) => plan);
      expect(plans.length).to.be.above(seeds / 3);
      expect(plans.map(({ shape }) => shape)).to.include.members([...shapes]);
      expect(plans.map(({ ending }) => ending)).to.include.members([...endings]);
      const diskless = plans.filter(({ keepsDisks }) => !keepsDisks);
      expect(diskless.map(({ hasProbe }) => hasProbe)).to.include.members([true, false]);
      expect(diskless.map(({ dnsCacheMs }) => dnsCacheMs)).to.include.members([0, 30_000]);
      expect(diskless.some(({ replicas }) => replicas > 10)).to.equal(true);
    });

    it("lose the quorum or the data in some runs outside the promise", () => {
      expect(results.map(({ outcome }) => outcome)).to.include.members(["stuck", "emptied"]);
    });
  });

  for (const replicas of [3, 10]) {
    it(`copy the data at most once for each slot when twenty instances start beside ${replicas}`, () => {
      const growth = { shape: "scale", replicas, target: replicas + 20, expect: 3, standbys: 5 } as const;
      const plan = { ...growth, hasFixedList: false, keepsDisks: false, bootMs: 300, dataMegabytes: 250 };
      for (let seed = 1; seed <= 3; seed++) {
        const { outcome, copies, displacements } = simulateDeploy(seed, { plan });
        expect(outcome).to.equal("kept");
        expect(copies, `seed ${seed}`).to.be.within(5, replicas === 3 ? 7 : 5);
        expect(displacements, `seed ${seed}`).to.be.at.most(replicas === 3 ? 0 : 5);
      }
    });
  }

  it("stop no voter for a plain client whose cached list lacks the standbys that still copy", () => {
    const { plan, isWithinPromise, outcome, violation } = simulateDeploy(945_393_974);
    expect(plan).to.include({
      shape: "rolling",
      hasProbe: true,
      replicas: 17,
      dnsCacheMs: 5_000,
      dataMegabytes: 1_250,
    });
    expect({ isWithinPromise, outcome, violation }).to.deep.equal({
      isWithinPromise: true,
      outcome: "kept",
      violation: null,
    });
  });

  it("repeat the same events for the same seed", () => {
    const [first, second]: [string[], string[]] = [[], []];
    simulateDeploy(3, { log: (line) => first.push(line) });
    simulateDeploy(3, { log: (line) => second.push(line) });
    expect(first.length).to.be.above(0);
    expect(second).to.deep.equal(first);
  });

  for (const bug of deployBugs) {
    it(`show the planted bug: ${bug.name}`, async () => {
      expect(await findDeployBug(bug, bug.seed, 300)).to.not.equal(null);
    });
  }
});
