import { expect } from "chai";
import { describe, it } from "mocha";
import { renderAged } from "../../../scripts/bench/aged/part.ts";

describe("the benchmark of an aged store", () => {
  it("fails only if the medians of a case exceed its limit", () => {
    const ms = { fresh: [1, 2, 3], aged: [90, 8, 7] };
    const within = renderAged([
      { title: "limited", ratioMax: 4, ms },
      { title: "reported", ratioMax: null, ms },
    ]);
    expect(within.holds).to.equal(true);
    expect(within.text).to.include("| limited | 2.0 | 8.0 | 90.0 | 4.0 |");
    const beyond = renderAged([{ title: "slow", ratioMax: 3, ms }]);
    expect(beyond.holds).to.equal(false);
    expect(beyond.text).to.include("slow: **more than 3 times**");
  });
});
