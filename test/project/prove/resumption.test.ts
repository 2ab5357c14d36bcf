import { expect } from "chai";
import { describe, it } from "mocha";
import type { Recorded } from "../../../scripts/history/json-lines.ts";
import { resumptionsOf } from "../../../scripts/prove/faults/faults.ts";

const cut = { name: "cut", leavesMajority: true, beganAt: 1_000, endedAt: 2_000 };
const killed = { name: "killed", leavesMajority: false, beganAt: 2_400, endedAt: 6_700 };

function put(from: number, to: number, outcome: Recorded["outcome"] = "ok"): Recorded {
  return { process: "c", node: "n1", key: "k", do: "put", value: "v", from, to, outcome };
}

describe("the time until writes are acknowledged again", () => {
  it("counts from the start of a fault that leaves a majority, and from the end of any other", () => {
    const recorded = [put(900, 1_010), put(1_100, 1_200, "unknown"), put(1_500, 2_100), put(6_710, 6_800)];
    expect(resumptionsOf(recorded, [cut, killed])).to.deep.equal([
      { fault: cut, ms: 1_100, isCutShort: false },
      { fault: killed, ms: 100, isCutShort: false },
    ]);
  });

  it("excludes the downtime caused by the next fault", () => {
    expect(resumptionsOf([put(6_710, 6_800)], [cut, killed])).to.deep.equal([
      { fault: cut, ms: 1_400, isCutShort: true },
      { fault: killed, ms: 100, isCutShort: false },
    ]);
  });
});
