import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { type ServerClock, systemServerClock } from "../../../src/base/async/server-clock.ts";
import type { Operation } from "../../../src/kv/command.ts";
import { KeyCount } from "../../../src/server/key-count.ts";
import { MemoryView } from "../../support/server/memory-view.ts";

describe("the metric balsa_keys", () => {
  let state: MemoryView;
  let count: KeyCount;
  let nowMs: number;
  let errors: unknown[];
  /** Runs between two steps of a count. */
  let onPause: () => void;

  const clock: ServerClock = {
    ...systemServerClock,
    monotonic: () => nowMs,
    // A scrape waits for the whole count, however busy the machine is.
    setTimer: (_ms, callback) => systemServerClock.setTimer(60_000, callback),
    defer: (callback) => {
      onPause();
      setImmediate(callback);
    },
  };
  const apply = (operation: Operation): number => state.apply({ origin: 1, sequence: 1, operation }).revision;
  const remove = (key: string): number =>
    apply({ kind: "deleteRange", range: { from: Buffer.from(key), to: Buffer.from(`${key}\0`) } });

  async function scrape(): Promise<number | undefined> {
    await count.refresh(state, (cause) => errors.push(cause));
    return count.family.samples[0]?.value;
  }

  beforeEach(() => {
    [state, count, nowMs, errors] = [new MemoryView(), new KeyCount(clock), 0, []];
    onPause = () => undefined;
    const pairs = Array.from({ length: 600 }, (_, at) => ({ key: Buffer.from(`k${at}`), value: Buffer.from("v") }));
    apply({ kind: "putAll", pairs });
  });

  it("is correct after the changes since the last count were compacted", async () => {
    expect(await scrape()).to.equal(600);
    remove("k1");
    apply({ kind: "compact", revision: remove("k2") });
    expect(await scrape()).to.equal(598);
  });

  it("reads only the history after the first count, until that is longer than a scan", async () => {
    await scrape();
    remove("k1");
    remove("k2");
    state.scannedRows = 0;
    expect(await scrape()).to.equal(598);
    expect(state.scannedRows).to.be.at.most(2);
    const pairs = Array.from({ length: 100 }, (_, at) => ({ key: Buffer.from(`n${at}`), value: Buffer.alloc(200) }));
    for (let round = 0; round < 30; round++) apply({ kind: "putAll", pairs });
    remove("k3");
    expect(await scrape()).to.equal(697);
    expect(state.scannedRows).to.be.above(697);
  });

  it("starts again if the state is replaced or closed during a count", async () => {
    onPause = () => state.cutScans();
    expect(await scrape()).to.equal(undefined);
    expect(state.openViews).to.equal(0);
    onPause = () => undefined;
    expect(await scrape()).to.equal(600);
    expect(errors).to.deep.equal([]);
  });

  it("waits twenty times as long as a slow count took", async () => {
    onPause = () => {
      nowMs = 1_000;
    };
    expect(await scrape()).to.equal(600);
    remove("k1");
    nowMs = 20_999;
    expect(await scrape()).to.equal(600);
    nowMs = 21_000;
    expect(await scrape()).to.equal(599);
  });
});
