import { expect } from "chai";
import { describe, it } from "mocha";
import { isRecordingTime } from "../../../../../src/actors/raft/step/time-record.ts";
import { CoreCluster } from "../../../../support/core-cluster.ts";

describe("a follower that stops", () => {
  it("waits for the entry with the time only while it is a member", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    const { state: core } = cluster.node("c");
    const waits = (): boolean => isRecordingTime({ core, timeRecordedAfter: core.log.lastIndex });
    expect(waits()).to.equal(true);
    cluster.change("a", { steps: [{ kind: "remove", nodeId: "c" }], transition: "auto" });
    cluster.settle();
    expect(core.leaderId).to.equal("a");
    expect(waits()).to.equal(false);
  });
});
