import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { Siblings } from "../../../../src/auto/hand-over/siblings.ts";

describe("Siblings", () => {
  let root: string;

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "balsa-siblings-"));
    mkdirSync(join(root, "auto"));
  });

  afterEach(() => rmSync(root, { recursive: true }));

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
});
