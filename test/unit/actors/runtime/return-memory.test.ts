import { expect } from "chai";
import { describe, it } from "mocha";
import { beginCollection, CollectionSchedule, closedPort } from "../../../../src/actors/runtime/return-memory.ts";
import { collectGarbage } from "../../../support/garbage.ts";

describe("memory that is given back", () => {
  it("V8 frees the buffers that a thread has let go of, although nothing else is allocated", async () => {
    // A collection that is under way would miss what is made during it.
    await collectGarbage();
    const freed = letGoOf(32);
    beginCollection(closedPort(), "buffers");
    await freed;
  });

  it("V8 frees the little that is left after a load", async () => {
    await collectGarbage();
    const freed = letGoOf(1);
    beginCollection(closedPort(), "full");
    await freed;
  });

  it("is asked for twice after a load, and by threads other than raft's also while they have little to do", () => {
    const periods = [0.5, 0.1, 0.01, 0.01, 0.01, 0.01].map((share) => [share, 32, 20]);
    expect(due(periods, false)).to.equal("none buffers full buffers full buffers");
    expect(due(periods, true)).to.equal("none none full none full none");
  });

  it("is not asked for after a load that has left little, but once such loads add up", () => {
    const periods = [...rest(4, 20), [0.5, 2, 24], ...rest(1, 24), [0.5, 2, 32], ...rest(1, 32)];
    expect(due(periods, true)).to.equal("full none full none none none none full");
  });

  it("is asked for again if much has outlived the first collection, as the buffers of a slow client do", () => {
    const periods = [...rest(4, 20), [0.5, 2, 170], ...rest(3, 170)];
    expect(due(periods, true)).to.equal("full none full none none full none full");
  });

  it("what makes V8 do so is gone at once", () => {
    const { arrayBuffers } = process.memoryUsage();
    const closed = closedPort();
    for (let times = 0; times < 10; times += 1) beginCollection(closed, "full");
    expect(process.memoryUsage().arrayBuffers - arrayBuffers).to.be.lessThan(1024 * 1024);
  });
});

function rest(periods: number, mebibytes: number): number[][] {
  return Array.from({ length: periods }, () => [0, 2, mebibytes]);
}

/** Of each period: the share that was busy, the MiB for new objects, and the other MiB. */
function due(periods: number[][], onlyAfterLoads: boolean): string {
  const schedule = new CollectionSchedule(onlyAfterLoads);
  return periods
    .map(([share = 0, young = 0, other = 0]) =>
      schedule.onPeriod(share, { youngBytes: young << 20, otherBytes: other << 20 }),
    )
    .join(" ");
}

/** Resolves once all of so many MiB have been collected. */
function letGoOf(mebibytes: number): Promise<void> {
  return new Promise((resolve) => {
    let left = mebibytes;
    const registry = new FinalizationRegistry<undefined>(() => {
      left -= 1;
      if (left === 0) resolve();
    });
    registries.add(registry);
    for (let made = 0; made < mebibytes; made += 1) registry.register(new Uint8Array(1024 * 1024), undefined);
  });
}

/** A registry that is collected itself tells nothing. */
const registries = new Set<object>();
