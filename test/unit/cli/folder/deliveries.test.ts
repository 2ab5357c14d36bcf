/**
 * @module
 * When `balsa follow` delivers, on a manual clock and a cluster in memory.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Deliveries } from "../../../../src/cli/settings/deliveries.ts";
import { FollowedFolder } from "../../../../src/cli/settings/followed-folder.ts";
import { memoryCluster } from "../../../../src/testing/index.ts";
import { ManualClock } from "../../../../src/testing/manual-clock.ts";

describe("the deliveries of balsa follow", () => {
  let clock: ManualClock;
  let deliveries: Deliveries;
  let stop: AbortController;
  let ended: Promise<void>;
  /** The seconds at which deliveries have started. */
  let starts: number[];
  let lines: string[];
  let outcome: { readonly ms: number; readonly failure?: string };

  function start(first: typeof outcome): void {
    outcome = first;
    const startMs = clock.monotonic();
    const deliver = (): Promise<string | undefined> => {
      starts.push((clock.monotonic() - startMs) / 1_000);
      const { ms, failure } = outcome;
      return new Promise((resolve) => (ms === 0 ? resolve(failure) : clock.setTimer(ms, () => resolve(failure))));
    };
    deliveries = new Deliveries({ deliver, notify: (line) => lines.push(line), clock });
    ended = deliveries.run(stop.signal);
  }

  async function changeAfter(...pauses: readonly number[]): Promise<void> {
    for (const ms of pauses) {
      await clock.advance(ms);
      deliveries.onChange();
    }
  }

  beforeEach(() => {
    [clock, stop, starts, lines] = [new ManualClock(0), new AbortController(), [], []];
  });

  afterEach(async () => {
    stop.abort();
    await clock.advance(60_000);
    await ended;
    await clock.close();
  });

  it("come at the start, 1 s after the last change, and at most 5 s after the first", async () => {
    start({ ms: 0 });
    await changeAfter(200_000, 500, 500);
    await changeAfter(9_000, ...Array(8).fill(900));
    await clock.advance(200_000);
    expect([starts, lines]).to.deep.equal([[0, 202, 215, 218.2], []]);
  });

  it("never overlap, and changes during one cause one more, with a notice after 10 s", async () => {
    start({ ms: 30_000 });
    outcome = { ms: 5_000 };
    await changeAfter(2_000, 1_000, 1_000);
    await clock.advance(7_900);
    expect(lines).to.deep.equal([]);
    await changeAfter(19_100);
    await clock.advance(200_000);
    expect(starts).to.deep.equal([0, 30, 35]);
    expect(lines).to.deep.equal(["changes have waited 10 s for the running delivery, and follow when it ends"]);
  });

  it("are repeated after a failure with a pause that doubles up to a minute, and that a change ends", async () => {
    start({ ms: 0, failure: "it failed" });
    await changeAfter(200_000);
    await clock.advance(2_000);
    outcome = { ms: 0 };
    await clock.advance(200_000);
    expect(starts).to.deep.equal([0, 1, 3, 7, 15, 31, 63, 123, 183, 201, 202, 204]);
    expect(lines).to.have.length(11).and.include("it failed; trying again in 60 s");
  });

  it("end after the running one", async () => {
    start({ ms: 5_000, failure: "it failed" });
    await changeAfter(1_000);
    stop.abort();
    await clock.advance(60_000);
    expect([starts, lines]).to.deep.equal([[0], ["it failed"]]);
  });
});

describe("the changes that balsa follow notices", () => {
  it("include neither an equal value, nor a skipped key", async () => {
    await using cluster = await memoryCluster();
    const { client } = cluster;
    const stop = new AbortController();
    let changes = 0;
    const notices: string[] = [];
    const listener = { onChange: () => (changes += 1), notify: (line: string) => notices.push(line) };
    await new FollowedFolder(client, "c/", stop.signal, listener).load();
    const steps: [key: string, value: string | null, isChange: boolean][] = [
      ["c/a", "1", true],
      ["c/a", "1", false],
      ["c/a", "2", true],
      ["c/a", null, true],
      ["c/.r", "1", false],
      ["c/.r", "2", false],
      ["c/.r", null, false],
      ["c/d/", "", false],
      ["c/d/", "1", true],
      ["c/d/", "", true],
      ["c/d/", null, false],
    ];
    for (const [key, value, isChange] of steps) {
      changes = 0;
      await (value === null ? client.delete(key) : client.put(key, value));
      await cluster.advance(0);
      expect(changes, `${key} ${value}`).to.equal(Number(isChange));
    }
    expect(notices).to.have.length(3);
    stop.abort();
  });
});
