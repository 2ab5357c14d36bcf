import { expect } from "chai";
import { describe, it } from "mocha";
import { measureStateBytes } from "../../../../src/actors/store/disk.ts";

describe("the size of the state for a snapshot", () => {
  it("includes the values that are deleted while LevelDB is measured", async () => {
    const storage = { currentValueBytes: 60_000, diskBytes: async () => 5 };
    const bytes = measureStateBytes(storage);
    storage.currentValueBytes = 0;
    expect(await bytes).to.equal(60_005);
  });
});
