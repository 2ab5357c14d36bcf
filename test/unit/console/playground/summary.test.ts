/**
 * @module
 * The summary of the playground's nodes.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { PlaygroundNode } from "../../../../src/base/playground.ts";
import { summaryOf } from "../../../../src/console/views/playground/summary.ts";

function node(id: string, role: string, term: number, other: Partial<PlaygroundNode> = {}): PlaygroundNode {
  const status = { role, term, leader: null };
  return { id, url: "", state: "running", pid: 1, partitioned: false, failure: null, status, ...other };
}

describe("the playground's summary", () => {
  it("names the leader of the highest term while a partitioned one still reports that role", () => {
    const nodes = [node("n1", "leader", 2, { partitioned: true }), node("n2", "leader", 3), node("n3", "follower", 3)];
    expect(summaryOf(nodes)).to.equal("The leader is n2, in term 3. Nodes that are up and connected: 2 of 3.");
  });

  it("counts a starting node once it responds", () => {
    const starting = node("n2", "follower", 2, { state: "starting" });
    const nodes = [node("n1", "leader", 2), starting, { ...starting, id: "n3", status: null }];
    expect(summaryOf(nodes)).to.include("2 of 3");
  });

  it("names no leader during the election that replaces one", () => {
    const paused = node("n3", "", 0, { state: "paused", status: null });
    const nodes = [node("n1", "leader", 2), node("n2", "candidate", 3), paused];
    expect(summaryOf(nodes)).to.equal("There is no leader. Nodes that are up and connected: 2 of 3.");
  });
});
