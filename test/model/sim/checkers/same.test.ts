import { expect } from "chai";
import { describe, it } from "mocha";
import { isSame } from "./same.ts";

describe("comparing a node's value with the model's", () => {
  const actual = { kind: "txn", results: [{ kind: "get", item: { key: Buffer.from("a\xff", "latin1"), version: 1 } }] };

  it("matches bytes with strings, in any property order", () => {
    expect(isSame(actual, { results: [{ item: { version: 1, key: "a\xff" }, kind: "get" }], kind: "txn" })).to.equal(
      true,
    );
    expect(isSame(null, null)).to.equal(true);
  });

  it("fails if any value, property or length differs", () => {
    const others = [
      { kind: "txn", results: [{ kind: "get", item: { key: "b", version: 1 } }] },
      { kind: "txn", results: [{ kind: "get", item: { key: "a\xff" } }] },
      { kind: "txn", results: [{ kind: "get", item: null }] },
      { kind: "txn", results: [] },
      { kind: "txn", results: { 0: actual.results[0] } },
      { kind: "txn" },
      null,
    ];
    for (const other of others) expect(isSame(actual, other)).to.equal(false);
    expect(isSame({}, null)).to.equal(false);
    expect(isSame(null, {})).to.equal(false);
  });
});
