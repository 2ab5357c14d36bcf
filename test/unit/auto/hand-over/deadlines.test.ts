import { readFileSync } from "node:fs";
import { expect } from "chai";
import * as fc from "fast-check";
import {
  type Deadlines,
  lastStepMsOf,
  msUntilKill,
  withStopRequest,
} from "../../../../src/auto/hand-over/deadlines.ts";
import { deadlinesAfter } from "./timeline.ts";

describe("the grace period", () => {
  it("starts at the first request to stop", () => {
    const first = withStopRequest({ graceMs: 10_000, stopAtMs: null }, 1_000);
    expect(msUntilKill(withStopRequest(first, 4_000), 5_000)).to.equal(6_000);
  });

  it("starts again if the process has outlived it, or the clock was set back", () => {
    const time = { graceMs: 10_000, stopAtMs: 1_000 };
    expect([msUntilKill(time, 11_000), msUntilKill(time, 0)]).to.eql([10_000, 10_000]);
  });
});

describe("the deadlines of a stop", () => {
  const graceMs = 10_000;

  it("are those of the manual", () => {
    const page = readFileSync(new URL("../../../../docs/operate/stopping.md", import.meta.url), "utf8");
    const secondsOf = (step: string): number =>
      Number(new RegExp(`^\\|[^|]*${step}[^|]*\\| (\\d+) s`, "m").exec(page)?.[1]);
    const { jobsMs, tasksMs, leave, finalBackupMs } = deadlinesAfter(0, { earliestKillMs: 40_000 });
    const listed = ["running jobs", "other tasks", "leaves", "final backup"].map((step) => 1_000 * secondsOf(step));
    expect(listed).to.eql([jobsMs, tasksMs, leave.extendedMsMax, finalBackupMs]);
    expect(deadlinesAfter(0, { restore: false }).leave.extendedMsMax).to.equal(35_000);
  });

  it("end the wait for a successor when the final backup has to start", () => {
    expect(deadlinesAfter(7_000, { graceMs }).leave).to.include({ waitMsMax: 1_500, extendedMsMax: 1_500 });
    const { leave } = deadlinesAfter(7_000, { graceMs, earliestKillMs: 3_000 });
    expect(leave).to.include({ waitMsMax: 500, extendedMsMax: 500 });
  });

  it("give a wait half of what remains, and never more than usual", () => {
    expect([0, 8_000].map((ms) => deadlinesAfter(ms, { graceMs }).takeOverMs)).to.eql([5_000, 1_000]);
    expect(deadlinesAfter(0, { graceMs: 60_000 })).to.include({ takeOverMs: 20_000, tasksMs: 10_000 });
  });

  it("give the tasks the rest of a wait for jobs, and only a last step once jobs were cut", () => {
    const progress = [{ jobsLeftMs: 3_000 }, { jobsLeftMs: -1 }, { jobsLeftMs: 3_000, hasCutJobs: true }];
    expect(progress.map((given) => deadlinesAfter(17_000, given).tasksMs)).to.eql([3_000, 1_000, 1_000]);
  });

  it("give the app's own work a quarter of what remains, with or without a final backup", () => {
    for (const restore of [true, false])
      expect([0, 6_000].map((ms) => deadlinesAfter(ms, { graceMs, restore }).frameworkMs)).to.eql([2_500, 1_000]);
  });

  it("give that work 2 s before a final backup without grace, and else the usual time", () => {
    const waits = [true, false].map((restore) => deadlinesAfter(0, { graceMs: undefined, restore }).frameworkMs);
    expect(waits).to.eql([2_000, Number.POSITIVE_INFINITY]);
  });

  it("shorten no wait without grace or without restore", () => {
    for (const given of [{ graceMs: undefined }, { graceMs, restore: false }])
      expect(deadlinesAfter(0, given)).to.include({ takeOverMs: 20_000, tasksMs: 10_000 });
  });

  const share = (max: number) => fc.double({ min: 0, max, noNaN: true });
  const stops = fc.record({
    graceMs: fc.integer({ min: 1_000, max: 3_600_000 }),
    backupMs: fc.nat(100_000),
    /** How much of the period a blocked event loop may have taken before the signal. */
    stall: share(0.5),
    elapsed: share(0.99),
    hasJobs: fc.boolean(),
  });

  it("keep their order at any time: jobs, leaving, open requests, the final backup, the kill", async () => {
    const isOrdered = fc.property(stops, ({ graceMs, backupMs, stall, elapsed, hasJobs }) => {
      const [elapsedMs, killAtMs] = [Math.floor(elapsed * graceMs), Math.ceil((1 - stall) * graceMs)];
      const earliestKillMs = killAtMs - elapsedMs;
      const jobsLeftMs = hasJobs ? earliestKillMs - graceMs / 2 : null;
      const deadlines = deadlinesAfter(elapsedMs, { graceMs, backupMs, earliestKillMs, jobsLeftMs });
      const { jobsMs, leave, requestsMs, finalBackupMs } = deadlines;
      // The final backup keeps a quarter of the period, or all that is left.
      const reserveMs = Math.max(0, Math.ceil(earliestKillMs - graceMs / 4));
      const order = [0, jobsMs, leave.extendedMsMax, requestsMs, finalBackupMs, reserveMs];
      expect(order).to.eql(order.toSorted((a, b) => a - b));
      expect(leave.waitMsMax).to.be.within(0, leave.extendedMsMax);
      if (hasJobs) expect(deadlines.tasksMs).to.be.at.most(Math.max(jobsMs, lastStepMsOf(graceMs)));
    });
    await fc.assert(isOrdered, { numRuns: 1_000 });
  });

  it("leave time before the kill, even if each step of close() takes as long as it may", async () => {
    const steps: ((deadlines: Deadlines) => number)[] = [
      ({ frameworkMs }) => frameworkMs,
      ({ jobsMs }) => jobsMs,
      ({ tasksMs }) => tasksMs,
      ({ takeOverMs }) => takeOverMs,
      ({ leave }) => leave.extendedMsMax,
      ({ requestsMs }) => requestsMs,
    ];
    const endsInTime = fc.property(stops, ({ graceMs, backupMs }) => {
      const endMs = steps.reduce((ms, limitOf) => ms + limitOf(deadlinesAfter(ms, { graceMs, backupMs })), 0);
      expect(endMs).to.be.below(graceMs);
    });
    await fc.assert(endsInTime);
  });
});
