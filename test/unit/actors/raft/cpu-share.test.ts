import { expect } from "chai";
import { describe, it } from "mocha";
import { type CpuProbe, measureCpuShare } from "../../../../src/actors/raft/cpu-share.ts";

/** A process whose threads together get this share of a core. */
function hostWith(share: number): CpuProbe {
  let usedMs = 0;
  return { nowMs: () => usedMs / share, usedMs: () => usedMs, work: async () => void (usedMs += 5) };
}

describe("the share of a core", () => {
  it("is what the process gets within half a second", async () => {
    expect(await measureCpuShare(0.75, hostWith(0.25))).to.equal(0.25);
  });

  it("is measured no longer once it is enough", async () => {
    const host = hostWith(2);
    expect(await measureCpuShare(0.75, host)).to.equal(0.75);
    expect(host.usedMs()).to.equal(375);
  });

  it("is not lowered by neighbours that are busy for a second", async () => {
    const host = hostWith(1);
    const nowMs = (): number => host.usedMs() + Math.min(500, host.usedMs());
    expect(await measureCpuShare(0.75, { ...host, nowMs })).to.equal(0.75);
  });

  it("counts as enough if it cannot be measured", async () => {
    const work = (): Promise<void> => Promise.reject(new Error("not supported"));
    expect(await measureCpuShare(0.75, { ...hostWith(0.25), work })).to.equal(0.75);
  });

  it("is measured with work that this runtime can do", async () => {
    // A failed probe would return the argument.
    expect(await measureCpuShare(1_000))
      .to.be.above(0)
      .and.below(1_000);
  });
});
