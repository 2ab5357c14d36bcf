import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { ByteBudget } from "../../../../src/base/async/byte-budget.ts";
import { systemServerClock } from "../../../../src/base/async/server-clock.ts";
import { watchesPerStreamMax } from "../../../../src/etcd/watch/stream.ts";
import { rangeOfPrefix } from "../../../../src/kv/transaction.ts";
import type { ServiceOptions } from "../../../../src/server/service/options.ts";
import { untilTrue } from "../../../support/until.ts";
import { putOperation, RecordingSink, TestNode, watch } from "../../server/service/support.ts";
import { requestBytesMax, TestStream } from "./support.ts";

describe("a Watch stream of etcd's API", () => {
  let node: TestNode;

  function start(options: Partial<ServiceOptions> = {}): TestStream {
    node = new TestNode({ watchesMax: 2 * watchesPerStreamMax, ...options });
    return new TestStream(node);
  }

  function put(key: string, value = "v"): void {
    node.apply(putOperation(key, value));
  }

  function putAll(count: number, valueBytes: number): void {
    const value = Buffer.alloc(valueBytes);
    const pairs = Array.from({ length: count }, (_, at) => ({ key: Buffer.from(`k${at}:`), value }));
    node.apply({ kind: "putAll", pairs });
  }

  function deleteAll(prefix: string): void {
    node.apply({ kind: "deleteRange", range: rangeOfPrefix(Buffer.from(prefix)) });
  }

  afterEach(() => {
    node.service.stop();
    expect(node.failures).to.deep.equal([]);
  });

  it("sends the history from the start revision in one response, then each new revision in one", async () => {
    const stream = start();
    for (const key of ["a", "b", "a", "z"]) put(key, key);
    stream.create("a", { end: "c", startRevision: 2, prevKv: true });
    expect(await stream.take(2)).to.deep.equal(["0@4 created", "0@4 b2 a3<a"]);
    deleteAll("");
    put("b");
    expect(await stream.take(2)).to.deep.equal(["0@5 -a5<a -b5<b", "0@6 b6"]);
  });

  it("filters events, and sends no empty response", async () => {
    const stream = start()
      .create("a", { filters: [0] })
      .create("a", { filters: [1] })
      .create("a", { filters: [0, 1] });
    await stream.take(3);
    put("a");
    deleteAll("a");
    expect(await stream.take(2)).to.deep.equal(["1@1 a1", "0@2 -a2"]);
  });

  it("responds to requests in their order, and counts ids past the chosen ones", async () => {
    const stream = start().create("a", { watchId: 1n }).create("a").create("b", { end: "a" }).create("a");
    stream
      .create("a", { watchId: 2n })
      .request({ cancelRequest: { watchId: 9n } })
      .request({});
    stream
      .request({ cancelRequest: { watchId: 1n } })
      .create("", { watchId: 1n, end: "\0" })
      .create("x".repeat(17));
    expect(await stream.take(8)).to.deep.equal([
      "1@0 created",
      "0@0 created",
      "-1@0 created canceled mvcc: watcher range is empty",
      "2@0 created",
      "-1@0 created canceled mvcc: duplicate watch ID provided on the WatchStream",
      "1@0 canceled",
      "1@0 created",
      "-1@0 created canceled balsa: a key has at most 16 bytes",
    ]);
    put("z");
    expect(await stream.take(1)).to.deep.equal(["1@1 z1"]);
  });

  it("shares a read barrier among the watches that were requested before it began, and no others", () => {
    const stream = start();
    const passBarrier = (at: number): number => {
      node.submitted[at]?.ticket.onOutcome({ kind: "readable" }, null);
      return stream.responses.splice(0).length;
    };
    node.isPaused = true;
    stream.create("a").create("b").create("c");
    expect(passBarrier(0)).to.equal(1);
    stream.create("d");
    expect([passBarrier(1), passBarrier(2)]).to.deep.equal([2, 1]);
    expect(node.submitted.map(({ request }) => "stale" in request && request.stale)).to.eql([false, false, false]);
  });

  it("starts many watches with few read barriers, and queues a bounded number of requests", async () => {
    const stream = start();
    for (let count = 0; count < 1000; count++) stream.create("a");
    expect(stream.unread).to.equal(1000 - 1 - 256);
    expect(await stream.take(1000)).to.deep.equal(Array.from({ length: 1000 }, (_, id) => `${id}@0 created`));
    expect(node.submitted.length).to.be.at.most(8);
    stream.requestBytes = 64 * 1024;
    expect(stream.create("a").create("a").create("a").unread).to.equal(1);
    await stream.take(3);
  });

  it("waits for a start revision in the future, and reports no progress before it", async () => {
    const stream = start().create("a", { startRevision: 3 }).request({ progressRequest: {} });
    expect(await stream.take(1)).to.deep.equal(["0@0 created"]);
    put("a");
    put("a");
    expect(await stream.take(1)).to.deep.equal(["-1@2"]);
    put("a");
    expect(await stream.take(1)).to.deep.equal(["0@3 a3"]);
  });

  it("starts at the compacted revision, where a watch of Balsa's own API does not", async () => {
    const stream = start();
    for (const key of ["a", "a", "a"]) put(key);
    node.apply({ kind: "compact", revision: 2 });
    stream
      .create("a", { startRevision: 1 })
      .request({ cancelRequest: { watchId: 0n } })
      .create("a", { startRevision: 2 });
    const canceled = ["0@3 created", "0@0 canceled compacted 2", "0@3 canceled"];
    expect(await stream.take(5)).to.deep.equal([...canceled, "1@3 created", "1@3 a2 a3"]);
    expect(await stream.create("a", { startRevision: -1 }).take(2)).to.deep.equal([
      "2@3 created",
      "2@0 canceled compacted 2",
    ]);
    expect(await node.run(watch("a", new RecordingSink(), 1))).to.include({ error: "COMPACTED" });
  });

  /** Writes 40 revisions, of which the stalled client is sent only the first few. */
  async function fallBehind(): Promise<TestStream> {
    const stream = start({ watchBytesMax: 100 }).create("a");
    const other = new TestStream(node).create("a");
    await Promise.all([stream.take(1), other.take(1)]);
    stream.isStalled = true;
    for (let count = 0; count < 40; count++) put("a");
    await other.take(40);
    expect(await stream.take(2)).to.deep.equal(["0@1 a1", "0@2 a2"]);
    return stream;
  }

  it("lets a slow client read the rest from the history, and reports progress only after that", async () => {
    const stream = (await fallBehind()).request({ progressRequest: {} });
    expect(stream.responses).to.deep.equal([]);
    stream.drain();
    const rest = Array.from({ length: 38 }, (_, at) => `a${at + 3}`);
    expect(await stream.take(2)).to.deep.equal([`0@40 ${rest.join(" ")}`, "-1@40"]);
    put("a");
    expect(await stream.take(1)).to.deep.equal(["0@41 a41"]);
    expect(node.service.watches.counts.lagged).to.equal(0);
  });

  it("cancels a slow watch that a compaction overtakes", async () => {
    const stream = await fallBehind();
    node.apply({ kind: "compact", revision: 30 });
    stream.drain();
    expect(await stream.take(1)).to.deep.equal(["0@0 canceled compacted 30"]);
    expect([stream.isOpen, node.service.watches.counts.watchers]).to.deep.equal([true, 1]);
  });

  it("reports the progress of revisions that no watch wants, on request and to idle watches that ask for it", async () => {
    const polls = new Map<number, () => void>();
    const poll = (ms: number, check: () => void): (() => void) => {
      polls.set(ms, check);
      return () => undefined;
    };
    const stream = start({ clock: { ...systemServerClock, poll } });
    await stream.create("a", { progressNotify: true }).create("b", { progressNotify: true }).create("c").take(3);
    put("a");
    put("z");
    expect(await stream.request({ progressRequest: {} }).take(2)).to.deep.equal(["0@1 a1", "-1@2"]);
    polls.get(600_000)?.();
    expect(await stream.take(1)).to.deep.equal(["1@2"]);
    polls.get(600_000)?.();
    expect(await stream.take(2)).to.deep.equal(["0@2", "1@2"]);
  });

  it("divides a revision only for a watch that allows fragments, and sends these in a row", async () => {
    const stream = start().create("k", { end: "l", fragment: true }).create("k", { end: "l" });
    await stream.take(2);
    putAll(3, 0.4 * requestBytesMax);
    expect(await stream.take(3)).to.deep.equal(["0@1 fragment k0:1 k1:1", "0@1 k2:1", "1@1 k0:1 k1:1 k2:1"]);
  });

  it("sends a revision that takes several reads in one response, live and from the history", async () => {
    const stream = start({ watchesBytesMax: 400_000 }).create("k", { end: "l" });
    await stream.take(1);
    putAll(20, 50_000);
    const [live] = await stream.take(1);
    expect(live?.split(" ")).to.have.length(21);
    const [, replayed] = await stream.create("k", { end: "l", startRevision: 1 }).take(2);
    expect(replayed).to.equal(live?.replace("0@", "1@"));
  });

  it("limits the memory of large revisions, and frees it when they are sent or their watch ends", async () => {
    start();
    const largeRevisions = new ByteBudget(1_000_000);
    const open = (): TestStream => new TestStream(node, { largeRevisions }).create("k", { end: "l", startRevision: 1 });
    putAll(12, 50_000);
    largeRevisions.reserve(500_000);
    const rejected = open();
    await untilTrue("the stream ends", () => !rejected.isOpen);
    expect(rejected.endedWith).to.equal("balsa: too many watches receive large revisions");
    largeRevisions.release(500_000);
    const resumed = open();
    await resumed.take(2);
    putAll(30, 50_000);
    const reason = "balsa: the events of revision 2 have more than 1000000 bytes";
    expect(await resumed.take(1)).to.deep.equal([`0@0 canceled ${reason}`]);
    expect([largeRevisions.reserve(1_000_000), largeRevisions.reserve(1)]).to.deep.equal([true, false]);
    expect(node.service.watches.counts).to.include({ watchers: 0, backlogBytes: 0 });
  });

  it("ends a stream that reads nothing when another watch waits for its memory", async () => {
    const setTimer: typeof systemServerClock.setTimer = (_, callback) => systemServerClock.setTimer(0, callback);
    const stalled = start({ watchesBytesMax: 400_000, clock: { ...systemServerClock, setTimer } });
    put("a", "x".repeat(80_000));
    stalled.isStalled = true;
    put("a", "x".repeat(80_000));
    await stalled.create("a", { startRevision: 1 }).take(2);
    const reading = new TestStream(node).create("a", { startRevision: 1 });
    expect(await reading.take(3)).to.deep.equal(["0@2 created", "0@1 a1", "0@2 a2"]);
    expect(stalled.endedWith).to.equal("balsa: the client reads nothing, and other watches need its memory");
  });

  it("rejects a watch above its limit, also without a leader, and frees all when it closes", async () => {
    const stream = start();
    node.node = { ...node.node, leadership: { ...node.node.leadership, leaderId: null } };
    for (let count = 0; count <= watchesPerStreamMax; count++) stream.create("a");
    expect((await stream.take(watchesPerStreamMax + 1)).slice(-2)).to.deep.equal([
      "9999@0 created",
      "-1@0 created canceled balsa: a stream has at most 10000 watches",
    ]);
    expect(node.submitted.filter(({ request }) => request.kind === "read" && !request.stale)).to.deep.equal([]);
    stream.abort();
    expect(node.service.watches.counts.watchers).to.equal(0);
  });

  it("rejects only the watch that its token does not allow, and ends when the token is revoked", async () => {
    start({ tokens: "required" });
    node.addToken("reader", { read: ["a"] });
    const stream = new TestStream(node, { token: "reader" }).create("a", { end: "c" }).create("a");
    expect(await stream.take(2)).to.deep.equal([
      "-1@0 created canceled rpc error: code = PermissionDenied desc = etcdserver: permission denied",
      "0@0 created",
    ]);
    node.revokeToken("reader");
    expect([stream.endedWith, node.service.watches.counts.watchers]).to.deep.equal(["aborted", 0]);
  });

  it("ends when the node stops, so that its client resumes at another", async () => {
    const stream = start().create("a").create("b");
    await stream.take(2);
    node.service.stop();
    expect([stream.endedWith, stream.responses]).to.deep.equal(["etcdserver: server stopped", []]);
  });
});
