/**
 * @module
 * A slow write is blamed on the thread pool only if a probe waits too.
 */

import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { describe, it } from "mocha";
import { PoolWatch } from "../../../../src/actors/store/pool-watch.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";

describe("the watch of the thread pool", () => {
  const fakeClock = fakeClocks();
  const setUp = () => {
    const warnings: string[] = [];
    const probes: (() => void)[] = [];
    const watch = new PoolWatch(
      (message) => warnings.push(message),
      (onDone) => probes.push(onDone),
    );
    return { clock: fakeClock(), warnings, probes, watch };
  };

  it("sends no probe for a write that ends in time", () => {
    const { clock, probes, watch } = setUp();
    const end = watch.watchWrite();
    clock.tick(999);
    end();
    clock.tick(10_000);
    expect(probes).to.deep.equal([]);
  });

  it("does not blame the pool for a slow disk, even if the probe's result comes after the timer", async () => {
    const { clock, warnings, probes, watch } = setUp();
    watch.watchWrite();
    clock.tick(10_000);
    for (const onDone of probes) onDone();
    await setImmediate();
    expect([probes.length, warnings]).to.deep.equal([1, []]);
  });

  it("names the cause and the remedy, once a minute", async () => {
    const { clock, warnings, watch } = setUp();
    const counts: number[] = [];
    for (const ms of [2_000, 58_000, 2_000]) {
      watch.watchWrite();
      clock.tick(ms);
      await setImmediate();
      counts.push(warnings.length);
    }
    expect(counts).to.deep.equal([1, 1, 2]);
    expect(warnings[0]).to.match(/thread pool.*UV_THREADPOOL_SIZE/);
  });
});
