import { expect } from "chai";
import { describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../src/actors/runtime/shared-counters.ts";
import { logSlowStart } from "../../../src/cluster/host/start-log.ts";
import { fakeClocks } from "../../support/fake-clock.ts";

describe("the log of a slow start", () => {
  const fakeClock = fakeClocks();

  function start() {
    const clock = fakeClock();
    const counters = new SharedCounters(createCounterMemory());
    const node = { isLogOpen: false };
    const lines: string[] = [];
    const end = logSlowStart({ counters, isLogOpen: () => node.isLogOpen }, { info: (line) => void lines.push(line) });
    return { clock, counters, node, lines, end };
  }

  it("names each activity from 5 s on, and repeats it every 30 s, until the node has caught up", () => {
    const { clock, counters, node, lines } = start();
    clock.tick(4_999);
    expect(lines).to.deep.equal([]);
    clock.tick(1);
    node.isLogOpen = true;
    clock.tick(35_000);
    for (const cell of [
      "raftStarted",
      "leaderKnown",
      "commitIndex",
      "receivingSnapshot",
      "installingSnapshot",
    ] as const) {
      counters.set(cell, 1);
      clock.tick(5_000);
    }
    counters.set("freshAtMs", 1);
    clock.tick(60_000);
    expect(lines).to.deep.equal([
      "still starting after 5 s: verifying the log",
      "still starting after 10 s: checking the state, or building it from a snapshot",
      "still starting after 40 s: checking the state, or building it from a snapshot",
      "still starting after 50 s: waiting for the leader's log or snapshot",
      "still starting after 55 s: applying the log",
      "still starting after 60 s: receiving the leader's snapshot",
      "still starting after 65 s: installing the leader's snapshot",
    ]);
    expect(clock.countTimers()).to.equal(0);
  });

  it("is silent once the node has stopped", () => {
    const { clock, lines, end } = start();
    end();
    clock.tick(60_000);
    expect(lines).to.deep.equal([]);
  });
});
