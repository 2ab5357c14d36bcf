/**
 * @module
 * Watches that are disconnected, and watchers that stall while others write.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { afterRevision, type ChangePosition } from "../../../src/kv/rows/keys.ts";
import { rangeOfPrefix } from "../../../src/kv/transaction.ts";
import { EventStream } from "../../../src/server/http/watch/event.ts";
import { Backlogs } from "../../../src/server/service/watch/backlogs.ts";
import { CatchUpBudget } from "../../../src/server/service/watch/catch-up-budget.ts";
import { WatchFeed } from "../../../src/server/service/watch/feed.ts";
import { WatchHistory } from "../../../src/server/service/watch/history.ts";
import { Watcher } from "../../../src/server/service/watch/watcher.ts";
import { HistoryDouble, SinkDouble } from "../../support/server/watch-double.ts";
import { untilTrue } from "../../support/until.ts";

const bytesMax = 4000;

let history: HistoryDouble;
let feed: WatchFeed;
let behind: WatchHistory;
let backlogs: Backlogs;
const watchers: Watcher[] = [];

beforeEach(() => {
  history = new HistoryDouble();
  feed = new WatchFeed(history.backend, (watcher) => behind.catchUp(watcher));
  backlogs = new Backlogs({ bytesMax, totalBytesMax: 3 * bytesMax });
  behind = new WatchHistory(history.backend, feed, new CatchUpBudget(1.5 * bytesMax));
});

afterEach(() => {
  for (const watcher of watchers) leave(watcher);
  watchers.length = 0;
  expect(history.failures).to.deep.equal([]);
});

function leave(watcher: Watcher): void {
  feed.leave(watcher);
  watcher.close();
}

function watchAfter(after: ChangePosition): { readonly sink: SinkDouble; readonly watcher: Watcher } {
  const sink = new SinkDouble();
  const request = {
    ranges: [{ key: null, range: rangeOfPrefix(Buffer.from("")) }],
    after: null,
    maxAgeMs: Number.POSITIVE_INFINITY,
  };
  const watcher = new Watcher(request, after, new EventStream(sink, false), backlogs, { events: 0, lagged: 0 });
  watchers.push(watcher);
  behind.catchUp(watcher);
  return { sink, watcher };
}

function command(...keys: readonly string[]): void {
  history.command(...keys.map((key) => [key, "v"] as const));
  feed.wake();
}

/** The position of the event with this id, as a reconnecting client sends it. */
function positionOf(event: string): ChangePosition {
  const [revision = "", ordinal] = (event.split(" ")[0] ?? "").split(".");
  if (ordinal === undefined) return afterRevision(Number(revision));
  return { revision: Number(revision), ordinal: Number(ordinal) - 1 };
}

describe("a watch that is disconnected, even in the middle of a command", () => {
  it("resumes after the last event that arrived, wherever that was, without gaps or duplicates", async () => {
    const written = [["a", "b", "c"], ["d"], ["e", "f"], Array.from({ length: 20 }, (_, at) => `k${at}`), ["z"]];
    for (const keys of written) command(...keys);
    const { sink: whole } = watchAfter(afterRevision(0));
    const count = written.flat().length;
    await untilTrue("all events", () => whole.events.length === count);
    for (let cut = 1; cut < count; cut += 1) {
      const last = whole.events[cut - 1] ?? "";
      const { sink, watcher } = watchAfter(positionOf(last));
      await untilTrue(`the rest after ${last}`, () => sink.events.length >= count - cut);
      expect(sink.events, `after ${last}`).to.deep.equal(whole.events.slice(cut));
      leave(watcher);
    }
  });
});

describe("a watcher that stalls while others write", () => {
  it("is buffered only up to its limit, is told where to resume, and then gets every event once", async () => {
    const { sink: fast } = watchAfter(afterRevision(0));
    const { sink: live } = watchAfter(afterRevision(0));
    live.stalled = true;
    const write = async (): Promise<void> => {
      const before = fast.events.length;
      for (let at = 0; at < 40; at += 1) command("k", "l");
      await untilTrue("all events at who reads", () => fast.events.length === before + 80);
    };
    await write();
    await untilTrue("the end of who does not", () => live.ended);
    expect(live.writableLength).to.be.within(bytesMax, bytesMax + 500);
    const [, resume] = /^\d+ lagged (\d+)$/.exec(live.events.at(-1) ?? "") ?? [];
    expect(live.events.slice(0, -1)).to.deep.equal(fast.events.slice(0, 2 * Number(resume)));

    // After reconnecting it stalls again: missed events are read only as fast as it consumes them.
    const { sink: late } = watchAfter(afterRevision(Number(resume)));
    late.stalled = true;
    await write();
    expect(late.writableLength).to.be.at.most(bytesMax + 500);
    expect(late.ended).to.equal(false);
    late.drain();
    const rest = fast.events.slice(2 * Number(resume));
    await untilTrue("the rest", () => late.events.length >= rest.length);
    expect(late.events).to.deep.equal(rest);
  });
});
