import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { IngressRequest } from "../../../../src/actors/ingress/request.ts";
import type { LeaseInfo } from "../../../../src/server/service/leases.ts";
import type { WatchHandle } from "../../../../src/server/service/watch/hub.ts";
import { untilTrue } from "../../../support/until.ts";
import {
  get,
  type Invoke,
  linearizable,
  list,
  pageOf,
  putOperation,
  RecordingSink,
  type Reply,
  rangeOptions,
  stale,
  TestNode,
  textOf,
  watch,
  write,
} from "./support.ts";

describe("service", () => {
  let node: TestNode;

  beforeEach(() => {
    node = new TestNode({ watchesMax: 2, watchBytesMax: 100 });
    for (const key of ["a/1", "a/2", "a/3"]) node.apply(putOperation(key, "old"));
    node.apply(putOperation("a/1", "new"));
  });

  afterEach(async () => {
    node.service.stop();
    await untilTrue("all read views are closed", () => node.state.openViews === 0);
    expect(node.failures).to.deep.equal([]);
  });

  const submissions = (): readonly IngressRequest[] => node.submitted.map(({ request }) => request);

  describe("read levels", () => {
    it("a linearizable read sees a write that is applied before its barrier", async () => {
      node.isPaused = true;
      const request = node.start(get("a/1"));
      node.apply(putOperation("a/1", "newest"));
      node.resume();
      expect(await request.reply).to.deep.equal({ value: ["newest", -1] });
      expect(submissions()).to.deep.equal([{ kind: "read", stale: false, minRevision: 0, redirect: false }]);
    });

    it("a lease read uses the leader's lease", async () => {
      await node.run(get("a/1", { ...linearizable, byLease: true }), { minRevision: 2 });
      expect(submissions()).to.deep.equal([{ kind: "leaseRead", minRevision: 2, redirect: false }]);
    });

    it("a stale read needs no barrier, and reports and limits the age of the state", async () => {
      node.ageMs = 70;
      expect(await node.run(get("a/1", stale))).to.deep.equal({ value: ["new", 70] });
      expect(await node.run(get("a/1", { ...stale, maxAgeMs: 69 }))).to.deep.equal({ error: "TOO_STALE", revision: 4 });
      expect(submissions()).to.deep.equal([]);
    });

    it("a stale read waits for a revision that this node lacks", async () => {
      await node.run(get("a/1", stale), { minRevision: 5 });
      expect(submissions()).to.deep.equal([{ kind: "read", stale: true, minRevision: 5, redirect: false }]);
    });

    it("a past revision is readable until it is compacted", async () => {
      expect(await node.run(get("a/1", linearizable, 1))).to.deep.equal({ value: ["old", -1] });
      expect(await node.run(get("a/1", linearizable, 5))).to.deep.equal({ error: "BAD_REQUEST", revision: 4 });
      node.apply({ kind: "compact", revision: 3 });
      expect(await node.run(get("a/1", linearizable, 1))).to.deep.equal({ error: "COMPACTED", revision: 4 });
    });

    it("a redirect goes to the protocol", async () => {
      const reply = await node.run(get("a/1", { ...linearizable, redirect: true }));
      expect(reply).to.deep.equal({ value: { redirect: "leader:8091" } });
    });
  });

  describe("listings", () => {
    it("fill a page, and report whether more keys follow", async () => {
      expect(await node.run(list(rangeOptions("a/"), 2))).to.deep.equal({
        value: { keys: ["a/1", "a/2"], more: true },
      });
      const descending = await node.run(list(rangeOptions("a/", { order: "desc", revision: 2 }), 2));
      expect(descending).to.deep.equal({ value: { keys: ["a/2", "a/1"], more: false } });
    });

    it("stream one revision up to a limit, while writes continue", async () => {
      for (let at = 0; at < 300; at++) node.apply(putOperation(`b/${1000 + at}`));
      const stream: Invoke = ({ kv }, call, send) =>
        kv.streamRange(call, rangeOptions("b/"), async (reader) => {
          const keys: string[] = [];
          for await (const items of reader.batches(200)) {
            keys.push(...items.map(({ key }) => textOf(key)));
            node.apply({ kind: "deleteRange", range: rangeOptions("b/").range });
          }
          send([keys.length, keys.at(-1)]);
        });
      expect(await node.run(stream)).to.deep.equal({ value: [200, "b/1199"] });
    });

    it("start again when the state is replaced, but not for ever", async () => {
      node.state.replacedScans = 1;
      expect(await node.run(list(rangeOptions("a/3")))).to.deep.equal({ value: { keys: ["a/3"], more: false } });
      node.state.replacedScans = 100;
      expect(await node.run(list(rangeOptions("a/3")))).to.deep.equal({ error: "TOO_STALE" });
    });
  });

  describe("leases", () => {
    function grant(): number {
      const { result } = node.apply({ kind: "leaseGrant", ttlMs: 60_000 });
      return result.kind === "leaseGranted" ? Number(result.leaseId) : 0;
    }

    it("are shown with their keys until they are revoked", async () => {
      const leaseId = grant();
      node.apply(putOperation("a/4", "v", leaseId));
      const show: Invoke = ({ leases }, call, send) =>
        leases.get(call, leaseId, linearizable, (_, { ttlMs, keys }) => send([ttlMs, keys.map(textOf)]));
      expect(await node.run(show)).to.deep.equal({ value: [60_000, ["a/4"]] });
      expect(await node.run(write({ kind: "leaseRevoke", leaseId }))).to.deep.equal({
        value: { kind: "leaseEnded", deleted: 1 },
      });
      expect(await node.run(show)).to.deep.equal({ error: "LEASE_NOT_FOUND", revision: 6 });
    });

    it("are listed in pages", async () => {
      const ids = [grant(), grant(), grant()].sort((one, other) => one - other);
      const pageAfter =
        (after: number): Invoke =>
        ({ leases }, call, send) =>
          leases.list(call, linearizable, async (reader) => {
            const page = pageOf<LeaseInfo>(2);
            const last = await reader.fill(page, after);
            send([page.items.map(({ leaseId }) => leaseId), last]);
          });
      expect(await node.run(pageAfter(0))).to.deep.equal({ value: [ids.slice(0, 2), ids[1]] });
      expect(await node.run(pageAfter(ids[1] ?? 0))).to.deep.equal({ value: [ids.slice(2), undefined] });
    });

    it("share a keep-alive command, unless the request has an idempotency key", async () => {
      const leaseId = grant();
      for (const idempotency of [undefined, { key: Buffer.from("k"), requestHash: new Uint8Array(16) }]) {
        const reply = await node.run(({ leases }, call, send) =>
          leases.keepAlive(call, leaseId, { redirect: false, idempotency }, (_, _revision, result) => send(result)),
        );
        expect(reply).to.deep.equal({ value: { kind: "leasesRenewed", leases: [{ leaseId, ttlMs: 60_000 }] } });
      }
      expect(submissions().map(({ kind }) => kind)).to.deep.equal(["keepAlive", "write"]);
    });
  });

  describe("watches", () => {
    it("get the history, then new changes, with the last event of each revision marked", async () => {
      const sink = new RecordingSink();
      await node.run(watch("a/", sink, 2));
      node.apply(putOperation("b/1"));
      node.apply({ kind: "deleteRange", range: { from: Buffer.from("a/2"), to: Buffer.from("a/4") } });
      await untilTrue("all events have arrived", () => sink.messages.length === 5);
      expect(sink.messages).to.deep.equal(["created 2", "a/3@3", "a/1@4", "a/2@6+", "a/3@6"]);
    });

    it("end as lagged when the sink reports too large a backlog", async () => {
      const sink = new RecordingSink();
      await node.run(watch("a/", sink));
      sink.backlog = 101;
      node.apply(putOperation("a/1"));
      await untilTrue("the watch has ended", () => sink.messages.includes("end"));
      expect(sink.messages).to.deep.equal(["created 4", "lagged 4", "end"]);
    });

    it("do not start before the compacted revision", async () => {
      node.apply({ kind: "compact", revision: 3 });
      expect(await node.run(watch("a/", new RecordingSink(), 1))).to.deep.equal({ error: "COMPACTED", revision: 4 });
    });

    it("are limited in number, and a closed one frees its slot", async () => {
      const start = (): Promise<Reply> => node.run(watch("a/", new RecordingSink()));
      const [first] = [await start(), await start()];
      expect(await start()).to.deep.equal({ error: "OVERLOADED" });
      (first as { value: WatchHandle }).value.onClosed();
      expect(await start()).to.have.property("value");
    });

    it("are limited in the memory of their ranges, which does not affect a watch of one range", async () => {
      const from = Buffer.alloc(70 * 1024, "z");
      const ranges = Array.from({ length: 1_000 }, () => ({ range: { from, to: null }, key: null }));
      const start = (): Promise<Reply> =>
        node.run(({ watches }, call, send) =>
          watches.watch(call, { ranges, after: null, maxAgeMs: Infinity }, (_, open) =>
            send(open(new RecordingSink())),
          ),
        );
      const first = await start();
      expect(await start()).to.deep.equal({ error: "OVERLOADED" });
      expect(await node.run(watch("a/", new RecordingSink()))).to.have.property("value");
      (first as { value: WatchHandle }).value.onClosed();
      expect(await start()).to.have.property("value");
    });
  });

  describe("cancellation", () => {
    it("reaches the actor once, and drops an outcome that arrives later", async () => {
      node.isPaused = true;
      const request = node.start(write(putOperation("a/4")));
      node.service.cancel(request);
      node.service.cancel(request);
      node.resume();
      await setImmediate();
      expect([node.cancelled, request.replies]).to.deep.equal([[1], []]);
    });

    it("keeps a listing from reading for a client that is gone", async () => {
      const request = node.start(list(rangeOptions("a/", { level: stale })));
      request.isOpen = false;
      await node.run(list(rangeOptions("a/")));
      expect(request.replies).to.deep.equal([]);
    });
  });

  describe("timeouts", () => {
    it("count from the arrival of the request, with the node's default if it has none", () => {
      node.hasLeader = false;
      const [short, usual] = [node.start(get("a/1"), { timeoutMs: 100 }), node.start(get("a/1"))];
      const isOpenAt = (nowMs: number): readonly boolean[] => {
        node.tickAt(nowMs);
        return [short.isOpen, usual.isOpen];
      };
      expect(isOpenAt(short.startedAtMs + 99)).to.deep.equal([true, true]);
      expect(isOpenAt(short.startedAtMs + 100)).to.deep.equal([false, true]);
      expect(isOpenAt(usual.startedAtMs + 5_000)).to.deep.equal([false, false]);
      expect(short.replies).to.deep.equal([{ error: "NO_LEADER" }]);
    });
  });

  describe("shutdown", () => {
    it("rejects new calls, ends watches, and lets pending writes finish", async () => {
      const sink = new RecordingSink();
      await node.run(watch("b/", sink));
      const pending = node.start(write(putOperation("a/4")));
      node.service.stop();
      for (const invoke of [get("a/1", stale), list(rangeOptions("a/")), write(putOperation("a/5")), watch("a/", sink)])
        expect(await node.run(invoke)).to.deep.equal({ error: "SHUTTING_DOWN" });
      expect([await pending.reply, pending.closing]).to.deep.equal([{ value: { kind: "put", modRevision: 5 } }, true]);
      expect(sink.messages).to.deep.equal(["created 4", "end"]);
    });
  });

  it("reports an unexpected error as INTERNAL, and fails the node", async () => {
    node.state.broken = new Error("a record does not verify");
    expect(await node.run(get("a/1"))).to.deep.equal({ error: "INTERNAL" });
    expect(node.failures.splice(0)).to.deep.equal([node.state.broken]);
  });
});
