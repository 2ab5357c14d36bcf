import { expect } from "chai";
import { describe, it } from "mocha";
import { note, same } from "../../../scripts/prove/experiment.ts";
import { choose, experiments, verdictOf } from "../../../scripts/prove/main.ts";

describe("the verdict of an experiment", () => {
  const [passed, failed, skipped] = [same("a", "1", "1"), same("b", "1", "2"), note("c", "skipped: it needs root")];

  it("says that a claim holds only if nothing failed or was skipped", () => {
    expect(verdictOf([passed])).to.equal("HOLDS");
    expect(verdictOf([skipped])).to.equal("SKIPPED");
    expect(verdictOf([passed, skipped])).to.equal("SKIPPED IN PART");
    expect(verdictOf([failed, skipped])).to.equal("DOES NOT HOLD");
    expect(verdictOf([])).to.equal("DOES NOT HOLD");
  });
});

describe("the choice of experiments", () => {
  it("divides them between a name and --except with that name", () => {
    expect([...choose(["soak"], true), ...choose(["soak"], false)]).to.have.members([...experiments]);
  });
});
