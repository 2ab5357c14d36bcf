import { expect } from "chai";
import { describe, it } from "mocha";
import { ownReadTicks } from "../../../../../src/actors/raft/state.ts";
import { confirmFreshness } from "../../../../../src/actors/raft/step/on-tick.ts";
import { clusterVersionMax } from "../../../../../src/storage/format/cluster-version.ts";
import { SteppedRaft, snapshotAt } from "../../../../support/actors/stepped-raft.ts";
import { CoreCluster } from "../../../../support/core-cluster.ts";

const heartbeat = { kind: "heartbeatRequest", from: "n2", to: "n1", term: 1, leaderCommit: 5, readRound: 0 } as const;

/** A follower that had leader contact and confirmed its freshness `ticks` ticks ago. */
async function followerAfter(ticks: number): Promise<SteppedRaft> {
  const raft = await SteppedRaft.start(snapshotAt(5));
  await raft.receive(heartbeat);
  raft.state.freshness.freshAtMs = 1;
  raft.state.freshness.pending.clear();
  raft.state.ticksSinceOwnRead = ticks;
  return raft;
}

const freshnessRequests = (raft: SteppedRaft): number => raft.core.reads.local.length;

describe("a node without reads", () => {
  it("checks its freshness with its heartbeat response, and on a tick only if no heartbeat arrives", async () => {
    const raft = await followerAfter(ownReadTicks);
    const before = freshnessRequests(raft);
    confirmFreshness(raft.state, 10_000, false);
    expect(freshnessRequests(raft)).to.equal(before);
    confirmFreshness(raft.state, 10_000, true);
    expect(freshnessRequests(raft)).to.equal(before + 1);
    const unheard = await followerAfter(2 * ownReadTicks);
    confirmFreshness(unheard.state, 10_000, false);
    expect(freshnessRequests(unheard)).to.equal(before + 1);
  });

  it("checks with its response even when the heartbeat arrives in the same step as a tick", async () => {
    const raft = await followerAfter(ownReadTicks - 1);
    raft.state.freshness.lastRequestMs = Number.NEGATIVE_INFINITY;
    const before = freshnessRequests(raft);
    const received = {
      kind: "fromPeer",
      message: heartbeat,
      entries: undefined,
      incarnation: "",
      clusterVersionMax,
    } as const;
    await raft.step(received, { kind: "tick" });
    expect(freshnessRequests(raft)).to.equal(before + 1);
  });

  it("checks no sooner than that, measured by the clock and not by ticks", async () => {
    const raft = await followerAfter(0);
    const { tickMs } = raft.state.config.options;
    raft.state.freshness.lastRequestMs = 10_000;
    const before = freshnessRequests(raft);
    confirmFreshness(raft.state, 10_000 + (ownReadTicks - 1) * tickMs, true);
    expect(freshnessRequests(raft)).to.equal(before);
    confirmFreshness(raft.state, 10_000 + ownReadTicks * tickMs - 1, true);
    expect(freshnessRequests(raft)).to.equal(before + 1);
  });

  it("confirms a leader's reads by the heartbeats of the tick", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.settle();
    const a = cluster.node("a");
    a.step({ kind: "readIndex", readId: 7 });
    a.step({ kind: "tick" });
    const heartbeats = cluster.endStep(a).messages.filter(({ kind }) => kind === "heartbeatRequest");
    expect(heartbeats.map(({ to }) => to)).to.deep.equal(["b", "c"]);
    expect(heartbeats.every((message) => message.kind === "heartbeatRequest" && message.readRound > 0)).to.equal(true);
  });
});
