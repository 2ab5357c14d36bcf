/**
 * @module
 * The order in which calls get their turns on contended keys.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type KeyQueuePosition, KeyQueues } from "../../../../src/client/call/key-queues.ts";

function statesOf(...positions: (KeyQueuePosition | undefined)[]): unknown[] {
  return positions.map((position) => position?.state);
}

/** Queues a call that writes the upper-case keys, and only reads the lower-case ones. All of them have changed. */
function contend(queues: KeyQueues, keys: string, held?: KeyQueuePosition): KeyQueuePosition {
  const accesses = new Map(keys.split("").map((key) => [key.toLowerCase(), key < "a" ? "write" : "read"] as const));
  return queues.contend(accesses, accesses.keys(), held);
}

describe("the queues of contended keys", () => {
  it("start a call when it is first on all its keys, and are dropped when empty", () => {
    const queues = new KeyQueues();
    const [a, b, both] = ["A", "B", "BA"].map((keys) => contend(queues, keys));
    queues.leave(b);
    expect(statesOf(a, both)).to.deep.equal(["first", "waiting"]);
    queues.leave(a);
    expect(statesOf(both)).to.deep.equal(["first"]);
    queues.leave(both);
    expect(queues.size).to.equal(0);
  });

  it("let a call overtake one that waits on another key, until all earlier rivals of that one have left", () => {
    const queues = new KeyQueues();
    const [a, both, b, laterA] = ["A", "AB", "B", "A"].map((keys) => contend(queues, keys));
    expect(statesOf(both, b)).to.deep.equal(["waiting", "first"]);
    queues.leave(a);
    expect(statesOf(both, laterA)).to.deep.equal(["waiting", "waiting"]);
    queues.leave(b);
    expect(statesOf(both, laterA)).to.deep.equal(["first", "waiting"]);
  });

  it("free a key that was kept for a call which gives up", () => {
    const queues = new KeyQueues();
    const [a, both, , laterA] = ["A", "AB", "B", "A"].map((keys) => contend(queues, keys));
    queues.leave(a);
    queues.leave(both);
    expect(statesOf(laterA)).to.deep.equal(["first"]);
  });

  it("start a call on a free key once the many blocked calls before it have given up", () => {
    const queues = new KeyQueues();
    const [, b] = ["A", "B"].map((keys) => contend(queues, keys));
    const blocked = Array.from({ length: 100 }, () => contend(queues, "AB"));
    const last = contend(queues, "B");
    queues.leave(b);
    for (const position of blocked) queues.leave(position);
    expect(statesOf(last)).to.deep.equal(["first"]);
  });

  it("let readers share a turn, and starve no writer", () => {
    const queues = new KeyQueues();
    const [early, writer, overtaking] = ["a", "A", "a"].map((keys) => contend(queues, keys));
    expect(statesOf(early, writer, overtaking)).to.deep.equal(["first", "waiting", "first"]);
    queues.leave(early);
    const late = ["a", "a"].map((keys) => contend(queues, keys));
    queues.leave(overtaking);
    expect(statesOf(writer, ...late)).to.deep.equal(["first", "waiting", "waiting"]);
    queues.leave(writer);
    expect(statesOf(...late)).to.deep.equal(["first", "first"]);
  });

  it("give each call of a crowd on overlapping keys its turn", () => {
    const queues = new KeyQueues();
    const kinds = ["Ab", "aB", "ab", "C", "bC", "a", "ABC"];
    let crowd = Array.from({ length: 300 }, (_, at) => contend(queues, kinds[at % kinds.length] ?? ""));
    while (crowd.length > 0) {
      const holder = crowd.findLast(({ state }) => state === "first");
      expect(holder, `the holder among ${crowd.length} calls`).not.to.equal(undefined);
      queues.leave(holder);
      crowd = crowd.filter((position) => position !== holder);
    }
    expect(queues.size).to.equal(0);
  });

  it("keep a call's position for the same keys, and let no two calls wait for each other's keys", () => {
    const queues = new KeyQueues();
    const [a, b] = ["A", "B"].map((keys) => contend(queues, keys));
    expect(contend(queues, "A", a)).to.equal(a);
    const both = [a, b].map((held) => contend(queues, "AB", held));
    expect(statesOf(a, b, ...both)).to.deep.equal(["left", "left", "first", "waiting"]);
  });

  it("dismiss only the calls that have joined, and take no more until the next conflict", () => {
    const queues = new KeyQueues();
    expect(queues.join("a")).to.equal(undefined);
    const first = contend(queues, "A");
    const joined = queues.join("a");
    const conflicted = contend(queues, "A", queues.join("a"));
    queues.dismissJoined("a");
    expect(statesOf(first, joined, conflicted, queues.join("a"))).to.deep.equal([
      "first",
      "left",
      "waiting",
      undefined,
    ]);
    contend(queues, "A", first);
    expect(statesOf(queues.join("a"))).to.deep.equal(["waiting"]);
  });
});
