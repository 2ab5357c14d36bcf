import { expect } from "chai";
import { describe, it } from "mocha";
import { inspectNames } from "../../../../src/base/json/repeated-name.ts";

describe("names in JSON", () => {
  it("are reported where an object repeats them", () => {
    expect(inspectNames('{"a": {"b": 1}, "b": ["a", "a"]}')).to.deep.equal({ kind: "fine" });
    expect(inspectNames('{"a": 1, "\\u0061" : 2, "b": 1, "b": 2}')).to.deep.equal({
      kind: "repeated",
      name: "a",
      at: 9,
    });
    expect(inspectNames('[{"\\"": {"x": 1, "x": 1}}]')).to.deep.equal({ kind: "repeated", name: "x", at: 17 });
  });

  it("are not searched for beyond the limits, whatever the text is", () => {
    const bounds = { marksMax: 10, depthMax: 3 };
    expect(inspectNames("[[[]]]", bounds).kind).to.equal("fine");
    expect(inspectNames("[[[[", bounds).kind).to.equal("tooDeep");
    expect(inspectNames(",".repeat(11), bounds).kind).to.equal("tooMany");
    expect(inspectNames('{"\\x": 1, "\\x": 2}', bounds).kind).to.equal("repeated");
  });
});
