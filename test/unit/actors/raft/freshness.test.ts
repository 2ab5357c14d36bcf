import { expect } from "chai";
import { describe, it } from "mocha";
import {
  createFreshness,
  onAppliedTo,
  onReadGranted,
  onReadRejected,
  onReadRequested,
} from "../../../../src/actors/raft/freshness.ts";

describe("a node's freshness", () => {
  it("is the time of the request, once its read index is applied", () => {
    const freshness = createFreshness();
    onReadRequested(freshness, 1, 100);
    onReadGranted(freshness, { readId: 1, readIndex: 7 });
    onAppliedTo(freshness, 6);
    expect(freshness.freshAtMs).to.equal(0);
    onAppliedTo(freshness, 7);
    expect(freshness.freshAtMs).to.equal(100);
  });

  it("uses the newest of several applied requests", () => {
    const freshness = createFreshness();
    for (const [readId, requestedAtMs, readIndex] of [
      [1, 100, 5],
      [2, 110, 5],
      [3, 120, 9],
    ] as const) {
      onReadRequested(freshness, readId, requestedAtMs);
      onReadGranted(freshness, { readId, readIndex });
    }
    onAppliedTo(freshness, 8);
    expect(freshness.freshAtMs).to.equal(110);
    onAppliedTo(freshness, 9);
    expect(freshness.freshAtMs).to.equal(120);
  });

  it("never decreases when an older request is granted later", () => {
    const freshness = createFreshness();
    onReadRequested(freshness, 1, 100);
    onReadRequested(freshness, 2, 200);
    onReadGranted(freshness, { readId: 2, readIndex: 3 });
    onReadGranted(freshness, { readId: 1, readIndex: 3 });
    onAppliedTo(freshness, 3);
    expect(freshness.freshAtMs).to.equal(200);
  });

  it("is not changed by an abandoned request", () => {
    const freshness = createFreshness();
    onReadRequested(freshness, 1, 100);
    onReadRejected(freshness, 1);
    onReadGranted(freshness, { readId: 1, readIndex: 1 });
    onAppliedTo(freshness, 10);
    expect(freshness.freshAtMs).to.equal(0);
  });
});
