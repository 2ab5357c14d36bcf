import { expect } from "chai";
import { describe, it } from "mocha";
import { describeAge } from "../../../../src/client/inspect/age.ts";

describe("describeAge", () => {
  it("is empty for an unknown age, and below a minute", () => {
    expect([undefined, 0, 59_999].map(describeAge)).to.deep.equal(["", "", ""]);
  });

  it("rounds down", () => {
    const texts = [1, 12.9, 119.9, 120, 2_879, 2_880].map((minutes) => describeAge(minutes * 60_000));
    const ages = ["1 minute", "12 minutes", "119 minutes", "2 hours", "47 hours", "2 days"];
    expect(texts).to.deep.equal(ages.map((age) => `at least ${age} ago`));
  });
});
