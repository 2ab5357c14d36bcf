import { runInNewContext } from "node:vm";
import { expect } from "chai";
import { describe, it } from "mocha";
import { isBytes } from "../../../../src/kv/rows/bytes.ts";

describe("a byte string", () => {
  it("is a Uint8Array from any realm, or a Buffer", () => {
    for (const value of [new Uint8Array(1), Buffer.from("a"), runInNewContext("new Uint8Array(1)")]) {
      expect(isBytes(value)).to.equal(true);
    }
  });

  it("is nothing else", () => {
    for (const value of [new Uint16Array(1), new ArrayBuffer(1), new DataView(new ArrayBuffer(1)), [1], "a", null]) {
      expect(isBytes(value)).to.equal(false);
    }
  });
});
