import { expect } from "chai";
import { describe, it } from "mocha";
import { advanceLag, createLag, type LeaderGap } from "../../../../../src/actors/raft/report/member-lag.ts";

const gap = (position: number, target: number, bytes: number, isInLog = true): LeaderGap => ({
  position,
  target,
  bytes,
  isInLog,
});

/** Whether the member is lagging after each further gap, which are a whole window apart. */
function lagging(first: LeaderGap, ...gaps: readonly LeaderGap[]): readonly boolean[] {
  const lag = createLag(first);
  return gaps.map((next) => {
    advanceLag(lag, next, { passedMs: 5_000, windowMs: 5_000 });
    return lag.isLagging;
  });
}

describe("a member's lag", () => {
  it("is no fault while it is less than a window of time, however many entries are in flight", () => {
    expect(lagging(gap(0, 1e6, 1e8), gap(1e6, 3e6, 2e8), gap(3e6, 6e6, 3e8))).to.deep.equal([false, false]);
  });

  it("is no fault while the member gains", () => {
    expect(lagging(gap(0, 100, 1e8), gap(30, 110, 8e7), gap(60, 120, 6e7))).to.deep.equal([false, false]);
  });

  it("is a fault when a single entry stays missing", () => {
    expect(lagging(gap(9, 10, 50), gap(9, 10, 50))).to.deep.equal([true]);
  });

  it("is a fault when the bytes grow, although the entries shrink", () => {
    expect(lagging(gap(0, 1_000, 1e5), gap(900, 1_100, 1e8))).to.deep.equal([true]);
  });

  it("does not treat a compaction of the leader's log as progress", () => {
    expect(lagging(gap(0, 100, 1e8), gap(0, 120, 1e6, false))).to.deep.equal([true]);
  });

  it("stays a fault until the member has caught up", () => {
    const gaps = [gap(10, 120, 1_100), gap(100, 130, 300), gap(130, 135, 50)];
    expect(lagging(gap(0, 100, 1_000), ...gaps)).to.deep.equal([true, true, false]);
  });
});
