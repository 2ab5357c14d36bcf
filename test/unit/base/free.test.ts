import { expect } from "chai";
import { describe, it } from "mocha";
import { free, freedBytesMin } from "../../../src/base/free.ts";

const canFree = "transfer" in ArrayBuffer.prototype;

describe("free", () => {
  it("empties a large buffer and its views, if Node.js can", () => {
    const bytes = new Uint8Array(freedBytesMin);
    const view = bytes.subarray(0, 1);
    free(bytes);
    free(bytes);
    expect([bytes.length, view.length]).to.deep.equal(canFree ? [0, 0] : [freedBytesMin, 1]);
  });

  it("leaves small and shared buffers, and parts of a buffer", () => {
    const kept = [
      new Uint8Array(freedBytesMin - 1),
      new Uint8Array(new SharedArrayBuffer(freedBytesMin)),
      new Uint8Array(freedBytesMin + 1).subarray(1),
    ];
    for (const bytes of kept) free(bytes);
    expect(kept.map(({ length }) => length)).to.deep.equal([freedBytesMin - 1, freedBytesMin, freedBytesMin]);
  });
});
