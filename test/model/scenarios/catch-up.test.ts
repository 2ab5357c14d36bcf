/**
 * @module
 * A member that joins or returns catches up by the cheaper of snapshot and log. The tests count the entries that it is
 * sent.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { Message } from "../../../src/raft/message.ts";
import { isSnapshotAwaited } from "../../../src/raft/replication/catch-up.ts";
import { CoreCluster } from "../../support/core-cluster.ts";
import { configurationOf } from "../../support/core-node.ts";

/** As much as replaying about 100 small entries. */
const snapshotCost = 210_000;

/** The voters a, b and c, of which a leads. Learners have not been reachable yet. */
class Scenario {
  readonly cluster: CoreCluster;
  readonly unreachable: Set<string>;
  losesSnapshots = false;
  readonly #delivered: Message[] = [];

  constructor(learners: readonly string[] = [], trailingEntries = 10_000) {
    const voters = ["a", "b", "c"];
    this.unreachable = new Set(learners);
    const options = { trailingEntries, ...(trailingEntries === 0 ? { laggardBytesMax: 0 } : {}) };
    this.cluster = new CoreCluster([...voters, ...learners], options, configurationOf(voters, learners));
    this.cluster.shouldDrop = (message) => {
      if (this.unreachable.has(message.from) || this.unreachable.has(message.to)) return true;
      if (this.losesSnapshots && message.kind === "installSnapshotRequest") return true;
      this.#delivered.push(message);
      return false;
    };
    for (const node of this.cluster.nodes) node.step({ kind: "snapshotCost", cost: snapshotCost });
    this.cluster.elect("a");
  }

  get isSnapshotAwaited(): boolean {
    return this.cluster.leaders.some(({ state }) => isSnapshotAwaited(state));
  }

  write(count: number): void {
    for (let number = 0; number < count; number++) this.cluster.propose("a", `${number}`);
    this.cluster.settle();
  }

  disconnect(id: string): void {
    this.unreachable.add(id);
    this.cluster.node("a").step({ kind: "peerUnreachable", peer: id });
    this.cluster.tick(12);
  }

  connect(...ids: readonly string[]): void {
    this.#delivered.length = 0;
    for (const id of ids) this.unreachable.delete(id);
    this.cluster.tick(4);
  }

  endSnapshot({ succeeds }: { readonly succeeds: boolean }): void {
    if (succeeds) this.cluster.node("a").snapshot();
    this.cluster.node("a").step({ kind: "snapshotAttempted" });
    this.cluster.tick(4);
  }

  /** What the member has received since the last `connect`. */
  received(id: string): { readonly entries: number; readonly snapshots: number } {
    const messages = this.#delivered.filter(({ to }) => to === id);
    return {
      entries: messages.flatMap((message) => (message.kind === "appendEntriesRequest" ? message.entries : [])).length,
      snapshots: messages.filter(({ kind }) => kind === "installSnapshotRequest").length,
    };
  }

  expectCaughtUp(id: string, received: ReturnType<Scenario["received"]>): void {
    expect(this.cluster.node(id).commands).to.deep.equal(this.cluster.node("a").commands);
    expect(this.received(id)).to.deep.equal(received);
    expect(this.isSnapshotAwaited).to.equal(false);
  }
}

describe("a newcomer", () => {
  it("replays a log that costs less than a new snapshot", () => {
    const scenario = new Scenario(["d"]);
    scenario.write(150);
    scenario.connect("d");
    scenario.expectCaughtUp("d", { entries: 151, snapshots: 0 });
  });

  for (const [restarts, changesPerEntry, isAwaited] of [
    [true, 100, true],
    [true, 1, false],
    [false, 100, false],
  ] as const)
    it(`gets ${isAwaited ? "a snapshot" : "the log"} of a ${restarts ? "restarted" : "running"} leader that has sampled ${changesPerEntry} changes per entry`, () => {
      const scenario = new Scenario(["d"]);
      const { cluster } = scenario;
      scenario.write(150);
      if (restarts) {
        for (const node of cluster.nodes) node.restart();
        cluster.elect("a");
      }
      cluster.node("a").step({ kind: "snapshotCost", cost: snapshotCost, changesPerEntry });
      scenario.connect("d");
      expect(scenario.isSnapshotAwaited).to.equal(isAwaited);
    });

  it("gets a new snapshot instead of a short log, if the log would rebuild what the state has dropped", () => {
    const scenario = new Scenario(["d"]);
    scenario.write(150);
    scenario.cluster.node("a").step({ kind: "snapshotCost", cost: snapshotCost, newestCost: 4 * snapshotCost });
    scenario.connect("d");
    scenario.endSnapshot({ succeeds: true });
    scenario.expectCaughtUp("d", { entries: 0, snapshots: 1 });
  });

  it("waits for a new snapshot instead of a long log, while heartbeats and commits continue", () => {
    const scenario = new Scenario(["d"]);
    scenario.write(1000);
    scenario.connect("d");
    scenario.write(5);
    scenario.cluster.tick(30);
    expect(scenario.isSnapshotAwaited).to.equal(true);
    expect(scenario.cluster.node("b").commands).to.have.length(1005);
    expect(scenario.cluster.node("d").state.leaderId).to.equal("a");
    expect(scenario.cluster.node("d").state.timers.electionElapsedTicks).to.be.lessThan(3);
    scenario.endSnapshot({ succeeds: true });
    scenario.expectCaughtUp("d", { entries: 0, snapshots: 1 });
  });

  for (const [log, trailingEntries] of [["complete", 10_000] as const, ["compacted", 0] as const]) {
    it(`gets a recent snapshot and the entries after it, if the log is ${log}`, () => {
      const scenario = new Scenario(["d"], trailingEntries);
      scenario.write(1000);
      scenario.cluster.node("a").snapshot();
      scenario.write(50);
      scenario.connect("d");
      scenario.expectCaughtUp("d", { entries: 50, snapshots: 1 });
    });

    it(`gets a new snapshot instead of an old one, if the log is ${log}`, () => {
      const scenario = new Scenario(["d"], trailingEntries);
      scenario.write(1000);
      scenario.cluster.node("a").snapshot();
      scenario.write(500);
      scenario.connect("d");
      scenario.endSnapshot({ succeeds: true });
      scenario.expectCaughtUp("d", { entries: 0, snapshots: 1 });
    });
  }

  it("shares one snapshot with four others, whether they come before or after it is made", () => {
    const learners = ["d", "e", "f", "g", "h"];
    const scenario = new Scenario(learners);
    scenario.write(1000);
    scenario.connect("d", "e", "f");
    scenario.endSnapshot({ succeeds: true });
    for (const id of ["d", "e", "f"]) scenario.expectCaughtUp(id, { entries: 0, snapshots: 1 });
    scenario.write(20);
    scenario.connect("g", "h");
    for (const id of ["g", "h"]) scenario.expectCaughtUp(id, { entries: 20, snapshots: 1 });
  });

  it("replays the log if the snapshot cannot be made, or does not arrive", () => {
    for (const succeeds of [false, true]) {
      const scenario = new Scenario(["d"]);
      scenario.losesSnapshots = true;
      scenario.write(1000);
      scenario.connect("d");
      scenario.endSnapshot({ succeeds });
      scenario.expectCaughtUp("d", { entries: 1001, snapshots: 0 });
    }
  });

  it("gets no second snapshot for what was written while it installed the first", () => {
    const scenario = new Scenario(["d"]);
    scenario.cluster.node("d").installs = false;
    scenario.write(1000);
    scenario.connect("d");
    scenario.endSnapshot({ succeeds: true });
    scenario.write(1000);
    scenario.cluster.tick(30);
    scenario.cluster.node("d").installs = true;
    scenario.cluster.tick(4);
    scenario.expectCaughtUp("d", { entries: 1000, snapshots: 1 });
  });
});

describe("a voter that returns", () => {
  it("replays the little that it has missed of a long log", () => {
    const scenario = new Scenario();
    scenario.write(1000);
    scenario.disconnect("c");
    scenario.write(50);
    scenario.cluster.node("a").snapshot();
    scenario.connect("c");
    scenario.expectCaughtUp("c", { entries: 50, snapshots: 0 });
  });

  it("gets a snapshot each time that it has missed much", () => {
    const scenario = new Scenario();
    for (let round = 0; round < 2; round++) {
      scenario.disconnect("c");
      scenario.write(1000);
      scenario.connect("c");
      scenario.endSnapshot({ succeeds: true });
      scenario.expectCaughtUp("c", { entries: 0, snapshots: 1 });
    }
  });

  it("gets the log from a new leader that cannot commit without it", () => {
    const scenario = new Scenario();
    scenario.disconnect("c");
    scenario.write(1000);
    scenario.unreachable.add("a");
    scenario.connect("c");
    scenario.cluster.tick(40);
    expect(scenario.cluster.node("b").state.role).to.equal("leader");
    expect(scenario.cluster.node("c").commands).to.have.length(1000);
    expect(scenario.received("c").snapshots).to.equal(0);
  });
});
