import { expect } from "chai";
import { describe, it } from "mocha";
import { CoreCluster } from "../../../support/core-cluster.ts";
import { type CoreNode, configurationOf } from "../../../support/core-node.ts";

/** Entries that a state machine applies per tick, which is also what the writers achieve without a limit. */
const fullRate = 10;
const ticksPerWindow = 30;
const bounds = { inflightBytesMax: 8_000, appendBytesMax: 2_000, applyingBytesMax: 8_000, unappliedBytesMax: 8_000 };

/** a leads, and c returns after it has missed `missed` entries. Ten writers each write again once their write is committed. */
class Run {
  readonly cluster: CoreCluster;
  readonly a: CoreNode;
  readonly c: CoreNode;
  /** Entries that c applies per tick. */
  followerRate = fullRate;
  #budget = 0;

  constructor({ missed = 3_000, isLearner = false } = {}) {
    const configuration = isLearner ? configurationOf(["a", "b"], ["c"]) : configurationOf(["a", "b", "c"]);
    this.cluster = new CoreCluster(["a", "b", "c"], bounds, configuration);
    this.a = this.cluster.elect("a");
    this.c = this.cluster.node("c");
    this.cluster.isolate("c");
    for (let count = 0; count < missed; count += 1) this.#write();
    this.cluster.settle();
    this.cluster.heal();
    const { a, c } = this;
    const [read, apply] = [a.read.bind(a), c.apply.bind(c)];
    a.read = () => {
      a.reads = a.reads.map((range) => ({ ...range, to: Math.min(range.to, range.from + 8) }));
      return read();
    };
    c.apply = () => {
      const later = c.applying.splice(this.#budget);
      this.#budget -= c.applying.length;
      const hasApplied = apply();
      c.applying.unshift(...later);
      return hasApplied;
    };
  }

  get lag(): number {
    return this.a.state.log.commitIndex - this.c.state.log.appliedIndex;
  }

  /** Returns the writers' rate as a share of their rate without a limit. */
  run(ticks: number): number {
    const { log } = this.a.state;
    const before = log.commitIndex;
    for (let tick = 0; tick < ticks; tick += 1) {
      while (log.lastIndex - log.commitIndex < fullRate) this.#write();
      this.#budget = this.followerRate;
      this.cluster.tick(1);
    }
    return (log.commitIndex - before) / (ticks * fullRate);
  }

  /** Runs until a write waits for the limit. */
  runUntilDelayed(): void {
    const { log } = this.a.state;
    for (let tick = 0; tick < 3 * ticksPerWindow && log.commitIndex === log.lastIndex; tick += 1) this.run(1);
    expect(log.commitIndex).to.be.below(log.lastIndex);
  }

  /** Commits a write that is far above the limit, and proposes a small one in the same tick. */
  writeBehindLargeWrite(): void {
    const { cluster } = this;
    const { log } = this.a.state;
    cluster.propose("a", "x".repeat(500_000));
    cluster.settle();
    for (let tick = 0; tick < 20 && log.commitIndex < log.lastIndex; tick += 1) cluster.tick(1);
    cluster.propose("a", "x");
    cluster.settle();
  }

  #write(): void {
    this.cluster.propose("a", "x".repeat(200));
  }
}

describe("writers that never pause", () => {
  it("keep more than half of their rate until a voter of equal speed has caught up, and then all of it", () => {
    const run = new Run();
    let windows = 0;
    for (; windows < 50 && run.lag > 100; windows += 1) expect(run.run(ticksPerWindow)).to.be.at.least(0.5);
    expect(windows).to.be.below(50);
    run.run(ticksPerWindow);
    expect(run.run(ticksPerWindow)).to.equal(1);
    expect(run.a.proposals.refused).to.deep.equal([]);
  });

  it("let a voter gain whose store works in bursts, with pauses of four seconds", () => {
    const run = new Run();
    const before = run.lag;
    for (let burst = 0; burst < 6; burst += 1) {
      run.followerRate = 0;
      run.run(40);
      run.followerRate = 3 * fullRate;
      run.run(20);
    }
    expect(run.lag).to.be.below(before - 600);
  });

  for (const [name, followerRate, isLearner] of [
    ["a voter that would not gain", 5, false],
    ["a voter that applies nothing", 0, false],
    ["a voter that gains quickly anyway", 20, false],
    ["a learner", fullRate, true],
  ] as const)
    it(`are not slowed for ${name}`, () => {
      const run = new Run({ isLearner });
      run.followerRate = followerRate;
      // Every follower gains at first, while its buffers fill.
      run.run(4 * ticksPerWindow);
      expect(run.run(5 * ticksPerWindow)).to.equal(1);
    });

  it("are released within ten seconds when the voter stops gaining", () => {
    const run = new Run();
    run.runUntilDelayed();
    run.followerRate = 2;
    run.run(101);
    expect(run.run(3 * ticksPerWindow)).to.equal(1);
  });

  it("stay limited without a break while the voter gains, and are released when it has stopped gaining", () => {
    const run = new Run({ missed: 5_000 });
    run.runUntilDelayed();
    for (let window = 0; window < 12; window += 1) expect(run.run(ticksPerWindow)).to.be.within(0.5, 0.7);
    run.followerRate = 0;
    run.run(5 * ticksPerWindow);
    expect(run.run(3 * ticksPerWindow)).to.equal(1);
  });

  it("speed up when the voter does", () => {
    const run = new Run();
    run.runUntilDelayed();
    run.followerRate = 2 * fullRate;
    run.run(100);
    expect(run.run(ticksPerWindow)).to.equal(1);
  });

  it("are released within an election timeout when the voter dies", () => {
    const run = new Run();
    run.runUntilDelayed();
    run.c.crash();
    run.run(11);
    expect(run.run(ticksPerWindow)).to.equal(1);
  });

  it("wait at most two seconds, even behind a write that is far above the limit", () => {
    const run = new Run();
    run.runUntilDelayed();
    const { cluster, a } = run;
    run.writeBehindLargeWrite();
    expect(a.state.log.commitIndex).to.equal(a.state.log.lastIndex - 1);
    cluster.tick(20);
    expect(a.state.log.commitIndex).to.equal(a.state.log.lastIndex);
  });

  it("delay neither a read nor a change of members", () => {
    const run = new Run();
    run.runUntilDelayed();
    const { cluster, a } = run;
    run.writeBehindLargeWrite();
    a.step({ kind: "readIndex", readId: 7 });
    cluster.settle();
    expect(a.granted).to.deep.equal([{ readId: 7, readIndex: a.state.log.lastIndex - 1 }]);
    cluster.change("a", { steps: [{ kind: "remove", nodeId: "c" }], transition: "auto" });
    cluster.settle();
    expect(a.state.configuration.voters).to.deep.equal(["a", "b"]);
  });
});
