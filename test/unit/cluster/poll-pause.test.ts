import { expect } from "chai";
import { describe, it } from "mocha";
import { pollPauseMs } from "../../../src/cluster/host/poll-pause.ts";

describe("the pause between two questions whether a node is ready", () => {
  it("is short for a node that starts, and never long", () => {
    expect([0, 50, 500, 60_000].map(pollPauseMs)).to.deep.equal([10, 10, 50, 200]);
  });
});
