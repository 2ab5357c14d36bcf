import { expect } from "chai";
import { describe, it } from "mocha";
import { endings } from "../deploys/plan.ts";
import { type FleetsBug, findFleetsBug } from "./planted.ts";
import { simulateFleets } from "./simulation.ts";

const healthy = { faultRate: 0, isLocked: false, uploadMs: 100, dataMegabytes: 1, ignoresDeletions: false } as const;
const plan = { ...healthy, hasGrace: true, graceMs: 40_000, stories: ["sharedDirectory"] } as const;

const bug: FleetsBug = {
  name: "a follower never tries for the lock again",
  file: "src/auto/runner-step",
  text: "context.hasNewerOffer()",
  replacement: "state.readyAtMs !== null",
  only: "serves in the end",
  plan: { ...plan, replicas: 1, endings: ["close"] },
  seed: 1,
};

describe("two simulated processes on one directory", function () {
  this.timeout(300_000);

  it("pass the node on, and the last of them saves the final backup", () => {
    const lines: string[] = [];
    for (let seed = 1; seed <= 2 * endings.length; seed++) {
      const given = { ...plan, replicas: seed % 3 === 0 ? 3 : 1, endings: endings.slice(seed % endings.length) };
      const { violation } = simulateFleets(seed, { plan: given, log: (line) => lines.push(line) });
      expect(violation, `seed ${seed}`).to.equal(null);
    }
    for (const event of ["another process takes over its directory", "its node stops now", "its final backup: saved"])
      expect(lines.join("\n").includes(event), event).to.equal(true);
  });

  it(`show the planted bug: ${bug.name}`, async () => {
    const found = await findFleetsBug(bug, bug.seed, 20);
    expect(found?.violation).to.include("has not taken over");
  });
});
