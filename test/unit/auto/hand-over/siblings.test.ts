import { mkdirSync, readdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { Siblings } from "../../../../src/auto/hand-over/siblings.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

describe("Siblings", () => {
  let root: string;

  beforeEach(() => {
    root = temporaryDirectory();
    mkdirSync(join(root, "auto"));
  });

  it("waits only once for a silent sibling, and counts it again when it offers", async () => {
    const [owner, sibling] = [new Siblings(root), new Siblings(root)];
    sibling.offer();
    expect(await owner.hasLiveOffer()).to.equal(false);
    expect(await Promise.race([owner.hasLiveOffer(), setImmediate("waits")])).to.equal(false);

    sibling.offer();
    const isLive = owner.hasLiveOffer();
    sibling.offer();
    sibling.offer();
    expect(await isLive).to.equal(true);
  });

  describe("the preference for the newest process", () => {
    const { now } = Date;
    let nowMs: number;
    let all: Siblings[];
    const folder = (): string => join(root, "auto", "siblings");

    /** Whether each process leaves the lock to another, if all offers have this age. */
    function waiting(ageMs = 0): boolean[] {
      const time = new Date(nowMs - ageMs);
      for (const name of readdirSync(folder())) utimesSync(join(folder(), name), time, time);
      return all.map((sibling) => sibling.hasNewerOffer);
    }

    beforeEach(() => {
      Date.now = () => nowMs;
      all = [1, 2, 3].map((second) => {
        nowMs = Date.UTC(2030, 0, 1, 0, 0, second);
        return new Siblings(root);
      });
    });

    afterEach(() => {
      Date.now = now;
    });

    it("passes to the next when the newest stops", () => {
      for (const sibling of all) sibling.offer();
      expect(waiting()).to.deep.equal([true, true, false]);
      all[2]?.withdraw();
      expect(waiting()).to.deep.equal([true, false, false]);
    });

    it("ends after a second of silence, and when the clock was set back", () => {
      for (const sibling of all) sibling.offer();
      expect([990, 1_000, -60_000].map((ageMs) => waiting(ageMs)[0])).to.deep.equal([true, false, false]);
    });

    it("leaves out processes that are not ready, and names without a time", () => {
      all[1]?.offer();
      for (const name of ["9999999999999999", "passed-on"]) writeFileSync(join(folder(), name), "1");
      expect(waiting()).to.deep.equal([false, false, false]);
    });
  });
});
