import { utimesSync } from "node:fs";
import { expect } from "chai";
import { describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { LastingWrites } from "../../../../src/actors/store/lasting-writes.ts";
import { reportCompactionProgress, reportWriteProgress } from "../../../../src/actors/store/write-progress.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

describe("progress reports during the write of a large batch", () => {
  const fakeClock = fakeClocks();

  it("are limited by its size, so that a hung disk is noticed", () => {
    const clock = fakeClock();
    const counters = new SharedCounters(createCounterMemory());
    reportWriteProgress(counters, 50_000);
    for (const signs of [1, 2, 3, 3]) {
      clock.tick(1_000);
      expect(counters.get("applySteps")).to.equal(signs);
    }
    expect(clock.countTimers()).to.equal(0);
  });

  it("also come while a compaction changes the directory, and only then", () => {
    const clock = fakeClock();
    const counters = new SharedCounters(createCounterMemory());
    const directory = temporaryDirectory();
    const stop = reportCompactionProgress(counters, directory);
    clock.tick(5_000);
    expect(counters.get("applySteps")).to.equal(0);
    for (const changes of [1, 2]) {
      utimesSync(directory, changes, changes);
      clock.tick(5_000);
      expect(counters.get("applySteps")).to.equal(changes);
    }
    clock.tick(5_000);
    expect(counters.get("applySteps")).to.equal(2);
    stop();
    expect(clock.countTimers()).to.equal(0);
  });

  it("end with the write, and a small one has none", () => {
    const clock = fakeClock();
    const counters = new SharedCounters(createCounterMemory());
    const stop = reportWriteProgress(counters, 1e9);
    clock.tick(1_000);
    stop();
    reportWriteProgress(counters, 100);
    clock.tick(60_000);
    expect(counters.get("applySteps")).to.equal(1);
    expect(clock.countTimers()).to.equal(0);
  });
});

describe("the watches of a write", () => {
  const fakeClock = fakeClocks();

  it("start only if it lasts, and end with it", () => {
    const clock = fakeClock();
    const events: string[] = [];
    const writes = new LastingWrites(() => {
      events.push("start");
      return [() => events.push("stop")];
    });
    const write = (ms: number): string[] => {
      writes.onStarted();
      expect(clock.countTimers()).to.equal(1);
      clock.tick(ms);
      writes.onEnded();
      return events.splice(0);
    };
    expect([1, 1, 100, 5_000, 1].map(write)).to.deep.equal([[], [], ["start", "stop"], ["start", "stop"], []]);
    clock.tick(100);
    expect([events, clock.countTimers()]).to.deep.equal([[], 0]);
  });
});
