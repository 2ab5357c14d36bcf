import { expect } from "chai";
import { describe, it } from "mocha";
import { nearest } from "../../../../src/base/errors/nearest.ts";

describe("the suggested name", () => {
  const names = ["data", "log", "allowedHosts", "tickMs"];

  it("is the one with the fewest edits, ignoring case and dashes", () => {
    expect(nearest("dta", names)).to.equal("data");
    expect(nearest("allowed-host", names)).to.equal("allowedHosts");
    expect(nearest("tickms", names)).to.equal("tickMs");
    expect(nearest("lgo", names), "two letters that changed places").to.equal("log");
  });

  it("is none when nothing is near", () => {
    expect(nearest("colour", names)).to.equal(undefined);
    expect(nearest("", names)).to.equal(undefined);
  });
});
