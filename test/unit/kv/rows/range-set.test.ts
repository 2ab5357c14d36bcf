import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { RangeSet } from "../../../../src/kv/rows/range-set.ts";
import { isInRange } from "../../../../src/kv/transaction.ts";

const keys = Array.from({ length: 24 }, (_, byte) => Uint8Array.of(byte));
const key = fc.constantFrom(...keys);
const range = fc.record({ from: key, to: fc.option(key, { freq: 20 }) });

describe("a set of ranges", () => {
  it("has the keys of the ranges that were added, and finds the first one in any range", async () => {
    await fc.assert(
      fc.property(fc.array(range, { maxLength: 8 }), range, (added, wanted) => {
        const set = new RangeSet();
        for (const each of added) set.add(each);
        const held = keys.filter((one) => added.some((each) => isInRange(one, each)));
        expect(keys.filter((one) => set.has(one))).to.deep.equal(held);
        expect(set.firstIn(wanted)).to.deep.equal(held.find((one) => isInRange(one, wanted)));
      }),
      { numRuns: 500 },
    );
  });
});
