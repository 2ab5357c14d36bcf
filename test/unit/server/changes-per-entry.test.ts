import { expect } from "chai";
import { describe, it } from "mocha";
import type { Operation } from "../../../src/kv/command.ts";
import { sampleChangesPerEntry } from "../../../src/server/changes-per-entry.ts";
import { MemoryView } from "../../support/server/memory-view.ts";

function putAll(length: number): Operation {
  return {
    kind: "putAll",
    pairs: Array.from({ length }, (_, at) => ({ key: Buffer.from(`k${at}`), value: Buffer.from("v") })),
  };
}

describe("the sampled changes per entry", () => {
  it("are the average over the whole history, including entries that change nothing", async () => {
    const state = new MemoryView();
    const sampleAfter = (entries: number, operation: Operation): Promise<number> => {
      for (let sequence = 1; sequence <= entries; sequence++) state.apply({ origin: 1, sequence, operation });
      return sampleChangesPerEntry(state);
    };
    expect(await sampleChangesPerEntry(state)).to.equal(0);
    expect(await sampleAfter(20, putAll(1))).to.equal(1);
    expect(await sampleAfter(20, putAll(39))).to.equal(20);
    expect(await sampleAfter(40, { kind: "deleteRange", range: { from: Buffer.from("z"), to: null } })).to.equal(10);
    expect(state.openViews).to.equal(0);
  });
});
