import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { Watchdog, type WatchedActor } from "../../../../src/actors/runtime/watchdog.ts";
import { type FakeClock, fakeClocks } from "../../../support/fake-clock.ts";

const actors: readonly WatchedActor[] = ["raft", "log", "store"];

describe("the watchdog", () => {
  const fakeClock = fakeClocks();
  let clock: FakeClock;
  let counters: SharedCounters;
  let watchdog: Watchdog;
  let changes: (readonly WatchedActor[])[];

  beforeEach(() => {
    clock = fakeClock();
    counters = new SharedCounters(createCounterMemory());
    counters.set("raftStarted", 1);
    changes = [];
    watchdog = new Watchdog(counters, { blockedSeconds: 3, waitingSeconds: 10 }, (hung) => changes.push(hung));
    pass(1);
  });

  /** Every event loop runs, except those of `blocked`. */
  function pass(seconds: number, blocked: readonly WatchedActor[] = []): void {
    for (let second = 0; second < seconds; second++) {
      for (const actor of actors) if (!blocked.includes(actor)) counters.record(`loopDelay:${actor}`, 0);
      clock.tick(1_000);
    }
  }

  it("accepts idle actors", () => {
    pass(100);
    expect(changes).to.deep.equal([]);
  });

  for (const actor of actors) {
    it(`reports a blocked ${actor} thread once, and its recovery`, () => {
      pass(2, [actor]);
      expect(watchdog.hung).to.deep.equal([]);
      pass(5, [actor]);
      expect(watchdog.hung).to.deep.equal([actor]);
      pass(1);
      expect(changes).to.deep.equal([[actor], []]);
    });
  }

  it("reports a log and a store whose pending work does not advance", () => {
    counters.add("logTasksStarted", 1);
    counters.set("emittedIndex", 1);
    pass(10);
    expect(watchdog.hung).to.deep.equal([]);
    pass(1);
    expect(watchdog.hung).to.deep.equal(["log", "store"]);
  });

  it("accepts a log that is never idle, and a store that works on one large command", () => {
    counters.add("logTasksStarted", 1);
    counters.set("emittedIndex", 1);
    for (let step = 0; step < 20; step++) {
      pass(5);
      for (const cell of ["logTasksStarted", "logTasksDone", "applySteps"] as const) counters.add(cell, 1);
    }
    expect(changes).to.deep.equal([]);
  });

  it("accepts a snapshot install of any length, unless the thread is blocked", () => {
    counters.set("emittedIndex", 1);
    counters.set("installingSnapshot", 1);
    pass(100);
    expect(changes).to.deep.equal([]);
    pass(3, ["store"]);
    expect(watchdog.hung).to.deep.equal(["store"]);
  });

  it("accepts a start of any length", () => {
    counters.set("raftStarted", 0);
    pass(100, actors);
    expect(changes).to.deep.equal([]);
  });
});
