import { expect } from "chai";
import { describe, it } from "mocha";
import { deferredBytesOf, logAllowanceOf, type StoredSizes } from "../../../src/storage/disk/log-allowance.ts";

const mebibyte = 1024 * 1024;

function stored(state: number, history: number, log = 0): StoredSizes {
  return { stateBytes: state * mebibyte, historyBytes: history * mebibyte, logBytes: log * mebibyte, logRecords: 1 };
}

describe("the log's allowance", () => {
  it("is the history's size or half of the total, and at most 512 MiB", () => {
    const allowed = [stored(10, 256), stored(100, 20), stored(5_000, 256), stored(1, 8_192)].map(
      (each) => logAllowanceOf(each, Number.POSITIVE_INFINITY) / mebibyte,
    );
    expect(allowed).to.deep.equal([256, 60, 512, 512]);
  });

  it("is zero for a log with very many records", () => {
    const allowed = [200_000, 200_001].map((logRecords) => logAllowanceOf({ ...stored(1, 256), logRecords }, 1e12));
    expect(allowed).to.deep.equal([256 * mebibyte, 0]);
  });

  it("reserves space only beyond 64 MiB of log, and no more than the whole state", () => {
    const deferred = [stored(64, 64, 64), stored(100, 100, 100), stored(200, 200, 500)].map(deferredBytesOf);
    expect(deferred.map((bytes) => bytes / mebibyte)).to.deep.equal([0, 108, 400]);
  });
});
