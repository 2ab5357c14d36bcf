import { expect } from "chai";
import type { FinalOutcome } from "../../../../src/auto/hand-over/ending.ts";
import {
  deadlinesAt,
  isSuspended,
  newStop,
  type StopContext,
  type StopEffect,
  type StopInput,
  type StopPlan,
  type StopState,
  stepStop,
} from "../../../../src/auto/hand-over/stop.ts";

/** A voter with a grace period of 20 s, whose effects take no time. */
class Rig {
  readonly state: StopState;
  readonly effects: (StopEffect & { atMs: number })[] = [];
  facts: Partial<StopContext>;
  /** Setting it stands for a blocked event loop. */
  nowMs = 0;
  hasLiveOffer = false;
  outcome: FinalOutcome = "saved";

  constructor(facts: Partial<StopContext> = {}, plan: Partial<StopPlan> = {}) {
    this.facts = facts;
    this.state = newStop({ graceMs: 20_000, stopAtMs: null, restore: true, ...plan });
    this.step({ kind: "tick" });
  }

  get context(): StopContext {
    const { nowMs } = this;
    const voter = { isOwner: true, isHandedOver: false, isCopy: false, mayVote: true, backupMs: 0, hasCutJobs: false };
    return { ...voter, nowMs, wallMs: nowMs, isPassedOn: () => false, openTasks: () => ["a", "b", "a"], ...this.facts };
  }

  get lines(): string[] {
    return this.effects.flatMap((effect) => (effect.kind === "log" ? effect.message : []));
  }

  timesOf(kind: StopEffect["kind"]): number[] {
    return this.effects.filter((effect) => effect.kind === kind).map(({ atMs }) => atMs);
  }

  step(input: StopInput): this {
    for (const effect of stepStop(this.state, input, this.context)) {
      this.effects.push({ ...effect, atMs: this.nowMs });
      if (effect.kind === "checkSiblings") this.step({ kind: "siblingsChecked", hasLiveOffer: this.hasLiveOffer });
      if (effect.kind === "saveBackup") this.step({ kind: "backupEnded", outcome: this.outcome });
    }
    return this;
  }

  signal(): this {
    return this.step({ kind: "stopRequested" });
  }

  close(): this {
    return this.step({ kind: "closing" }).step({ kind: "stop" }).step({ kind: "idle" });
  }

  runTo(ms: number): this {
    while (this.nowMs < ms) {
      this.nowMs += 100;
      if (this.nowMs >= this.state.dueAtMs) this.step({ kind: "tick" });
      if (isSuspended(this.state)) this.step({ kind: "idle" });
    }
    return this;
  }
}

describe("the step of a stop", () => {
  describe("starts a suspension", () => {
    for (const [backupMs, startMs] of [
      [0, 15_000],
      [2_500, 15_000],
      [4_000, 12_000],
      [60_000, 10_000],
    ] as const) {
      it(`after ${startMs} of 20000 ms if a backup took ${backupMs} ms`, () => {
        const rig = new Rig({ backupMs }).signal().runTo(19_000);
        for (const kind of ["suspend", "saveBackup", "releaseFailures"] as const)
          expect(rig.timesOf(kind)).to.eql([startMs]);
        expect(rig.lines).to.have.length(1);
        expect(rig.lines[0]).to.match(/^the app had not closed .* still run: a, b$/);
      });
    }

    for (const first of ["timer", "listener"]) {
      for (const [stallMs, startMs] of [
        [6_000, 15_500],
        [60_000, 65_000],
      ] as const) {
        it(`earlier after a stall of ${stallMs} ms, if the ${first} runs first`, () => {
          const rig = new Rig();
          rig.nowMs = stallMs;
          if (first === "timer") rig.step({ kind: "tick" });
          rig.signal().runTo(90_000);
          expect(rig.timesOf("suspend")).to.eql([startMs]);
          expect([rig.state.plan.stopAtMs, rig.timesOf("unlock")]).to.eql([stallMs, [stallMs + 20_000]]);
        });
      }
    }

    it("at the usual time if a stall has ended before the signal", () => {
      const rig = new Rig();
      rig.nowMs = 9_000;
      expect(rig.runTo(10_000).signal().runTo(30_000).timesOf("suspend")).to.eql([25_000]);
    });

    it("after the period, if the loop was blocked until then", () => {
      const rig = new Rig().signal().runTo(14_000);
      rig.nowMs = 23_000;
      expect(rig.runTo(24_000).timesOf("saveBackup")).to.eql([23_100]);
    });

    it("that covers both possible kills, if the period started before the signal", () => {
      const rig = new Rig().step({ kind: "startPeriod" }).runTo(12_000).signal().runTo(40_000);
      expect([rig.timesOf("suspend"), rig.timesOf("unlock")]).to.eql([[15_000], [32_000]]);
    });

    it("only once no sibling would take over", () => {
      const rig = new Rig().signal();
      rig.hasLiveOffer = true;
      rig.runTo(17_000).hasLiveOffer = false;
      expect(rig.runTo(30_000).timesOf("suspend")).to.eql([17_100]);
    });

    for (const [title, facts, backups] of [
      ["another process runs the node", { isOwner: false }, []],
      ["close() is waiting", { openTasks: () => null }, [15_000]],
    ] as const) {
      it(`without a warning if ${title}`, () => {
        const rig = new Rig(facts).signal().runTo(19_000);
        expect([rig.timesOf("releaseFailures"), rig.timesOf("saveBackup"), rig.lines]).to.eql([[15_000], backups, []]);
      });
    }
  });

  describe("after a suspension", () => {
    it("frees the directory when the period ends, and starts the node five minutes later", () => {
      const rig = new Rig().signal().runTo(400_000);
      expect([rig.timesOf("unlock"), rig.timesOf("restart")]).to.eql([[20_000], [320_000]]);
      expect(rig.timesOf("startLeaving")).to.eql([0, 320_000]);
      expect(rig.lines[1]).to.include("stays stopped for another 300 s");
      expect(rig.signal().runTo(430_000).timesOf("saveBackup")).to.eql([15_000, 415_000]);
    });

    it("awaits the kill of a second signal within the period", () => {
      const rig = new Rig({}, { graceMs: 600_000 }).signal().runTo(540_000).signal().runTo(1_500_000);
      expect([rig.timesOf("unlock"), rig.timesOf("restart")]).to.eql([[600_000], [1_440_000]]);
    });

    for (const [outcome, attempts] of [
      ["saved", 1],
      ["failed", 2],
    ] as const) {
      const suspended = (): Rig => Object.assign(new Rig(), { outcome }).signal().runTo(300_000);

      it(`whose backup is ${outcome}, has made ${attempts} attempts after close()`, () => {
        expect(suspended().close().timesOf("saveBackup")).to.have.length(attempts);
      });

      it(`whose backup is ${outcome}, has made ${attempts} attempts after a later signal, and awaits its kill`, () => {
        const rig = suspended().signal().runTo(700_000);
        expect(rig.timesOf("saveBackup")).to.have.length(attempts);
        expect(rig.timesOf("restart")).to.eql([620_000]);
      });
    }
  });

  it("saves one backup, and releases the failures, if the app closes while the node stops", () => {
    const rig = new Rig().signal();
    rig.nowMs = 15_000;
    rig.step({ kind: "tick" }).close();
    expect([rig.timesOf("saveBackup"), rig.timesOf("releaseFailures")]).to.eql([[15_000], [15_000]]);
  });

  describe("with a wait for the workers' jobs", () => {
    const drainMsOf = ({ state, context }: Rig): number => deadlinesAt(state, context).jobsMs;

    it("starts to leave at once, and only once", () => {
      expect(new Rig().step({ kind: "draining" }).timesOf("startLeaving")).to.eql([0]);
      expect(new Rig().signal().runTo(3_000).step({ kind: "draining" }).timesOf("startLeaving")).to.eql([0]);
    });

    for (const restore of [true, false]) {
      it(`ends it half of the period after the first signal, with restore: ${restore}`, () => {
        const rig = new Rig({}, { restore }).signal().runTo(3_000);
        expect(rig.state.drainEndMs).to.equal(null);
        expect(drainMsOf(rig.signal().step({ kind: "draining" }))).to.equal(7_000);
        expect(drainMsOf(rig.runTo(12_000))).to.equal(0);
      });
    }

    it("ends it earlier if a stall may have delayed the signal", () => {
      const rig = new Rig();
      rig.nowMs = 6_500;
      expect(drainMsOf(rig.step({ kind: "draining" }))).to.equal(4_000);
    });

    it("counts it towards the wait for a successor, but not against the backup before a sibling takes over", () => {
      const limitsAt = (ms: number, restore: boolean) => {
        const { state, context } = new Rig({}, { restore }).step({ kind: "draining" }).runTo(ms);
        return deadlinesAt(state, context).leave;
      };
      expect(limitsAt(4_000, true)).to.include({ waitMsMax: 6_000, extendedMsMax: 6_000 });
      expect(limitsAt(10_000, true)).to.include({ waitMsMax: 1_000, extendedMsMax: 1_000, passOnMsMax: 5_000 });
      expect(limitsAt(10_000, false)).to.include({ waitMsMax: 5_000, extendedMsMax: 5_000 });
    });
  });

  it("keeps the reserved time from the waits for a successor and for open requests", () => {
    const rig = new Rig();
    const limits = (): number[] => [
      deadlinesAt(rig.state, rig.context).leave.extendedMsMax,
      deadlinesAt(rig.state, rig.context).requestsMs,
    ];
    expect(limits()[1]).to.equal(Number.POSITIVE_INFINITY);
    rig.signal();
    expect(limits()).to.eql([10_000, 10_000]);
    rig.runTo(14_000);
    expect(limits()).to.eql([1_000, 1_000]);
    rig.nowMs = 15_000;
    rig.step({ kind: "tick" });
    expect(limits()).to.eql([0, 0]);
  });

  for (const [title, facts, plan] of [
    ["without restore", {}, { restore: false }],
    ["for a standby", { mayVote: false }, {}],
    ["for a copy of a directory", { isCopy: true }, {}],
    ["while the last owner relies on this process", { isOwner: false, isPassedOn: () => true }, {}],
  ] as const) {
    it(`neither suspends nor cuts off requests ${title}`, () => {
      const rig = new Rig(facts, plan).signal().runTo(30_000);
      expect([rig.timesOf("suspend"), deadlinesAt(rig.state, rig.context).requestsMs]).to.eql([
        [],
        Number.POSITIVE_INFINITY,
      ]);
    });
  }

  it("only warns without grace, once and after 10 s", () => {
    const rig = new Rig({}, { graceMs: undefined }).signal().runTo(9_900).signal().runTo(30_000);
    expect([rig.timesOf("suspend"), rig.timesOf("log")]).to.eql([[], [10_000]]);
    expect(rig.lines[0]).to.match(/had not closed 10 s after .* Set `grace`.* a, b$/);
  });

  for (const graceMs of [20_000, undefined]) {
    it(`ends with the instance, ${graceMs ? "with" : "without"} grace`, () => {
      const rig = new Rig({}, { graceMs }).signal().close();
      rig.step({ kind: "siblingsChecked", hasLiveOffer: false }).signal().runTo(30_000);
      expect([rig.timesOf("suspend"), rig.lines, rig.state.dueAtMs]).to.eql([[], [], Number.POSITIVE_INFINITY]);
    });
  }
});
