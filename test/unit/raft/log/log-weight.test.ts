import { expect } from "chai";
import { describe, it } from "mocha";
import {
  addWeight,
  compactWeight,
  createWeight,
  indexWithin,
  truncateWeight,
} from "../../../../src/raft/log/log-weight.ts";
import { createRandom, drawBelow } from "../../../../src/raft/random.ts";

const stepBytes = 256 * 1024;

describe("the size estimate of a log", () => {
  it("finds the index from which the entries fit a limit, to within one step, however the log has changed", () => {
    for (let seed = 1; seed <= 30; seed += 1) {
      const random = createRandom(seed);
      const weight = createWeight(0, 0, 0);
      let [start, sizes]: [number, number[]] = [0, []];
      for (let change = 0; change < 400; change += 1) {
        const what = drawBelow(random, 20);
        if (what === 0 && sizes.length > 0) {
          const kept = drawBelow(random, sizes.length);
          sizes = sizes.slice(0, kept);
          truncateWeight(weight, start + kept + 1);
        } else if (what === 1 && sizes.length > 0) {
          const dropped = drawBelow(random, sizes.length);
          sizes = sizes.slice(dropped);
          start += dropped;
          compactWeight(weight, start);
        } else {
          const bytes = drawBelow(random, 2) === 0 ? drawBelow(random, 200) : drawBelow(random, 400_000);
          sizes.push(bytes);
          addWeight(weight, start + sizes.length, bytes);
        }
        const last = start + sizes.length;
        const bytesMax = drawBelow(random, 3_000_000);
        const found = Math.max(start, indexWithin(weight, last, bytesMax));
        const kept = sizes.slice(found - start).reduce((sum, bytes) => sum + bytes, 0);
        const more = found > start ? kept + (sizes[found - start - 1] ?? 0) : Number.POSITIVE_INFINITY;
        expect(kept, `seed ${seed}, change ${change}`).to.be.at.most(bytesMax + 2 * stepBytes + 400_000);
        expect(more, `seed ${seed}, change ${change}`).to.be.above(bytesMax - 2 * stepBytes - 400_000);
      }
    }
  });

  it("assumes that the entries found at startup have equal sizes", () => {
    expect(indexWithin(createWeight(100, 200, 1_000), 200, 500)).to.equal(150);
    expect(indexWithin(createWeight(100, 200, 1_000), 180, 0)).to.equal(180);
  });
});
