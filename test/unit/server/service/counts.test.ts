import { rejects } from "node:assert/strict";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { ReadViewClosedError } from "../../../../src/kv/state-view.ts";
import { RangeCounts } from "../../../../src/server/service/ranges/counts.ts";
import { MemoryView } from "../../../support/server/memory-view.ts";

const keys = 5000;
const stepRows = 512;
const timeout = new Error("timeout");
const keyAt = (at: number): Uint8Array => Buffer.from(String(10_000 + at));
const rangeOf = (from: number, to: number) => ({ from: keyAt(from), to: keyAt(to) });

describe("service: counts", () => {
  let state: MemoryView;
  let counts: RangeCounts;

  const apply = (operation: Operation): number => state.apply({ origin: 1, sequence: 1, operation }).revision;

  function put(from: number, to: number, valueBytes = 1): number {
    const value = Buffer.alloc(valueBytes);
    return apply({
      kind: "putAll",
      pairs: Array.from({ length: to - from }, (_, at) => ({ key: keyAt(from + at), value })),
    });
  }

  /** Undefined if the count needs more than `steps`. */
  async function count(
    from: number,
    to: number,
    { steps = Infinity, revision = state.revision(), leadSteps = 0, onPause = (): void => undefined } = {},
  ): Promise<number | undefined> {
    const view = state.readView();
    let taken = 0;
    const pause = async (): Promise<void> => {
      onPause();
      if (++taken >= steps) throw timeout;
    };
    Object.assign(state, { scannedRows: 0, seeks: 0 });
    try {
      return await counts.count({ view, pause }, rangeOf(from, to), revision, leadSteps);
    } catch (error) {
      if (error !== timeout) throw error;
      return undefined;
    } finally {
      expect(state.openCursors).to.equal(0);
      await view.close();
    }
  }

  async function countWithRetries(from: number, to: number, afterTry?: () => void): Promise<number | undefined> {
    expect(await count(from, to, { steps: 2 }), "the first try").to.equal(undefined);
    let result: number | undefined;
    for (let tries = 0; tries < 10 && result === undefined; tries++) {
      afterTry?.();
      result = await count(from, to, { steps: 2 });
    }
    return result;
  }

  beforeEach(() => {
    [state, counts] = [new MemoryView(), new RangeCounts()];
    put(0, keys);
  });

  it("with a suffix read only what a range has lost at its start", async () => {
    const countFrom = async (from: number): Promise<number[]> => {
      const view = state.readView();
      state.scannedRows = 0;
      const source = { view, pause: async () => undefined };
      const found = await counts.endingWith(Buffer.from("0")).countEach(source, [rangeOf(from, keys)], view.revision);
      await view.close();
      return [...found, state.scannedRows];
    };
    expect(await countFrom(0)).to.deep.equal([500, keys]);
    expect(await countFrom(20)).to.deep.equal([498, 20]);
  });

  it("read only a small range at either end of a counted one, and no history", async () => {
    await count(0, keys);
    put(0, 500);
    for (const from of [0, keys - 50])
      expect([await count(from, from + 50), state.scannedRows, state.seeks]).to.deep.equal([50, 50, 1]);
  });

  it("read about twice the smaller part of a counted range", async () => {
    for (const [to, leadSteps, rowsMax] of [
      [1000, 0, 1000 + 2 * stepRows],
      [keys - 50, 0, 50 + stepRows],
      [keys - 1000, 4, 1000],
      [50, 4, 50 + 4 * stepRows],
    ] as const) {
      counts = new RangeCounts();
      counts.remember(rangeOf(0, keys), 1, keys);
      expect(await count(0, to, { leadSteps })).to.equal(to);
      expect(state.scannedRows).to.be.at.most(rowsMax);
      expect(state.seeks).to.be.at.most(2);
    }
  });

  it("scan the range if the history since a larger count is too long", async () => {
    await count(0, 200);
    for (let round = 0; round < 10; round++) put(0, 200, 200);
    expect(await count(0, 150, { leadSteps: 1000 })).to.equal(150);
    expect(state.scannedRows).to.be.above(150);
  });

  for (const [name, from, to] of [
    ["nothing", 0, 0],
    ["its start", 0, 200],
    ["its end", 1800, 3000],
    ["a larger range", 0, keys],
  ] as const)
    it(`continue a cancelled scan beside writes, if ${name} was counted before`, async () => {
      await count(from, to);
      let deleted = 0;
      const result = await countWithRetries(0, 3000, () =>
        apply({ kind: "deleteRange", range: rangeOf(0, ++deleted) }),
      );
      expect(result).to.equal(3000 - deleted);
    });

  for (const steps of [Infinity, 5])
    it(`read each row once if a retry arrives while the first try runs for ${steps} steps`, async () => {
      const view = state.readView();
      const start = (pause: () => Promise<void>) => counts.count({ view, pause }, rangeOf(0, keys), view.revision);
      let retry: Promise<number> | undefined;
      let taken = 0;
      const first = start(async () => {
        retry ??= start(async () => undefined);
        if (++taken >= steps) throw timeout;
      });
      await Promise.allSettled([first]);
      expect([await retry, state.scannedRows]).to.deep.equal([keys, keys]);
      await view.close();
    });

  it("continue a cancelled pass over the history", async () => {
    put(0, keys, 200);
    await count(0, keys);
    for (let at = 0; at < 4000; at += 200) apply({ kind: "deleteRange", range: rangeOf(at, at + 200) });
    expect(await countWithRetries(0, keys)).to.equal(keys - 4000);
  });

  it("fail if the state is replaced while both parts are read", async () => {
    await count(0, keys);
    await rejects(count(0, 2500, { onPause: () => state.cutScans() }), ReadViewClosedError);
  });

  describe("of several ranges", () => {
    const ranges = [rangeOf(0, 2000), rangeOf(2000, 3500), rangeOf(1000, keys), rangeOf(7, 10)];

    it("take a pause of their own for each step", async () => {
      const view = state.readView();
      let [pausing, pausingMax] = [0, 0];
      const pause = async (): Promise<void> => {
        pausingMax = Math.max(pausingMax, ++pausing);
        await new Promise(setImmediate);
        pausing--;
      };
      expect(await counts.countEach({ view, pause }, ranges, state.revision())).to.deep.equal([2000, 1500, 4000, 3]);
      expect(pausingMax).to.equal(1);
      await view.close();
    });

    it("all end before they report a failure", async () => {
      const view = state.readView();
      await rejects(
        counts.countEach({ view, pause: () => Promise.reject(timeout) }, ranges, state.revision()),
        timeout,
      );
      expect(state.openCursors).to.equal(0);
      await view.close();
    });
  });

  it("match a model, whatever was counted, cancelled and written before (seed 5)", async () => {
    const random = new Random(5);
    const present = Array.from({ length: keys }, () => true);
    const states = new Map([[1, [...present]]]);
    for (let round = 0; round < 200; round++) {
      if (round % 40 === 0) counts = new RangeCounts();
      if (round % 3 === 0) {
        const start = random.below(keys - 100);
        const [end, isPut] = [start + 100, random.below(2) === 0];
        const written = isPut ? put(start, end, 200) : apply({ kind: "deleteRange", range: rangeOf(start, end) });
        states.set(written, [...present.fill(isPut, start, end)]);
      }
      const [from, to] = [random.pick([0, 900, random.below(keys)]), random.pick([keys, 3000, random.below(keys)])];
      const revision = random.pick([...states.keys()].slice(-3));
      const options = { revision, leadSteps: random.below(3) };
      await count(from, to, { ...options, steps: 1 + random.below(4) });
      if (round % 2 === 0) continue;
      const expected = states.get(revision)?.slice(from, to).filter(Boolean).length;
      expect(await count(from, to, options), `round ${round}`).to.equal(expected);
    }
  });
});
