import { expect } from "chai";
import { describe, it } from "mocha";
import { MemoryRows } from "../../../../src/cluster/testing/memory-rows.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";

describe("the rows of memoryCluster", () => {
  it("read like a sorted list after any writes, and keep their views unchanged", async () => {
    let seed = 7;
    const below = (limit: number): number => {
      seed = (seed * 16_807) % 2_147_483_647;
      return seed % limit;
    };
    const anyKey = (): Uint8Array => Uint8Array.from({ length: 1 + below(3) }, () => below(6) * 51);
    const [rows, model] = [new MemoryRows(), new MemoryStateStorage()];
    for (let round = 0; round < 300; round++) {
      const [view, modelView] = [rows.view(), model.view()];
      const changes = [0, 1, 2].map(() => ({ key: anyKey(), value: below(3) === 0 ? null : anyKey() }));
      rows.write(changes);
      await model.write(changes);
      const scan = { from: anyKey(), to: anyKey(), order: below(2) === 0 ? "asc" : "desc" } as const;
      const range = { ...scan, rowsMax: 1 + below(40), bytesMax: 1 + below(200) };
      expect(await rows.read(range)).to.deep.equal(await model.read(range));
      expect(rows.get(scan.from)).to.deep.equal(model.get(scan.from));
      expect(await view.scan(scan).next(1_000)).to.deep.equal(await modelView.scan(scan).next(1_000));
    }
  });
});
