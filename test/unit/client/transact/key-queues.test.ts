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

describe("the queues of contended keys", () => {
  it("start a call when it is first on all its keys, and are dropped when empty", () => {
    const queues = new KeyQueues();
    const [a, b, both, laterB] = [["a"], ["b"], ["b", "a"], ["b"]].map((paths) =>
      queues.contend(new Set(paths), undefined),
    );
    queues.leave(b);
    expect(statesOf(a, both, laterB)).to.deep.equal(["first", "waiting", "waiting"]);
    queues.leave(a);
    expect(statesOf(both, laterB)).to.deep.equal(["first", "waiting"]);
    queues.leave(both);
    expect(statesOf(laterB)).to.deep.equal(["first"]);
    queues.leave(laterB);
    expect(queues.size).to.equal(0);
  });

  it("keep a call's position for the same keys, and let no two calls wait for each other's keys", () => {
    const queues = new KeyQueues();
    const [a, b] = ["a", "b"].map((path) => queues.contend(new Set([path]), undefined));
    expect(queues.contend(new Set(["a"]), a)).to.equal(a);
    const both = [a, b].map((held) => queues.contend(new Set(["a", "b"]), held));
    expect(statesOf(a, b, ...both)).to.deep.equal(["left", "left", "first", "waiting"]);
  });

  it("dismiss only the calls that have joined, and take no more until the next conflict", () => {
    const queues = new KeyQueues();
    const paths = new Set(["a"]);
    expect(queues.join("a")).to.equal(undefined);
    const first = queues.contend(paths, undefined);
    const joined = queues.join("a");
    const conflicted = queues.contend(paths, queues.join("a"));
    queues.dismissJoined("a");
    expect(statesOf(first, joined, conflicted, queues.join("a"))).to.deep.equal([
      "first",
      "left",
      "waiting",
      undefined,
    ]);
    queues.contend(paths, first);
    expect(statesOf(queues.join("a"))).to.deep.equal(["waiting"]);
  });
});
