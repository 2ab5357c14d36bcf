import { expect } from "chai";
import { isFinalBackupDue } from "../../../../src/auto/hand-over/ending.ts";
import {
  cancellingSignals,
  noSignal,
  type SignalEffect,
  type SignalInput,
  type StopSignal,
  stepSignal,
} from "../../../../src/auto/hand-over/signals.ts";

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
