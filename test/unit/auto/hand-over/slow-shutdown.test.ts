import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import {
  type KillRisk,
  SlowShutdown,
  type SlowShutdownDependencies,
} from "../../../../src/auto/hand-over/slow-shutdown.ts";
import { systemClock } from "../../../../src/base/async/clock.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";

describe("the watch on a slow shutdown", () => {
  const fakeClock = fakeClocks({ withNow: true });

  /** The signal comes at time 0. */
  function signalled(overrides: Partial<SlowShutdownDependencies> = {}, msUntilKill: number | null = 20_000) {
    const clock = fakeClock();
    let nowMs = 0;
    const suspensions: [fromMs: number, untilMs: number][] = [];
    const warnings: string[] = [];
    const shutdown = new SlowShutdown({
      graceMs: 20_000,
      clock: systemClock,
      stopped: new AbortController().signal,
      backupMs: () => 0,
      risk: async () => "voter",
      suspend: (ms) => void suspensions.push([nowMs, nowMs + ms]),
      openTasks: () => ["a", "b", "a"],
      warn: (message) => void warnings.push(message),
      ...overrides,
    });
    shutdown.watch(msUntilKill);
    const advanceTo = async (ms: number): Promise<void> => {
      while (nowMs < ms) {
        nowMs += 100;
        clock.tick(100);
        await setImmediate();
      }
    };
    return { shutdown, suspensions, warnings, advanceTo };
  }

  for (const [backupMs, startMs] of [
    [0, 15_000],
    [2_500, 15_000],
    [4_000, 12_000],
    [60_000, 10_000],
  ] as const) {
    it(`stops the node after ${startMs} of 20000 ms if a backup took ${backupMs} ms`, async () => {
      const { suspensions, warnings, advanceTo } = signalled({ backupMs: () => backupMs });
      await advanceTo(45_000);
      expect(suspensions).to.eql([[startMs, 22_000]]);
      expect(warnings).to.have.length(1);
      expect(warnings[0]).to.match(/^the app had not closed .* still run: a, b$/);
    });
  }

  it("ignores a repeated signal, and watches a later period again", async () => {
    const { shutdown, suspensions, advanceTo } = signalled();
    await advanceTo(5_000);
    shutdown.watch(15_000);
    await advanceTo(30_000);
    expect(shutdown.msUntilBackup).to.equal(Number.POSITIVE_INFINITY);
    shutdown.watch(20_000);
    await advanceTo(60_000);
    expect(suspensions).to.eql([
      [15_000, 22_000],
      [45_000, 52_000],
    ]);
  });

  it("covers both possible kills if the period started before the signal", async () => {
    const { suspensions, advanceTo } = signalled({}, 8_000);
    await advanceTo(30_000);
    expect(suspensions).to.eql([[3_000, 22_000]]);
  });

  it("acts only once a final backup is at risk", async () => {
    let risk: KillRisk = "none";
    const { suspensions, advanceTo } = signalled({ risk: async () => risk });
    await advanceTo(17_000);
    risk = "voter";
    await advanceTo(30_000);
    expect(suspensions).to.eql([[17_100, 22_000]]);
  });

  for (const [title, overrides] of [
    ["another process runs the node", { risk: async (): Promise<KillRisk> => "follower" }],
    ["close() is waiting", { openTasks: () => null }],
    ["the log throws", { warn: () => expect.fail("broken log") }],
  ] as const) {
    it(`suspends without a warning if ${title}`, async () => {
      const { suspensions, warnings, advanceTo } = signalled(overrides);
      await advanceTo(30_000);
      expect([suspensions, warnings]).to.eql([[[15_000, 22_000]], []]);
    });
  }

  it("only warns without grace, once and after 10 s", async () => {
    const { shutdown, suspensions, warnings, advanceTo } = signalled({ graceMs: undefined }, null);
    await advanceTo(9_900);
    expect(warnings).to.eql([]);
    shutdown.watch(null);
    await advanceTo(10_000);
    expect(warnings[0]).to.match(/had not closed 10 s after .* Set `grace`.* a, b$/);
    await advanceTo(30_000);
    expect([suspensions, warnings.length]).to.eql([[], 1]);
  });

  for (const graceMs of [20_000, undefined]) {
    it(`ends with the instance, ${graceMs ? "with" : "without"} grace`, async () => {
      const stop = new AbortController();
      const { suspensions, warnings, advanceTo } = signalled({ graceMs, stopped: stop.signal }, graceMs ?? null);
      stop.abort();
      await advanceTo(30_000);
      expect([suspensions, warnings]).to.eql([[], []]);
    });
  }
});
