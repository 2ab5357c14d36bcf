import { expect } from "chai";
import { describe, it } from "mocha";
import { StartError } from "../../../../src/base/errors/balsa-error.ts";
import { operationsMax } from "../../../../src/kv/limits.ts";
import { requireClockAbove, startPositionAt } from "../../../../src/storage/snapshot/start-position.ts";

const nowMs = Date.UTC(2027, 0, 1);
const fresh = { revision: 17, appliedIndex: 20 };

describe("the start position of a restored cluster", () => {
  it("grows by 50 000 a second", () => {
    const [earlier, later] = [startPositionAt(nowMs), startPositionAt(nowMs + 1000)];
    expect([later.revision - earlier.revision, later.index - earlier.index]).to.deep.equal([50_000, 50_000]);
  });

  it("is above a cluster that earlier releases restored 99 times", () => {
    const backup = { revision: 99e12 + 1e9, appliedIndex: 99e10 + 1e9 };
    expect(() => requireClockAbove(backup, Date.UTC(2026, 0, 1))).not.to.throw();
  });

  it("must be strictly above the backup's revision and index, or the error names the clock", () => {
    const { revision, index } = startPositionAt(nowMs);
    expect(() => requireClockAbove({ revision: revision - 1, appliedIndex: index - 1 }, nowMs)).not.to.throw();
    for (const backup of [
      { ...fresh, revision },
      { ...fresh, appliedIndex: index },
    ]) {
      expect(() => requireClockAbove(backup, nowMs)).to.throw(
        StartError,
        /clock, which shows 2027-01-01T00:00:00.000Z.* before 2027-01-01T00:00:00.001Z/,
      );
    }
    const highest = { ...fresh, revision: Number.MAX_SAFE_INTEGER };
    expect(() => requireClockAbove(highest, nowMs)).to.throw(StartError, "at any time");
  });

  it("leaves room for revisions of 15 digits and exact lease ids at every time that is accepted", () => {
    const lastMs = Date.UTC(2066, 0, 1) - 1;
    requireClockAbove(fresh, lastMs);
    const { revision, index } = startPositionAt(lastMs);
    expect(revision + 6e12).to.be.below(1e15);
    expect((index + 6e12) * operationsMax).to.be.below(Number.MAX_SAFE_INTEGER);
    for (const wrongMs of [0, Date.UTC(2026, 0, 1) - 1, lastMs + 1])
      expect(() => requireClockAbove(fresh, wrongMs)).to.throw(StartError, "Set the clock");
  });
});
