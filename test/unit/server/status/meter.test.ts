import { expect } from "chai";
import { describe, it } from "mocha";
import { countedMethods, Meter } from "../../../../src/server/status/meter.ts";

function labelsAfter(method: string): string[] {
  const meter = new Meter();
  meter.count(method, 204);
  return countedMethods.filter((label) => meter.responsesOf(label, 2) > 0);
}

describe("the response counters", () => {
  for (const method of ["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE"]) {
    it(`count ${method} under its own label`, () => {
      expect(labelsAfter(method)).to.deep.equal([method]);
    });
  }

  it("count an unlisted method as other", () => {
    expect(labelsAfter("OPTIONS")).to.deep.equal(["other"]);
  });
});
