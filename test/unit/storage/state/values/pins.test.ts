import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../../scripts/stage/random.ts";
import { createCounterMemory, SharedCounters } from "../../../../../src/actors/runtime/shared-counters.ts";
import {
  advanceEpoch,
  isPinnedIn,
  localValueCells,
  type Pin,
  publishedPins,
  type ValueCells,
} from "../../../../../src/storage/state/values/pins.ts";
import { testSeed } from "../../../../support/host/seed.ts";

const epochs = 60;
const allEpochs = Array.from({ length: epochs + 1 }, (_, epoch) => epoch);

function pinnedIn({ pinnedEpochs }: ValueCells): number[] {
  return allEpochs.filter((from) => isPinnedIn(pinnedEpochs, { from, to: from + 1 }));
}

/** Opens and closes readers at random. After each epoch, `check` gets the epochs in which the open ones started. */
function run(cells: ValueCells, seed: number, check: (started: number[]) => void): void {
  const random = new Random(seed);
  const readers: { readonly pin: Pin; readonly epoch: number }[] = [];
  for (let epoch = 0; epoch < epochs; epoch = advanceEpoch(cells)) {
    for (let count = random.below(3); count > 0; count--) {
      const pin = publishedPins(cells).add();
      pin.narrow();
      readers.push({ pin, epoch });
    }
    if (readers.length > 0 && random.below(3) > 0) readers.splice(random.below(readers.length), 1)[0]?.pin.release();
    check([...new Set(readers.map((reader) => reader.epoch))]);
  }
  for (const { pin } of readers) pin.release();
  expect(pinnedIn(cells)).to.deep.equal([]);
}

describe("the pins of ingress", () => {
  const seed = testSeed;

  it(`show the store exactly the epochs in which open readers started (seed ${seed})`, () => {
    const memory = createCounterMemory();
    const store = new SharedCounters(memory);
    run(new SharedCounters(memory), seed, (started) => expect(pinnedIn(store)).to.deep.equal(started));
  });

  it(`cover every reader when their table is full (seed ${seed})`, () => {
    const cells = localValueCells(2);
    run(cells, seed, (started) => expect(pinnedIn(cells)).to.include.members(started));
  });

  it("include all later epochs until a view is taken, without extending older pins", () => {
    const cells = localValueCells();
    publishedPins(cells).add().narrow();
    cells.set("valueEpoch", epochs - 2);
    const pin = publishedPins(cells).add();
    expect(pinnedIn(cells)).to.deep.equal([0, epochs - 2, epochs - 1, epochs]);
    advanceEpoch(cells);
    pin.narrow();
    expect(pinnedIn(cells)).to.deep.equal([0, epochs - 2, epochs - 1]);
  });
});
