import { expect } from "chai";
import { describe, it } from "mocha";
import { damages } from "../../../scripts/torture/damages.ts";
import { faultOf, isNoticed, renderReport } from "../../../scripts/torture/report.ts";
import type { Outcome } from "../../../scripts/torture/torture.ts";

function outcomeOf(name: string, changes: Partial<Outcome> = {}): Outcome {
  const damage = damages.find((one) => one.name === name);
  if (damage === undefined) throw new RangeError(`there is no damage ${name}`);
  const fine = {
    what: "",
    node: "n1",
    lines: [],
    votesMs: 2_000,
    lastLogLine: "",
    acknowledged: 10,
    lost: 0,
    example: null,
  };
  return { damage, ...fine, failure: null, ...changes };
}

describe("the report of damages", () => {
  it("counts a lost write as a fault, unless no node could know of it", () => {
    expect(faultOf(outcomeOf("a folder missing", { lost: 1 }))).to.match(/^1 of 10 acknowledged writes lost/);
    expect(faultOf(outcomeOf("an older copy, and no running node knows more", { lost: 1 }))).to.equal(null);
  });

  it("requires a node that cannot recover by itself to say what to do", () => {
    const logged = (words: string): string | null => faultOf(outcomeOf("a file missing", { lastLogLine: words }));
    expect(logged("balsa: it is broken")).to.match(/without saying what to do/);
    expect(logged("balsa: start the node with --join URL of a member")).to.equal(null);
  });

  it("counts warnings as noticing the damage, but not slow requests", () => {
    const isNotice = (line: string): boolean => isNoticed(outcomeOf("a file missing", { lines: [line] }));
    expect(isNotice('{"level":"warn","message":"the state is rebuilt"}')).to.equal(true);
    expect(isNotice('{"level":"warn","message":"PUT was answered","totalMs":1200}')).to.equal(false);
    expect(isNotice('{"level":"info","message":"n1 follows n2"}')).to.equal(false);
  });

  it("has a row for each damage, with the median and the longest time", () => {
    const times = [1_000, 3_000, 9_000].map((votesMs) => outcomeOf("a folder missing", { votesMs }));
    const [, row] = renderReport(times).split("\n");
    expect(row?.trim().split(/ {2,}/)).to.deep.equal([
      "a folder missing",
      "3",
      "0",
      "3",
      "3.00 s",
      "9.00 s",
      "30",
      "0",
    ]);
  });
});
