import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { Clock, ClockTimer } from "../../../../src/base/async/clock.ts";
import { setResponseTimer } from "../../../../src/base/async/response-timer.ts";

describe("a response timer", () => {
  let nowMs: number;
  let pending: { readonly dueMs: number; readonly callback: () => void; isBackground: boolean } | undefined;
  let timedOutAtMs: number | undefined;

  const clock: Clock = {
    now: () => nowMs,
    monotonic: () => nowMs,
    setTimer(ms, callback) {
      const timer = { dueMs: nowMs + ms, callback, isBackground: false };
      pending = timer;
      const handle: ClockTimer = {
        cancel: () => (pending = undefined),
        ref: () => handle,
        unref: () => {
          timer.isBackground = true;
          return handle;
        },
      };
      return handle;
    },
  };

  beforeEach(() => {
    [nowMs, pending, timedOutAtMs] = [0, undefined, undefined];
  });

  const start = (ms: number): ClockTimer => setResponseTimer(clock, ms, () => (timedOutAtMs = nowMs));

  function fire(lateMs = 0): void {
    const { dueMs, callback } = pending ?? expect.fail("no timer is set");
    pending = undefined;
    nowMs = dueMs + lateMs;
    callback();
  }

  for (const ms of [1, 30, 5_000]) {
    it(`fires after ${ms} ms on an idle thread, but never in its first callback`, () => {
      start(ms);
      fire();
      expect(timedOutAtMs).to.equal(undefined);
      fire();
      expect(timedOutAtMs).to.equal(ms);
    });
  }

  for (const [lateMs, moreMs] of [
    [60, 100],
    [700, 700],
    [3_600_000, 5_000],
  ] as const) {
    it(`waits ${moreMs} ms more if it is ${lateMs} ms late, also in its last wait`, () => {
      start(5_000);
      fire();
      fire(lateMs);
      fire();
      expect(timedOutAtMs).to.equal(5_000 + lateMs + moreMs);
    });
  }

  it("fires on a thread that is always blocked", () => {
    start(5_000);
    for (let count = 0; count < 9; count++) fire(1_000);
    expect(timedOutAtMs).to.equal(nowMs);
  });

  it("stays in the background, and can be cancelled, while it waits longer", () => {
    const timer = start(5_000).unref();
    fire(1_000);
    expect(pending?.isBackground).to.equal(true);
    timer.cancel();
    expect(pending).to.equal(undefined);
  });
});
