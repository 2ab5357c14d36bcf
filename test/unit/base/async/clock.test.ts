import { expect } from "chai";
import { describe, it } from "mocha";
import { type Clock, systemClock, timerMsMax } from "../../../../src/base/async/clock.ts";
import { sleep } from "../../../../src/base/async/timer.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";

describe("a timer of the system's clock", () => {
  const useFakeClock = fakeClocks();

  it("fires when the monotonic time has advanced by its delay", () => {
    const time = useFakeClock();
    const startMs = systemClock.monotonic();
    const firedAfterMs: number[] = [];
    systemClock.setTimer(20, () => firedAfterMs.push(systemClock.monotonic() - startMs));
    time.tick(30);
    expect(firedAfterMs).to.deep.equal([20]);
  });

  it("waits longer than a platform timer can", () => {
    const time = useFakeClock();
    let calls = 0;
    systemClock.setTimer(2 * timerMsMax + 10, () => calls++);
    time.tick(2 * timerMsMax + 9);
    expect(calls).to.equal(0);
    time.tick(1);
    expect(calls).to.equal(1);
    expect(time.countTimers()).to.equal(0);
  });

  it("leaves nothing behind when it is cancelled in the background", () => {
    const ms = 123_456;
    const currentList = (): unknown => {
      const probe = setTimeout(() => undefined, ms);
      // Node.js links the newest timer to the list of its duration.
      const list: unknown = Reflect.get(probe, "_idleNext");
      clearTimeout(probe);
      return list;
    };
    const timer = systemClock.setTimer(ms, () => expect.fail("it fired")).unref();
    const list = currentList();
    expect(currentList()).to.equal(list);
    timer.cancel();
    expect(currentList()).not.to.equal(list);
  });

  it("can be cancelled late in a long wait", () => {
    const time = useFakeClock();
    const timer = systemClock.setTimer(Number.POSITIVE_INFINITY, () => expect.fail("it fired"));
    time.tick(3 * timerMsMax);
    expect(time.countTimers()).to.equal(1);
    timer.cancel();
    expect(time.countTimers()).to.equal(0);
  });

  it("keeps the process alive only while it is referenced", () => {
    const holding = (): number => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
    const before = holding();
    const timer = systemClock.setTimer(60_000, () => undefined);
    const counts = [holding()];
    for (const step of ["unref", "ref", "cancel"] as const) {
      timer[step]();
      counts.push(holding());
    }
    expect(counts).to.deep.equal([before + 1, before, before + 1, before]);
  });
});

describe("sleep", () => {
  it("waits on the given clock", async () => {
    const waits: number[] = [];
    const clock: Clock = {
      ...systemClock,
      setTimer: (ms, callback) => {
        waits.push(ms);
        return systemClock.setTimer(0, callback);
      },
    };
    await sleep(3_600_000, undefined, { clock });
    expect(waits).to.deep.equal([3_600_000]);
  });
});
