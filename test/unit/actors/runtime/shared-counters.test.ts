import { expect } from "chai";
import { describe, it } from "mocha";
import {
  bucketOf,
  counterCells,
  createCounterMemory,
  histogramBounds,
  histogramNames,
  SharedCounters,
} from "../../../../src/actors/runtime/shared-counters.ts";

describe("shared counters", () => {
  it("make a writer's values visible to every reader of the memory", () => {
    const writer = new SharedCounters(createCounterMemory());
    const reader = new SharedCounters(writer.memory);
    writer.set("commitIndex", 2 ** 53 - 1);
    writer.add("logSyncs", 2);
    writer.add("logSyncs", 3);
    expect(reader.get("commitIndex")).to.equal(2 ** 53 - 1);
    expect(reader.get("logSyncs")).to.equal(5);
  });

  it("keep cells and histograms separate", () => {
    const counters = new SharedCounters(createCounterMemory());
    for (const [position, cell] of counterCells.entries()) counters.set(cell, position + 1);
    for (const [position, histogram] of histogramNames.entries()) {
      for (let times = 0; times <= position; times++) counters.record(histogram, 100);
    }
    for (const [position, cell] of counterCells.entries()) expect(counters.get(cell)).to.equal(position + 1);
    for (const [position, histogram] of histogramNames.entries()) {
      const { counts, sum } = counters.histogram(histogram);
      expect(counts[bucketOf(100)]).to.equal(position + 1);
      expect(sum).to.equal((position + 1) * 100);
    }
  });

  it("reject an unknown name", () => {
    const counters = new SharedCounters(createCounterMemory());
    expect(() => counters.get("nonsense" as "term")).to.throw(RangeError, "nonsense");
  });
});

describe("histogram buckets", () => {
  it("have two ticks as an exact bound", () => {
    expect(histogramBounds).to.include(200_000);
  });

  it("ascend without repetition", () => {
    for (let at = 1; at < histogramBounds.length; at++) {
      expect(histogramBounds[at]).to.be.greaterThan(histogramBounds[at - 1] ?? Number.POSITIVE_INFINITY);
    }
  });

  it("include their upper bound, and the last holds all larger values", () => {
    const at = histogramBounds.indexOf(200_000);
    expect(bucketOf(200_000)).to.equal(at);
    expect(bucketOf(200_001)).to.equal(at + 1);
    expect(bucketOf(0)).to.equal(0);
    expect(bucketOf(1e12)).to.equal(histogramBounds.length);
  });
});
