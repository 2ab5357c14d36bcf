import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import type { ChunkRow } from "../../../../src/kv/rows/history.ts";
import { afterRevision, successorOf } from "../../../../src/kv/rows/keys.ts";
import { rangeOfPrefix } from "../../../../src/kv/transaction.ts";
import { EventStream, encodeProgress } from "../../../../src/server/http/watch/event.ts";
import { Backlogs } from "../../../../src/server/service/watch/backlogs.ts";
import { CatchUpBudget } from "../../../../src/server/service/watch/catch-up-budget.ts";
import { WatchFeed } from "../../../../src/server/service/watch/feed.ts";
import { WatchHistory } from "../../../../src/server/service/watch/history.ts";
import { Watcher, type WatcherOptions } from "../../../../src/server/service/watch/watcher.ts";
import { HistoryDouble, SinkDouble } from "../../../support/server/watch-double.ts";
import { untilTrue } from "../../../support/until.ts";

const bytesMax = 1000;
const pastBytesMax = 3000;

describe("watches of a node", () => {
  let history: HistoryDouble;
  let feed: WatchFeed;
  let behind: WatchHistory;
  let backlogs: Backlogs;
  const tally = { events: 0, lagged: 0 };
  const watchers: Watcher[] = [];

  beforeEach(() => {
    history = new HistoryDouble();
    feed = new WatchFeed(history.backend, (watcher) => behind.catchUp(watcher));
    backlogs = new Backlogs({ bytesMax, totalBytesMax: 3 * bytesMax });
    behind = new WatchHistory(history.backend, feed, new CatchUpBudget(pastBytesMax));
    tally.events = 0;
    tally.lagged = 0;
  });

  afterEach(() => {
    for (const watcher of watchers.splice(0)) {
      feed.leave(watcher);
      watcher.close();
    }
    expect(history.failures).to.deep.equal([]);
  });

  function watch(range: { key: string } | { prefix: string }, since: number, after = afterRevision(since)): SinkDouble {
    const sink = new SinkDouble();
    const bytes = Buffer.from("key" in range ? range.key : range.prefix);
    const keys =
      "key" in range
        ? { key: bytes, range: { from: bytes, to: successorOf(bytes) } }
        : { key: null, range: rangeOfPrefix(bytes) };
    const request: WatcherOptions = { ranges: [keys], after: null, maxAgeMs: Number.POSITIVE_INFINITY };
    const watcher = new Watcher(request, after, new EventStream(sink, false), backlogs, tally);
    watchers.push(watcher);
    behind.catchUp(watcher);
    return sink;
  }

  function command(...keys: readonly string[]): void {
    history.command(...keys.map((key) => [key, "v"] as const));
    feed.wake();
  }

  /** Waits until `sink` has as many events as `events`, and asserts that they match. */
  async function expectEvents(sink: SinkDouble, ...events: readonly string[]): Promise<void> {
    await untilTrue(`${events.length} events`, () => sink.events.length >= events.length);
    expect(sink.events).to.deep.equal(events);
  }

  it("deliver each watch's changes in order, once each, from its start position", async () => {
    command("a");
    command("b");
    const sinks = [watch({ key: "a" }, 0), watch({ prefix: "" }, 1), watch({ prefix: "b" }, 2), watch({ key: "c" }, 0)];
    command("a");
    history.command(["b", null]);
    command("b/1");
    const [a, all, b, c] = sinks;
    if (a === undefined || all === undefined || b === undefined || c === undefined) throw new RangeError("four");
    await expectEvents(all, "2 put b", "3 put a", "4 delete b", "5 put b/1");
    await expectEvents(a, "1 put a", "3 put a");
    await expectEvents(b, "4 delete b", "5 put b/1");
    await expectEvents(c);
  });

  it("mark all but the last event of a command with its position, counted over all its keys", async () => {
    const some = watch({ prefix: "b" }, 0);
    const all = watch({ prefix: "" }, 0);
    command("a", "b1", "c", "b2", "b3");
    command("b");
    await expectEvents(all, "1.1 put a", "1.2 put b1", "1.3 put c", "1.4 put b2", "1 put b3", "2 put b");
    await expectEvents(some, "1.2 put b1", "1.4 put b2", "1 put b3", "2 put b");
  });

  it("resume in the middle of a command with only its remaining events", async () => {
    command("a", "b", "c");
    command("d");
    const resumed = watch({ prefix: "" }, 0, { revision: 1, ordinal: 0 });
    await expectEvents(resumed, "1.2 put b", "1 put c", "2 put d");
    const last = watch({ prefix: "a" }, 0, { revision: 1, ordinal: 0 });
    command("a");
    await expectEvents(last, "3 put a");
  });

  it("mark the last event of a command correctly when it is read in pieces", async () => {
    const keys = Array.from({ length: 40 }, (_, at) => `k${String(at).padStart(2, "0")}`);
    const live = watch({ prefix: "" }, 0);
    const early = watch({ prefix: "k0" }, 0);
    command(...keys);
    command("z");
    const wanted = keys.map((key, at) => (at === 39 ? `1 put ${key}` : `1.${at + 1} put ${key}`));
    await expectEvents(live, ...wanted, "2 put z");
    await expectEvents(early, ...wanted.slice(0, 9), "1 put k09");
    await expectEvents(watch({ prefix: "k0" }, 0), ...wanted.slice(0, 9), "1 put k09");
  });

  it("wait for a future revision, and deliver nothing before it", async () => {
    const ahead = watch({ prefix: "" }, 2);
    const now = watch({ prefix: "" }, 0);
    command("a");
    command("b");
    command("c");
    await expectEvents(now, "1 put a", "2 put b", "3 put c");
    await expectEvents(ahead, "3 put c");
    await expectEvents(watch({ prefix: "" }, 1), "2 put b", "3 put c");
  });

  it("read nothing while there are none, and once for all of them", async () => {
    for (let at = 0; at < 10; at++) command("a");
    expect(history.reads).to.equal(0);
    const sinks = Array.from({ length: 100 }, () => watch({ key: "a" }, 10));
    command("a");
    for (const sink of sinks) await expectEvents(sink, "11 put a");
    expect(history.reads).to.equal(1);
  });

  it("wait for the shared read in flight instead of reading its changes themselves", async () => {
    watch({ prefix: "" }, 0);
    let open: () => void = () => undefined;
    history.gate = new Promise((resolve) => {
      open = resolve;
    });
    command("a");
    const sinks = Array.from({ length: 100 }, () => watch({ key: "a" }, 1));
    for (let step = 0; step < 10; step++) await setImmediate();
    expect(history.reads).to.equal(1);
    history.gate = null;
    open();
    await untilTrue("their coming", () => feed.reading === null && feed.position.revision === 1);
    command("a");
    for (const sink of sinks) await expectEvents(sink, "2 put a");
    expect(history.reads).to.equal(2);
  });

  it("deliver all missing changes once to a watch that starts during a delivery", async () => {
    const first = watch({ prefix: "" }, 0);
    let open: () => void = () => undefined;
    history.gate = new Promise((resolve) => {
      open = resolve;
    });
    command("a");
    const late = watch({ prefix: "" }, 0);
    command("b");
    history.gate = null;
    open();
    await expectEvents(first, "1 put a", "2 put b");
    await expectEvents(late, "1 put a", "2 put b");
    await expectEvents(watch({ prefix: "" }, 0), "1 put a", "2 put b");
  });

  it("end a watch that does not read its events, with the revision to resume from, while others continue", async () => {
    const slow = watch({ prefix: "" }, 0);
    const fast = watch({ prefix: "" }, 0);
    slow.stalled = true;
    let revision = 0;
    while (!slow.ended && revision < 100) {
      command("key");
      revision++;
      await untilTrue("the quick one", () => fast.events.length === revision);
    }
    const resume = Number(/^\d+ lagged (\d+)$/.exec(slow.events.at(-1) ?? "")?.[1]);
    expect(slow.writableLength).to.be.within(bytesMax, bytesMax + 500);
    expect(slow.events.slice(0, -1)).to.deep.equal(fast.events.slice(0, resume));
    expect(tally.lagged).to.equal(1);
    await expectEvents(watch({ prefix: "" }, resume), ...fast.events.slice(resume));
  });

  it("end lagging watches once their total backlog exceeds the limit", async () => {
    const slow = Array.from({ length: 8 }, () => watch({ prefix: "" }, 0));
    for (const sink of slow) sink.stalled = true;
    const fast = watch({ prefix: "" }, 0);
    for (let revision = 1; revision <= 9; revision++) {
      command("key");
      await untilTrue("the quick one", () => fast.events.length === revision);
    }
    expect(tally.lagged).to.be.greaterThan(0);
    expect(Math.max(...slow.map((sink) => sink.writableLength)), "none by itself").to.be.below(bytesMax);
    const total = slow.reduce((bytes, sink) => bytes + sink.writableLength, 0);
    expect(total).to.be.below(3 * bytesMax + 8 * 250);
  });

  it("deliver history at the reader's pace, even when there is no other watch", async () => {
    for (let at = 0; at < 60; at++) command("key");
    const slow = watch({ prefix: "" }, 0);
    slow.stalled = true;
    await untilTrue("what one read gives", () => slow.events.length === 8);
    const now = watch({ prefix: "" }, 60);
    command("key");
    await expectEvents(now, "61 put key");
    expect(slow.ended).to.equal(false);
    slow.drain();
    await expectEvents(slow, ...Array.from({ length: 61 }, (_, at) => `${at + 1} put key`));
    expect(tally.lagged).to.equal(0);
  });

  it("time out a stalled client after 30 s while it catches up, and never once it is live", async () => {
    for (let at = 0; at < 60; at++) command("key");
    const slow = watch({ prefix: "" }, 0);
    slow.stalled = true;
    const now = watch({ prefix: "" }, 60);
    now.stalled = true;
    command("key");
    await untilTrue("both have bytes that they do not take", () => slow.writableLength > 0 && now.events.length === 1);
    await untilTrue("the time limit of the past", () => slow.timeoutMs === 30_000);
    expect(now.timeoutMs).to.equal(0);
    slow.drain();
    await untilTrue("the end of the past", () => slow.events.length === 61);
    expect(slow.timeoutMs).to.equal(0);
  });

  it("keep unread history within one limit for all watches", async () => {
    const value = "v".repeat(200);
    for (let at = 0; at < 20; at++) history.command(["key", value]);
    const slow = Array.from({ length: 40 }, () => watch({ prefix: "" }, 0));
    for (const sink of slow) sink.stalled = true;
    const untaken = (): number => slow.reduce((bytes, sink) => bytes + sink.writableLength, 0);
    await untilTrue("as much as a read gives one of them", () => untaken() > 500);
    await untilTrue("all of it, once it is taken", () => {
      expect(untaken()).to.be.at.most(pastBytesMax);
      for (const sink of slow) sink.drain();
      return slow.every((sink) => sink.events.length === 20);
    });
    expect(tally.lagged).to.equal(0);
  });

  it("deliver changes from the history that exceed the limit for all watches", async () => {
    for (let at = 0; at < 3; at++) history.command(["key", "v".repeat(2 * pastBytesMax)]);
    const sinks = [watch({ prefix: "" }, 0), watch({ prefix: "" }, 0)];
    for (const sink of sinks) await expectEvents(sink, "1 put key", "2 put key", "3 put key");
  });

  describe("that catch up while other clients are stalled", () => {
    const freeBytes = 100_000;
    const stalledWatches = 100;
    let stalled: readonly SinkDouble[];

    /** Starts watches whose clients leave as much unread as allowed. */
    async function stall(): Promise<void> {
      behind = new WatchHistory(history.backend, feed, new CatchUpBudget(freeBytes));
      stalled = Array.from({ length: stalledWatches }, () => watch({ prefix: "" }, 0));
      for (const sink of stalled) sink.stalled = true;
      await untilTrue("half of the room taken", () => untaken() > freeBytes / 2 - 5_000);
    }

    function untaken(): number {
      return stalled.reduce((bytes, sink) => bytes + sink.writableLength, 0);
    }

    it("continue, since each stalled watch holds no more than its share", async () => {
      for (let at = 0; at < 300; at++) history.command(["key", "v".repeat(200)], ["other", "v"]);
      await stall();
      const fast = [watch({ prefix: "" }, 0), watch({ key: "key" }, 100)];
      await untilTrue("the one", () => fast[0]?.events.length === 600);
      await untilTrue("the other", () => fast[1]?.events.length === 200);
      expect(fast[0]?.events.slice(-2)).to.deep.equal(["300.1 put key", "300 put other"]);
      expect(untaken()).to.be.at.most(freeBytes);
      expect(
        stalled.some(({ timeoutMs }) => timeoutMs === 2_000),
        "nobody is hurried",
      ).to.equal(false);
      const [first] = stalled;
      first?.drain();
      await untilTrue("one that takes its events after all", () => first?.events.length === 600);
      expect(first?.events).to.deep.equal(fast[0]?.events);
      expect(tally.lagged).to.equal(0);
    });

    it("wait with a change larger than a share until a stalled watch ends, and shorten their timeout", async () => {
      for (let at = 0; at < 20; at++) history.command(["key", "v".repeat(3_000)]);
      await stall();
      const fast = watch({ prefix: "" }, 0);
      await untilTrue("those that have more than a share are hurried", () =>
        stalled.some(({ timeoutMs }) => timeoutMs === 2_000),
      );
      expect(untaken()).to.be.at.most(freeBytes);
      expect(fast.events).to.deep.equal([]);
      await untilTrue("all of it, as they are cut off", () => {
        for (const [place, sink] of stalled.entries()) {
          if (sink.timeoutMs !== 2_000) continue;
          watchers[place]?.close();
          sink.writableLength = 0;
        }
        expect(untaken()).to.be.at.most(freeBytes);
        return fast.events.length === 20;
      });
    });
  });

  it("do not count the backlog of disconnected clients", () => {
    const sink = watch({ prefix: "" }, 0);
    sink.stalled = true;
    const [watcher] = watchers;
    watcher?.keepAlive(null);
    sink.writableLength = 2 * bytesMax;
    expect(watcher?.isBehind).to.equal(true);
    expect(backlogs.total).to.equal(2 * bytesMax);
    watcher?.close();
    expect(watcher?.isBehind).to.equal(false);
    expect(backlogs.total).to.equal(0);
  });

  it("let a watch that falls behind in the middle of a command continue at its own pace", async () => {
    const keys = Array.from({ length: 60 }, (_, at) => `k${String(at).padStart(2, "0")}`);
    const slow = watch({ prefix: "" }, 0);
    const fast = watch({ prefix: "" }, 0);
    slow.stalled = true;
    command(...keys);
    await untilTrue("the quick one", () => fast.events.length === 60);
    expect(slow.ended).to.equal(false);
    expect(slow.events.length).to.be.below(60);
    slow.drain();
    command("z");
    await expectEvents(slow, ...fast.events.slice(0, 60), "2 put z");
  });

  it("continue when the state is replaced", async () => {
    const sink = watch({ prefix: "" }, 0);
    let open: () => void = () => undefined;
    history.gate = new Promise((resolve) => {
      open = resolve;
    });
    command("a");
    await untilTrue("a read under way", () => history.reads > 0);
    history.replace();
    command("b");
    history.gate = null;
    open();
    await expectEvents(sink, "1 put a", "2 put b");
  });

  it("end when the state is replaced by one whose history starts later, except those that wait", async () => {
    const sink = watch({ prefix: "" }, 0);
    const ahead = watch({ prefix: "" }, 50);
    command("a");
    await expectEvents(sink, "1 put a");
    history.revision = 40;
    history.compactedRevision = 30;
    history.replace();
    feed.wake();
    await expectEvents(sink, "1 put a", "1 lagged 1");
    expect(sink.ended).to.equal(true);
    history.revision = 50;
    command("b");
    await expectEvents(ahead, "51 put b");
  });

  it("deliver changes that are compacted right after they arrive", async () => {
    const live = watch({ prefix: "" }, 0);
    command("a");
    await expectEvents(live, "1 put a");
    history.command(["a", "v"], ["b", "v"]);
    history.command(["c", "v"]);
    history.compactedRevision = 3;
    history.historyFrom = 1;
    feed.wake();
    await expectEvents(live, "1 put a", "2.1 put a", "2 put b", "3 put c");
    const late = watch({ prefix: "" }, 1);
    await untilTrue("the end of one that comes then", () => late.ended);
    expect(late.events).to.deep.equal(["1 lagged 1"]);
  });

  it("cannot resume from a revision that was compacted meanwhile", async () => {
    for (let at = 0; at < 30; at++) command("a");
    watch({ key: "other" }, 30);
    const slow = watch({ prefix: "" }, 0);
    slow.stalled = true;
    await untilTrue("what one read gives", () => slow.events.length === 8);
    history.compactedRevision = 30;
    slow.drain();
    await untilTrue("its end", () => slow.ended);
    expect(slow.events.slice(7)).to.deep.equal(["8 put a", "8 lagged 8"]);
  });

  describe("with the changes that the store reports", () => {
    /** Applies one batch, with a command for each list of keys. */
    function batch(...commands: readonly (readonly string[])[]): ChunkRow {
      const before = history.revision;
      for (const keys of commands) history.command(...keys.map((key) => [key, "v"] as const));
      return history.reportAfter(before);
    }

    it("read nothing if they continue at the feed's position", async () => {
      const [all, some] = [watch({ prefix: "" }, 0), watch({ key: "b" }, 0)];
      feed.wake(batch(["a", "b", "c"], ["b"]));
      feed.wake(batch(["a"]));
      await expectEvents(all, "1.1 put a", "1.2 put b", "1 put c", "2 put b", "3 put a");
      await expectEvents(some, "1 put b", "2 put b");
      expect(history.reads).to.equal(0);
    });

    it("read the history after a gap, and ignore a report that comes late", async () => {
      const sink = watch({ prefix: "" }, 0);
      const late = batch(["a"]);
      feed.wake(batch(["b"]));
      await expectEvents(sink, "1 put a", "2 put b");
      batch(["c"]);
      feed.wake(late);
      await expectEvents(sink, "1 put a", "2 put b", "3 put c");
      expect(history.reads).to.equal(2);
    });

    it("end if a snapshot has skipped changes before them", async () => {
      const sink = watch({ prefix: "" }, 0);
      batch(["a"], ["b"]);
      history.compactedRevision = 2;
      history.replace();
      feed.wake(batch(["c"]));
      await untilTrue("the end", () => sink.ended);
      expect(sink.text).to.include("event: lagged").and.not.to.include("event: put");
    });

    it("end a watch that does not read them", async () => {
      const sink = watch({ prefix: "" }, 0);
      sink.stalled = true;
      while (!sink.ended && history.revision < 100) {
        feed.wake(batch(["a"]));
        await setImmediate();
      }
      expect(tally.lagged).to.equal(1);
      expect(history.reads).to.equal(0);
    });

    for (const seed of [1, 2, 3])
      it(`deliver each change once and in order, however reports, reads and starts interleave (seed ${seed})`, async () => {
        const random = new Random(seed);
        const names = Array.from({ length: 12 }, (_, at) => `${"abc"[at % 3]}${at}`);
        const started: { readonly sink: SinkDouble; readonly prefix: string; readonly since: number }[] = [];
        const reports: ChunkRow[] = [];
        let gate = Promise.withResolvers<void>();
        const actions = [
          () => reports.push(batch(names.slice(random.below(12)))),
          () => reports.push(batch([random.pick(names)], [random.pick(names)])),
          () => feed.wake(reports.shift()),
          () => feed.wake(reports.splice(0).at(-1)),
          () => history.replace(),
          () => (history.gate = gate.promise),
          () => {
            gate.resolve();
            [gate, history.gate] = [Promise.withResolvers(), null];
          },
          () => {
            const [prefix, since] = [random.pick(["", "a", "b", "c"]), Math.max(0, history.revision - random.below(3))];
            if (started.length < 12) started.push({ sink: watch({ prefix }, since), prefix, since });
          },
        ];
        backlogs = new Backlogs({ bytesMax: 1e9, totalBytesMax: 1e9 });
        for (let step = 0; step < 400; step++) {
          random.pick(actions)();
          await (random.below(2) === 0 ? setImmediate() : undefined);
        }
        gate.resolve();
        feed.wake();
        for (const { sink, prefix, since } of started) {
          const wanted = history.changes
            .filter(({ revision, key }) => revision > since && String(key).startsWith(prefix))
            .map(({ revision, ordinal, key }, at, all) => {
              const id = all[at + 1]?.revision === revision ? `${revision}.${ordinal + 1}` : revision;
              return `${id} put ${String(key)}`;
            });
          await expectEvents(sink, ...wanted);
        }
      });
  });

  it("report their position in progress events", async () => {
    const quiet = watch({ key: "nobody" }, 0);
    const watcher = watchers[0];
    command("a");
    command("b");
    await untilTrue("what all have", () => feed.position.revision === 2);
    watcher?.keepAlive(feed.position);
    expect(quiet.text).to.equal(encodeProgress(2).toString());
    expect(quiet.events).to.deep.equal([]);
    const ahead = watch({ key: "nobody" }, 9);
    watchers[1]?.keepAlive(feed.position);
    expect(ahead.text, "never back").to.equal(encodeProgress(9).toString());
  });
});
