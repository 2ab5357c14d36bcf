import { expect } from "chai";
import {
  drainMsMax,
  isFinalBackupDue,
  leaveLimitsOf,
  msUntilKill,
  waitMsMax,
  withStopRequest,
} from "../../../../src/auto/hand-over/ending.ts";
import {
  cancellingSignals,
  noSignal,
  type SignalEffect,
  type SignalInput,
  type StopSignal,
  stepSignal,
} from "../../../../src/auto/hand-over/signals.ts";

describe("the grace period", () => {
  const time = { graceMs: 10_000, stopAtMs: 1_000, restore: true };

  it("starts at the first request to stop", () => {
    const first = withStopRequest({ graceMs: 10_000, stopAtMs: null }, 1_000);
    expect(msUntilKill(withStopRequest(first, 4_000), 5_000)).to.equal(6_000);
  });

  it("starts again if the process has outlived it, or the clock was set back", () => {
    expect([msUntilKill(time, 11_000), msUntilKill(time, 0)]).to.eql([10_000, 10_000]);
  });

  it("ends the wait for a successor when the final backup has to start", () => {
    expect(leaveLimitsOf(20_000, time, 8_000)).to.include({ waitMsMax: 1_500, extendedMsMax: 1_500 });
    expect(leaveLimitsOf(20_000, time, 8_000, 500)).to.include({ waitMsMax: 500, extendedMsMax: 500 });
  });

  it("gives a wait half of what remains, and never more than usual", () => {
    const waits = [waitMsMax(20_000, time, 1_000), waitMsMax(20_000, time, 9_000), waitMsMax(3_000, time, 1_000)];
    expect(waits).to.eql([5_000, 1_000, 3_000]);
  });

  it("gives the app's own work a quarter of what remains, with or without a final backup", () => {
    for (const restore of [true, false]) {
      const waits = [1_000, 7_000].map((wallMs) => drainMsMax(10_000, { ...time, restore }, wallMs));
      expect(waits).to.eql([2_500, 1_000]);
    }
    expect(drainMsMax(10_000, { ...time, graceMs: 60_000 }, 1_000)).to.equal(10_000);
  });

  it("gives that work 2 s before a final backup if it is unknown, and else the usual time", () => {
    const waits = [true, false].map((restore) => drainMsMax(10_000, { ...time, graceMs: undefined, restore }, 1_000));
    expect(waits).to.eql([2_000, 10_000]);
  });

  it("shortens no wait without grace or without restore", () => {
    for (const change of [{ graceMs: undefined }, { restore: false }])
      expect(waitMsMax(20_000, { ...time, ...change }, 1_000)).to.equal(20_000);
  });
});

describe("a final backup", () => {
  it("is due for the directory's owner with restore, unless it has handed over or is a copy", () => {
    const due = { restore: true, isOwner: true, isHandedOver: false, isCopy: false };
    expect(isFinalBackupDue(due)).to.equal(true);
    for (const [name, value] of Object.entries(due))
      expect(isFinalBackupDue({ ...due, [name]: !value }), name).to.equal(false);
  });
});

describe("a second stop signal", () => {
  function effectsOf(second: StopSignal, afterMs: number, given: Partial<SignalInput> = {}): SignalEffect[] {
    const input = { isHandled: false, isClosing: false, isTerminal: false, ...given };
    const first = stepSignal(noSignal, { ...input, signal: "SIGTERM", nowMs: 0 });
    return [first.effect, stepSignal(first.state, { ...input, signal: second, nowMs: afterMs }).effect];
  }

  it("changes nothing if it is SIGTERM outside a terminal, or follows the first closely", () => {
    expect(effectsOf("SIGTERM", 5_000)).to.eql(["end", "none"]);
    expect(effectsOf("SIGINT", 199, { isTerminal: true })).to.eql(["end", "none"]);
  });

  it("ends the process if it is SIGINT, or comes in a terminal", () => {
    expect(effectsOf("SIGINT", 200)).to.eql(["end", "raise"]);
    expect(effectsOf("SIGTERM", 200, { isTerminal: true })).to.eql(["end", "raise"]);
  });

  it("lets close() finish its work after a once listener has taken the first", () => {
    const input = { signal: "SIGTERM", isTerminal: false } as const;
    const first = stepSignal(noSignal, { ...input, nowMs: 0, isHandled: true, isClosing: false });
    const second = stepSignal(first.state, { ...input, nowMs: 900, isHandled: false, isClosing: true });
    expect([first.effect, second.effect, second.state.isForced]).to.eql(["leave", "end", false]);
  });

  it("follows the same rules while the main thread blocks", () => {
    const signalled = { ...noSignal, firstAtMs: 0 };
    expect(cancellingSignals(signalled, 199, true)).to.eql([]);
    expect(cancellingSignals(signalled, 200, true)).to.eql(["SIGTERM", "SIGINT"]);
    expect(cancellingSignals(signalled, 200, false)).to.eql(["SIGINT"]);
    expect(cancellingSignals(noSignal, 200, true)).to.eql(["SIGINT"]);
  });
});
