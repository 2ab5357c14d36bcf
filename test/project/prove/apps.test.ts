import { expect } from "chai";
import { describe, it } from "mocha";
import { checksOf, type Outcome, type Report } from "../../../scripts/prove/apps/reports.ts";

const tick: Report = { kind: "tick", schedule: "a", tickMs: 1_000, wallMs: 1_000 };
const incrementing: Report = { kind: "incrementing", key: "n" };
const lateWrite: Report = { kind: "write", fence: 1, at: 30, revision: null };
const lateDone: Report = { kind: "done", id: "i", fence: 1, at: 30, committed: false };

/** A correct run, in which a turn and a job pass to a second holder, and one increment gets no response. */
const correct: readonly Report[] = [
  tick,
  { ...tick, schedule: "b" },
  { kind: "turn", fence: 1, at: 0 },
  { kind: "write", fence: 1, at: 10, revision: 5 },
  { kind: "turn", fence: 2, at: 20 },
  { kind: "write", fence: 2, at: 25, revision: 7 },
  lateWrite,
  incrementing,
  { kind: "incremented", key: "n", value: 1 },
  incrementing,
  { kind: "job", id: "i", fence: 1, at: 0 },
  { kind: "job", id: "i", fence: 2, at: 20 },
  { kind: "done", id: "i", fence: 2, at: 25, committed: true },
  lateDone,
];

function failed(reports: readonly Report[], { total = 1, commits = 1 } = {}): readonly string[] {
  const outcome: Outcome = { counters: new Map([["n", total]]), commits: new Map([["i", commits]]) };
  return checksOf(reports, outcome).flatMap(({ what, holds }) => (holds ? [] : [what]));
}

describe("the checks of the experiment apps", () => {
  it("hold for a correct run, whether or not an increment without a response was applied", () => {
    expect(failed(correct)).to.deep.equal([]);
    expect(failed(correct, { total: 2 })).to.deep.equal([]);
  });

  for (const [what, wrong] of [
    ["ticks that ran twice", tick],
    ["ticks that ran early", { ...tick, tickMs: 2_000 }],
    ["guarded writes of a former holder that were applied", { ...lateWrite, revision: 6 }],
    ["guarded writes applied after one with a higher fence", { ...lateWrite, at: 15, revision: 8 }],
    ["n: increments lost", { kind: "incremented", key: "n", value: 1 }],
    ["done of a former holder that succeeded", { ...lateDone, committed: true }],
  ] as const) {
    it(`find ${what}`, () => {
      expect(failed([...correct, wrong])).to.deep.equal([what]);
    });
  }

  it("find a wrong final state", () => {
    expect(failed(correct, { total: 0 })).to.deep.equal(["n: increments lost"]);
    expect(failed(correct, { total: 3 })).to.deep.equal(["n: increments doubled"]);
    expect(failed(correct, { commits: 0 })).to.deep.equal(["queue items lost"]);
    expect(failed(correct, { commits: 2 })).to.deep.equal(["queue items whose done committed twice"]);
  });

  it("fail if no former holder tried to write", () => {
    expect(failed(correct.filter((report) => report !== lateWrite && report !== lateDone))).to.deep.equal([
      "guarded writes of a former holder that were applied",
      "done of a former holder that succeeded",
    ]);
  });
});
