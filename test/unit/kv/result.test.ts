import { expect } from "chai";
import { describe, it } from "mocha";
import { resultFromWire, resultToWire } from "../../../src/kv/result.ts";

describe("results on the wire", () => {
  it("survive a round trip", () => {
    const results = [
      { kind: "put", modRevision: 4 },
      { kind: "deleted", deleted: 0 },
      { kind: "putAll" },
      { kind: "incremented", value: 0 },
      { kind: "incremented", value: Number.MIN_SAFE_INTEGER },
      { kind: "notAnInteger", what: "value" },
      { kind: "notAnInteger", what: "sum" },
      { kind: "conditionFailed", modRevision: 0 },
    ] as const;
    for (const result of results) expect(resultFromWire(resultToWire(result))).to.deep.equal(result);
  });

  it("are rejected if they are malformed", () => {
    expect(() => resultFromWire([99, 1])).to.throw(RangeError);
    expect(() => resultFromWire([1])).to.throw(RangeError);
  });
});
