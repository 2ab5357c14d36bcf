import { expect } from "chai";
import { describe, it } from "mocha";
import type { AppendEntriesRequest } from "../../../../src/raft/message.ts";
import type { RaftOptions } from "../../../../src/raft/options.ts";
import { awaitingTicks } from "../../../../src/raft/replication/commit-notice.ts";
import { CoreCluster } from "../../../support/core-cluster.ts";

/** A cluster of a, b and c, led by a. Records each append from a to b as its entry indexes and commit index. */
function ledByA(commitNotice: RaftOptions["commitNotice"]): {
  readonly cluster: CoreCluster;
  readonly toB: () => (readonly [entries: readonly number[], leaderCommit: number])[];
} {
  const cluster = new CoreCluster(["a", "b", "c"], { commitNotice });
  cluster.elect("a");
  const toB = (): [number[], number][] =>
    cluster
      .endStep(cluster.node("a"))
      .messages.flatMap((message): [number[], number][] =>
        message.kind === "appendEntriesRequest" && message.to === "b"
          ? [[message.entries.map(({ index }) => index), message.leaderCommit]]
          : [],
      );
  return { cluster, toB };
}

/** Commits the entry with c and a's own disk, before b has responded. */
function commitWithoutB(cluster: CoreCluster): void {
  const [a, c] = [cluster.node("a"), cluster.node("c")];
  for (const message of cluster.network.splice(0)) if (message.to === "c") cluster.deliver(message);
  cluster.endStep(c);
  cluster.work(c);
  cluster.endStep(c);
  a.persist();
  for (const message of cluster.network.splice(0)) cluster.deliver(message);
}

describe("a commit notice", () => {
  it("is sent at once in eager mode", () => {
    const { cluster, toB } = ledByA("eager");
    cluster.propose("a", "x");
    expect(toB()).to.deep.equal([[[2], 1]]);
    commitWithoutB(cluster);
    expect(toB()).to.deep.equal([[[], 2]]);
  });

  it("waits for the next entries, or for the response of a follower with an append in flight", () => {
    const { cluster, toB } = ledByA("withEntries");
    cluster.propose("a", "x");
    const [sent] = toB();
    expect(sent).to.deep.equal([[2], 1]);
    commitWithoutB(cluster);
    expect(cluster.node("a").state.log.commitIndex).to.equal(2);
    expect(toB()).to.deep.equal([]);
    cluster.propose("a", "y");
    expect(toB()).to.deep.equal([[[3], 2]]);
    for (const matchIndex of [2, 3]) {
      cluster.deliver({ kind: "appendEntriesMatched", from: "b", to: "a", term: 1, matchIndex });
    }
    // a's own disk and b commit y, and b has no response outstanding.
    cluster.node("a").persist();
    expect(cluster.node("a").state.log.commitIndex).to.equal(3);
    expect(toB()).to.deep.equal([[[], 3]]);
  });
});

describe("a follower that gets an empty append", () => {
  /** b has acknowledged entry 2, and does not know that it is committed. Returns b's responses to an empty append. */
  function follower(commitNotice: RaftOptions["commitNotice"]) {
    const { cluster } = ledByA(commitNotice);
    const b = cluster.node("b");
    cluster.propose("a", "x");
    cluster.endStep(cluster.node("a"));
    for (const message of cluster.network.splice(0)) if (message.to === "b") cluster.deliver(message);
    cluster.endStep(b);
    cluster.work(b);
    cluster.endStep(b);
    const responsesTo = (leaderCommit: number, term = 1): readonly string[] => {
      const position = { prevLogIndex: 2, prevLogTerm: 1, leaderCommit };
      cluster.network.splice(0);
      cluster.deliver({ kind: "appendEntriesRequest", from: "a", to: "b", term, entries: [], ...position });
      cluster.endStep(b);
      cluster.work(b);
      cluster.endStep(b);
      return cluster.network.map(({ kind }) => kind);
    };
    return { log: b.state.log, responsesTo };
  }

  it("commits what it has acknowledged without a response, but responds to a retry", () => {
    const { log, responsesTo } = follower("withEntries");
    expect(responsesTo(1)).to.deep.equal(["appendEntriesMatched"]);
    expect(responsesTo(2)).to.deep.equal([]);
    expect(log.commitIndex).to.equal(2);
    expect(responsesTo(3)).to.deep.equal(["appendEntriesMatched"]);
  });

  it("responds to the leader of a new term, which has no acknowledgement yet", () => {
    expect(follower("withEntries").responsesTo(2, 2)).to.deep.equal(["appendEntriesMatched"]);
  });

  it("always responds in eager mode", () => {
    expect(follower("eager").responsesTo(2)).to.deep.equal(["appendEntriesMatched"]);
  });
});

/** The steps per tick that make a leader busy: at most 25 ms apart, with ticks of 100 ms. */
const busySteps = 4;
/** The entries per step. */
const entriesPerStep = 4;

/** a leads b and c, and has made the given number of appends in its last tick. Records the appends to b from now on. */
function busyLeader(
  steps = busySteps,
  changes: Partial<RaftOptions> = {},
  entries = entriesPerStep,
): { readonly cluster: CoreCluster; readonly toB: AppendEntriesRequest[] } {
  const cluster = new CoreCluster(["a", "b", "c"], { commitNotice: "withEntries", ...changes });
  cluster.elect("a");
  cluster.tick(1);
  put(cluster, steps, entries);
  cluster.tick(1);
  const toB: AppendEntriesRequest[] = [];
  cluster.shouldDrop = (message) => {
    if (message.kind === "appendEntriesRequest" && message.to === "b") toB.push(message);
    return false;
  };
  return { cluster, toB };
}

/** Runs steps that each propose `entries` entries. */
function put(cluster: CoreCluster, steps: number, entries = entriesPerStep): void {
  for (let step = 0; step < steps; step += 1) {
    for (let entry = 0; entry < entries; entry += 1) cluster.propose("a", `x${step}/${entry}`);
    cluster.settle();
  }
}

const commitAt = (cluster: CoreCluster, id: string): number => cluster.node(id).state.log.commitIndex;

describe("a commit notice while entries arrive in quick succession", () => {
  it("comes with the next entries", () => {
    const { cluster, toB } = busyLeader();
    const before = commitAt(cluster, "b");
    put(cluster, 2);
    expect(toB.map(({ entries, leaderCommit }) => [entries.length, leaderCommit])).to.deep.equal([
      [entriesPerStep, before],
      [entriesPerStep, before + entriesPerStep],
    ]);
    expect(commitAt(cluster, "a")).to.equal(before + 2 * entriesPerStep);
    expect(commitAt(cluster, "b")).to.equal(before + entriesPerStep);
  });

  it("comes with a heartbeat if no more entries follow, and at once from the next tick on", () => {
    const { cluster, toB } = busyLeader();
    put(cluster, 1);
    expect(commitAt(cluster, "b")).to.be.below(commitAt(cluster, "a"));
    cluster.tick(1);
    expect(commitAt(cluster, "b")).to.equal(commitAt(cluster, "a"));
    expect(toB).to.have.length(1);
    put(cluster, 1);
    expect(commitAt(cluster, "b")).to.equal(commitAt(cluster, "a"));
  });

  it("comes at once for a limited time after a follower has said that it awaits every commit", () => {
    const { cluster } = busyLeader();
    put(cluster, 1);
    cluster.node("a").step({ kind: "peerAwaitsCommits", peer: "b" });
    cluster.settle();
    expect(commitAt(cluster, "b")).to.equal(commitAt(cluster, "a"));
    for (let tick = 0; tick < awaitingTicks; tick += 1) {
      put(cluster, busySteps);
      expect(commitAt(cluster, "b")).to.equal(commitAt(cluster, "a"));
      cluster.tick(1);
    }
    put(cluster, 1);
    expect(commitAt(cluster, "b")).to.be.below(commitAt(cluster, "a"));
  });

  it("comes at once if the entries are further apart", () => {
    const { cluster, toB } = busyLeader(busySteps - 1);
    put(cluster, 1);
    expect(commitAt(cluster, "b")).to.equal(commitAt(cluster, "a"));
    expect(toB.map(({ entries }) => entries.length)).to.deep.equal([entriesPerStep, 0]);
  });

  it("comes with the next entries of a single writer, too", () => {
    const { cluster } = busyLeader(busySteps, {}, 1);
    put(cluster, 2, 1);
    expect(commitAt(cluster, "b")).to.equal(commitAt(cluster, "a") - 1);
  });

  it("comes at once if the next heartbeat is far off", () => {
    for (const [tickMs, heartbeatTicks, behind] of [
      [250, 1, entriesPerStep],
      [1000, 1, 0],
      [10, 20, entriesPerStep],
      [10, 30, 0],
    ] as const) {
      const { cluster } = busyLeader(10 * busySteps, { tickMs, heartbeatTicks, electionTimeoutTicks: 100 });
      put(cluster, 1);
      expect(commitAt(cluster, "a") - commitAt(cluster, "b"), `${heartbeatTicks} of ${tickMs} ms`).to.equal(behind);
    }
  });

  it("comes at once only to the follower that forwarded the commands", () => {
    const { cluster } = busyLeader();
    cluster.propose("b", "y");
    cluster.settle();
    expect(commitAt(cluster, "b")).to.equal(commitAt(cluster, "a"));
    expect(commitAt(cluster, "c")).to.be.below(commitAt(cluster, "a"));
  });

  it("comes with the heartbeat that confirms a read", () => {
    const { cluster, toB } = busyLeader(busySteps, { readConfirmation: "round" });
    put(cluster, 1);
    const committed = commitAt(cluster, "a");
    expect(commitAt(cluster, "b")).to.be.below(committed);
    const b = cluster.node("b");
    b.step({ kind: "readIndex", readId: 7 });
    cluster.settle();
    expect(b.granted).to.deep.equal([{ readId: 7, readIndex: committed }]);
    expect(commitAt(cluster, "b")).to.equal(committed);
    expect(toB.map(({ entries }) => entries.length)).to.deep.equal([entriesPerStep]);
  });

  it("comes at once only to a follower that serves lease reads", () => {
    const { cluster } = busyLeader(busySteps, { voteHoldMs: 1000 });
    put(cluster, 1);
    const committed = commitAt(cluster, "a");
    const b = cluster.node("b");
    b.step({ kind: "leaseRead", readId: 7 });
    cluster.settle();
    expect(b.granted).to.deep.equal([{ readId: 7, readIndex: committed }]);
    expect(commitAt(cluster, "b")).to.equal(committed);
    expect(commitAt(cluster, "c")).to.be.below(committed);
  });

  it("comes at once for a membership change", () => {
    const { cluster } = busyLeader();
    const member = { raftAddr: "127.0.0.1:1", httpAddr: "127.0.0.1:2", incarnation: "", standing: "learner" } as const;
    cluster.change("a", { steps: [{ kind: "addLearner", nodeId: "d", member }], transition: "auto" });
    cluster.settle();
    expect(cluster.node("b").state.configuration.learners).to.deep.equal(["d"]);
    expect(cluster.node("c").state.configuration.learners).to.deep.equal(["d"]);
  });

  it("does not depend on an earlier leadership", () => {
    const { cluster } = busyLeader();
    for (const [leader, next] of [
      ["a", "c"],
      ["c", "a"],
    ] as const) {
      cluster.node(leader).step({ kind: "transferLeadership", transferee: next });
      cluster.settle();
    }
    expect(cluster.node("a").state.role).to.equal("leader");
    put(cluster, 1);
    expect(commitAt(cluster, "b")).to.equal(commitAt(cluster, "a"));
  });
});
