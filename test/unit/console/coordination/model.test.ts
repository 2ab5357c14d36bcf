/**
 * @module
 * What the Coordination view reads, from the keys that the real recipes write in a cluster in memory.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { hostname } from "node:os";
import { describe, it } from "mocha";
import { bytesOf, textOf } from "../../../../src/base/bytes.ts";
import type { Task } from "../../../../src/client/index.ts";
import { loadItem } from "../../../../src/client/inspect/item.ts";
import {
  addDoneFields,
  countMax,
  loadDead,
  loadDone,
  loadQueue,
  loadWaiting,
  retryAll,
} from "../../../../src/client/inspect/queues.ts";
import { loadRepeats } from "../../../../src/client/inspect/repeats.ts";
import {
  loadNamed,
  namedOf,
  type PageRequest,
  type Reader,
  type RowPage,
} from "../../../../src/client/inspect/scan.ts";
import { ValueStarts } from "../../../../src/client/inspect/value-starts.ts";
import { encodeHolder, parseHolder } from "../../../../src/client/support/holder.ts";
import { loadContenders, loadElection, release } from "../../../../src/console/views/coordination/model/contenders.ts";
import { loadLease, loadLeasesOfKeys } from "../../../../src/console/views/coordination/model/leases.ts";
import { loadSchedule } from "../../../../src/console/views/coordination/model/schedules.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";

const firstPage: PageRequest = { filter: "", from: undefined, size: 25 };

describe("the console's Coordination view", () => {
  const stage = queueStage();

  function reader(client = stage.cluster.client, read = [""]): Reader {
    const identity = {
      name: null,
      mode: "accepted",
      admin: false,
      observe: false,
      read: read.map(bytesOf),
      write: [],
    } as const;
    return { client, identity, signal: new AbortController().signal };
  }

  async function readerWithToken(...read: string[]): Promise<Reader> {
    const { token } = await stage.cluster.client.tokens.create("narrow", { read });
    return reader(stage.cluster.connect({ token }), read);
  }

  function lockNames(from: Reader, request: Partial<PageRequest> = {}): Promise<RowPage<string>> {
    return loadNamed(from, "lock", { ...firstPage, ...request }, async (_, { name }) => name);
  }

  async function putMany(prefix: string, count: number): Promise<void> {
    await stage.cluster.client.putAll(Object.fromEntries(Array.from({ length: count }, (_, at) => [prefix + at, ""])));
  }

  describe("names", () => {
    it("finds each name once across pages, and filters by the start", async () => {
      const names = ["..", "a", "a b", "a-b", "a/b", "a0", "<b>\u202e", "ü"];
      for (const name of names) await stage.cluster.client.lock(name);
      const found: string[] = [];
      let from: Uint8Array | undefined;
      do {
        const page = await lockNames(reader(), { from, size: 3 });
        found.push(...page.rows);
        from = page.next;
      } while (from !== undefined);
      assert.deepEqual(found.toSorted(), names.toSorted());
      assert.deepEqual((await lockNames(reader(), { filter: "a/" })).rows, ["a/b"]);
      assert.deepEqual((await lockNames(reader(), { filter: "\ud800" })).rows, []);
    });

    it("skips the keys of a large name", async () => {
      for (const prefix of ["app/", "balsa/lock/a/", "balsa/lock/b/"]) await putMany(prefix, 350);
      stage.requests.length = 0;
      assert.deepEqual(await lockNames(reader()), { rows: ["a", "b"], next: undefined });
      assert.equal(stage.requests.length, 3);
    });

    it("ignores keys that no client wrote, and ends a page early if there are many", async () => {
      const { client } = stage.cluster;
      for (const name of ["/", "%zz/", "%61/", "ü/"]) await client.put(`balsa/lock/${name}1`, "");
      await client.put(Uint8Array.of(...bytesOf("balsa/lock/"), 255, 47, 49), "");
      await putMany("balsa/lock/stray", 250);
      await client.lock("z");
      const first = await lockNames(reader(), { size: 1 });
      assert.deepEqual(first.rows, []);
      assert.deepEqual(await lockNames(reader(), { size: 1, from: first.next }), { rows: ["z"], next: undefined });
    });

    it("continues after a key of the largest size", async () => {
      await putMany("balsa/lock/a", 99);
      await stage.cluster.client.put("balsa/lock/".padEnd(4_096, "b"), "");
      await stage.cluster.client.lock("c");
      assert.deepEqual((await lockNames(reader())).rows, ["c"]);
    });

    it("shows a narrow token the names whose keys it may all read", async () => {
      for (const name of ["a", "ab", "b1", "b2", "c"]) await stage.cluster.client.lock(name);
      await stage.cluster.client.put("balsa/lock/c/x", "");
      const narrow = await readerWithToken("balsa/lock/b", "balsa/lock/a/", "balsa/lock/b1/", "balsa/lock/c/x", "app/");
      const first = await lockNames(narrow, { size: 2 });
      assert.deepEqual(first.rows, ["a", "b1"]);
      assert.deepEqual(await lockNames(narrow, { from: first.next }), { rows: ["b2"], next: undefined });
      assert.deepEqual((await lockNames(narrow, { filter: "a" })).rows, ["a"]);
    });
  });

  describe("holders and waiters", () => {
    it("orders them by age, and releases only the holder that was shown", async () => {
      const { client } = stage.cluster;
      const named = namedOf("lock", "jobs/nightly");
      const lock = await client.lock(named.name);
      await client.put(`${named.prefix}0`, "");
      const { line = [] } = (await loadContenders(reader(), named)) ?? {};
      assert.deepEqual(
        line.map(({ key }) => textOf(key)),
        [lock.key, `${named.prefix}0`],
      );
      const [holder] = line;
      assert.ok(holder);
      assert.equal(await release(client, holder), true);
      await stage.settle();
      assert.equal(lock.lost.aborted, true);
      await client.put(holder.key, "again");
      assert.equal(await release(client, holder), false);
      assert.equal(await client.getText(holder.key), "again");
    });

    it("finds each holder of a lock that admits more than one request reads", async () => {
      const named = namedOf("lock", "wide");
      for (let at = 0; at < 103; at++) await stage.cluster.client.put(named.prefix + at, "holders=102");
      const { line = [] } = (await loadContenders(reader(), named)) ?? {};
      assert.deepEqual([line.length, line.findIndex(({ holds }) => !holds)], [103, 102]);
    });

    it("shows a leader's value and a singleton's turn, and nothing for a free name", async () => {
      const { client } = stage.cluster;
      await client.elect("e", { value: "host-1" });
      let fence = 0;
      client.singleton("s", (turn) => (fence = turn.fence));
      await stage.settle();
      assert.deepEqual((await loadElection(reader(), namedOf("election", "e")))?.value, bytesOf("host-1"));
      assert.equal((await loadContenders(reader(), namedOf("singleton", "s")))?.line[0]?.createRevision, fence);
      assert.equal(await loadElection(reader(), namedOf("election", "free")), undefined);
    });
  });

  describe("the process that holds something", () => {
    const holder = { host: hostname(), pid: process.pid };

    it("is named for locks, singletons, elections and schedules, to a token for only that name", async () => {
      const { client } = stage.cluster;
      await client.lock("x");
      await client.elect("x", { value: "mine@elsewhere:1" });
      client.singleton("x", () => undefined);
      client.schedule("x", "* * * * * *", ({ signal }) => once(signal, "abort"));
      await stage.cluster.advance("2s");
      const loads = { lock: loadContenders, singleton: loadContenders, election: loadElection };
      for (const kind of ["lock", "singleton", "election"] as const) {
        const named = namedOf(kind, "x");
        const { token } = await client.tokens.create(kind, { read: [named.prefix] });
        const found = await loads[kind](reader(stage.cluster.connect({ token })), named);
        assert.deepEqual(found?.line[0]?.holder, holder, kind);
      }
      assert.deepEqual((await client.leaderOf("x"))?.value, bytesOf("mine@elsewhere:1"));
      assert.deepEqual((await loadSchedule(reader(), namedOf("schedule", "x")))?.runner?.holder, holder);
    });

    it("is unknown for the keys of 0.3, of browsers and of other programs", async () => {
      const named = namedOf("lock", "x");
      const values = ["", "text", "@%zz:1", Uint8Array.of(255, 64, 97, 58, 49)];
      for (const [at, value] of values.entries()) await stage.cluster.client.put(named.prefix + at, value);
      const holders = (await loadContenders(reader(), named))?.line.map((each) => each.holder);
      assert.deepEqual(holders, [undefined, undefined, undefined, undefined]);
    });

    it("keeps any host name, and leaves the longest name of an election usable", async () => {
      const odd = { host: "<b>a@b:1/ü\u202e", pid: 7 };
      assert.deepEqual(parseHolder(bytesOf(`12-ab${encodeHolder(odd)}`)), odd);
      const leadership = await stage.cluster.client.elect("n".repeat(4_096 - "balsa/election//1234".length));
      assert.match(leadership.key, /n\/\d+$/);
    });
  });

  it("loads the stack of a waiting and of a dead item, and none from a record of 0.4", async () => {
    const named = namedOf("queue", "q");
    await stage.queue.add(1, { id: "a" });
    stage.work((_, { attempt }) => Promise.reject(new Error(`attempt ${attempt}`)), { attempts: 2 });
    await stage.settle();
    assert.match((await loadItem(reader(), named, "a"))?.stack ?? "", /^Error: attempt 1\n +at /);
    await stage.cluster.advance("5s");
    assert.match((await loadItem(reader(), named, "a"))?.stack ?? "", /^Error: attempt 2\n +at /);
    await stage.cluster.client.put(`${named.prefix}dead/a`, '{"error":"no","attempts":2}');
    assert.equal((await loadItem(reader(), named, "a"))?.stack, undefined);
  });

  describe("schedules", () => {
    const named = namedOf("schedule", "report");
    const at = (time: string): number => Date.parse(`2030-01-01T${time}Z`);
    const load = async (nowMs = stage.cluster.now.getTime()) => {
      const { state, last, next, missed } = (await loadSchedule(reader(), named, nowMs)) ?? {};
      return [state, last, next, missed];
    };

    it("shows the last and the next tick, also after ticks were missed", async () => {
      let finish = (): void => undefined;
      const run = () => new Promise<void>((resolve) => (finish = resolve));
      const task = stage.cluster.client.schedule("report", "1 * * * *", run, { timezone: "Europe/Berlin" });
      await stage.settle();
      assert.deepEqual(await load(), ["idle", undefined, at("00:01:00"), undefined]);
      await stage.cluster.advance("61s");
      assert.deepEqual(await load(), ["running", at("00:01:00"), at("01:01:00"), undefined]);
      finish();
      await task.stop();
      assert.deepEqual(await load(at("01:01:05")), ["idle", at("00:01:00"), at("02:01:00"), undefined]);
      assert.deepEqual(await load(at("05:00:00")), ["overdue", at("00:01:00"), at("05:01:00"), at("01:01:00")]);
    });

    it("shows the last error, also after a later run has succeeded", async () => {
      const run = ({ tick }: { tick: Date }) => tick.getUTCMinutes() === 1 && Promise.reject(new Error("no data"));
      stage.cluster.client.schedule("report", "* * * * *", run, { onError: () => undefined });
      await stage.cluster.advance("130s");
      const { last, failed } = (await loadSchedule(reader(), named)) ?? {};
      assert.deepEqual([last, failed?.tick, failed?.error], [at("00:02:00"), at("00:01:00"), "no data"]);
      assert.match(failed?.stack ?? "", /^Error: no data\n +at run /);
    });

    it("marks a state that it cannot read", async () => {
      for (const value of ["[", '{"cron":"x","timezone":"UTC","since":"2030-01-01","last":null}']) {
        await stage.cluster.client.put(`${named.prefix}state`, value);
        assert.equal((await load())[0], "invalid");
      }
    });
  });

  describe("queues", () => {
    const named = namedOf("queue", "q");

    async function retry(filter = "", from = reader(), onRetried = (): void => undefined): Promise<number> {
      let retried = -1;
      await retryAll(from, await loadQueue(reader(), named), filter, (count) => {
        retried = count;
        if (count > 0) onRetried();
      });
      return retried;
    }

    async function kill(ids: readonly string[]): Promise<Task> {
      await stage.queue.addMany(ids.map((id) => ({ value: { id }, id })));
      const worker = stage.work(() => Promise.reject(new Error("no route")), { attempts: 1 });
      await stage.settle();
      return worker;
    }

    it("retries all dead items once, although they die again, and stops on request", async () => {
      const worker = await kill(Array.from({ length: 30 }, (_, at) => `item-${at}`));
      assert.equal(await retry(), 30);
      await stage.settle();
      assert.equal(stage.errors.length, 60);
      await worker.stop();
      const cancel = new AbortController();
      await assert.rejects(
        retry("", { ...reader(), signal: cancel.signal }, () => cancel.abort()),
        { name: "AbortError" },
      );
      assert.deepEqual(await stage.queue.counts(), { waiting: 3, running: 0, dead: 27 });
    });

    it("shows priorities in the order of taking, the pause, and done items until they expire", async () => {
      const options = { low: { priority: -5 }, plain: {}, later: { priority: 9, delay: "1h" }, high: { priority: 7 } };
      await stage.queue.addMany(Object.entries(options).map(([id, each]) => ({ value: id, id, ...each })));
      await stage.queue.pause();
      stage.work((value) => ({ sent: value }), { keep: "1m" });
      await stage.settle();
      const { rows } = await loadWaiting(reader(), named, firstPage);
      assert.deepEqual(
        rows.map(({ id, priority }) => `${id} ${priority}`),
        ["high 7", "plain 0", "later 9", "low -5"],
      );
      assert.deepEqual(
        rows.filter(({ dueMs }) => dueMs > 0).map(({ dueMs }) => dueMs),
        [Date.parse("2030-01-01T01:00Z")],
      );
      assert.equal((await loadQueue(reader(), named)).isPaused, true);

      await stage.queue.resume();
      await stage.settle();
      const { isPaused, done, waiting } = await loadQueue(reader(), named);
      assert.deepEqual([isPaused, done.count, waiting.count], [false, 3, 1]);
      const first = await loadDone(reader(), named, { ...firstPage, size: 2 });
      const expires = new Date("2030-01-01T00:01Z");
      assert.deepEqual(first.rows, [
        { id: "high", expires },
        { id: "low", expires },
      ]);
      assert.deepEqual((await loadDone(reader(), named, { ...firstPage, from: first.next })).rows, [
        { id: "plain", expires },
      ]);
      assert.deepEqual(
        await addDoneFields(reader(), new ValueStarts(named, 80, "doneRecord"), first.rows),
        first.rows.map((row) => ({ ...row, finishedAt: new Date("2030-01-01") })),
      );
      const item = await loadItem(reader(), named, "low");
      assert.deepEqual([item?.value, item?.result], ['"low"', '{"sent":"low"}'].map(bytesOf));
      await stage.cluster.advance("70s");
      assert.equal(await loadItem(reader(), named, "low"), null);
    });

    it("lists a repeat's next tick, also after a dropped one, and one that has passed without a worker", async () => {
      const ticks = async () =>
        (await loadRepeats(reader(), named, firstPage, 80)).rows.flatMap(({ lastMs, nextMs }) => [lastMs, nextMs]);
      const hour = (at: number): number => Date.UTC(2030, 0, 1, at);
      await stage.cluster.client.queue(named.name).repeat("hourly", "0 * * * *", 1);
      await stage.cluster.advance("61m");
      assert.deepEqual(await ticks(), [undefined, hour(1)]);
      stage.hold({ timeout: "1d" });
      await stage.cluster.advance("1h");
      assert.deepEqual(await ticks(), [hour(2), hour(3)]);
    });

    it("pages through dead items, reads their values, and retries them", async () => {
      await (await kill(["..", "a", "b"])).stop();
      const finishedAt = new Date("2030-01-01");
      const first = await loadDead(reader(), named, { ...firstPage, size: 2 });
      assert.deepEqual(first.rows, [
        { id: "..", error: "no route", finishedAt },
        { id: "a", error: "no route", finishedAt },
      ]);
      const last = { rows: [{ id: "b", error: "no route", finishedAt }], next: undefined };
      assert.deepEqual(await loadDead(reader(), named, { ...firstPage, from: first.next }), last);
      assert.deepEqual(await loadDead(reader(), named, { ...firstPage, filter: "b" }), last);
      assert.deepEqual((await loadItem(reader(), named, ".."))?.value, bytesOf('{"id":".."}'));

      await stage.queue.retry("..");
      assert.deepEqual([await retry("."), await retry("a")], [0, 1]);
      assert.deepEqual(
        (await loadWaiting(reader(), named, firstPage)).rows.map(({ id }) => id),
        ["..", "a"],
      );
    });

    it("counts as the client does when a worker dies in the last attempt", async () => {
      await stage.queue.add(1, { id: "a" });
      const other = stage.cluster.connect();
      const { runs } = stage.hold({ attempts: 1, ttl: "1s" }, other);
      await stage.settle();
      assert.deepEqual(
        (await loadQueue(reader(), named)).held.map(({ id, holder }) => [id, holder]),
        [["a", { host: hostname(), pid: process.pid }]],
      );
      stage.cluster.disconnect(other);
      await stage.cluster.advance("3s");
      const { waiting, running, dead, held, abandoned } = await loadQueue(reader(), named);
      assert.deepEqual(
        { waiting: waiting.count, running: running.count, dead: dead.count },
        await stage.queue.counts(),
      );
      assert.deepEqual([held, abandoned.map(({ id }) => id)], [[], ["a"]]);
      assert.equal(await retry(), 1);
      runs[0]?.finish();
    });

    it("lists an item as waiting if its worker dies before the last attempt", async () => {
      await stage.queue.add(1, { id: "a", priority: 3 });
      const other = stage.cluster.connect();
      const { runs } = stage.hold({ attempts: 2, ttl: "1s" }, other);
      await stage.settle();
      stage.cluster.disconnect(other);
      await stage.cluster.advance("3s");
      const { unqueued, abandoned } = await loadQueue(reader(), named);
      assert.deepEqual(
        unqueued.map(({ id, attempts, priority }) => ({ id, attempts, priority })),
        [{ id: "a", attempts: 1, priority: 3 }],
      );
      assert.deepEqual(abandoned, []);
      runs[0]?.finish();
    });

    it("shows only the change of an item whose worker dies, as the client counts it", async () => {
      await stage.queue.add(1, { id: "a" });
      const other = stage.cluster.connect();
      const { runs } = stage.hold({ attempts: 1, ttl: "1s" }, other);
      await stage.settle();
      await stage.queue.add(2, { id: "a", replace: true });
      stage.cluster.disconnect(other);
      await stage.cluster.advance("3s");
      const { waiting, running, dead, abandoned, unqueued } = await loadQueue(reader(), named);
      assert.deepEqual(
        { waiting: waiting.count, running: running.count, dead: dead.count },
        await stage.queue.counts(),
      );
      assert.deepEqual([abandoned, unqueued.map(({ id, isPending }) => [id, isPending])], [[], [["a", true]]]);
      assert.deepEqual((await loadItem(reader(), named, "a"))?.value, bytesOf("2"));
      runs[0]?.finish();
    });

    it("reads the start of values, and reads a value again only after it has changed", async () => {
      await stage.queue.addMany(["a", "b"].map((id) => ({ id, value: id.repeat(9) })));
      const values = new ValueStarts(named, 4);
      const load = async (): Promise<unknown[]> => {
        const rows = await values.addTo(reader(), [{ id: "a" }, { id: "b" }, { id: "gone" }]);
        return rows.map(({ value }) => value && [textOf(value.bytes), value.size]);
      };
      assert.deepEqual(await load(), [['"aaa', 11], ['"bbb', 11], undefined]);
      await stage.queue.add(7, { id: "b", replace: true });
      stage.requests.length = 0;
      assert.deepEqual(await load(), [['"aaa', 11], ["7", 1], undefined]);
      const gets = [...stage.requests.join().matchAll(/"get":\{"key":"[^"]*\/(\w+)"/g)].map(([, id]) => id);
      assert.deepEqual(gets, ["b", "gone"]);
    });

    it("counts a long queue in two requests, up to a limit", async () => {
      await putMany(`${named.prefix}index/waiting/`, countMax + 5);
      stage.requests.length = 0;
      assert.deepEqual((await loadQueue(reader(), named)).waiting, { count: countMax, isCut: true });
      assert.equal(stage.requests.length, 2);
    });
  });

  describe("leases", () => {
    it("shows a narrow token the leases of its keys, and only the id of a shared one", async () => {
      const { client } = stage.cluster;
      const [own, shared, foreign] = [
        await client.leases.grant("1m"),
        await client.leases.grant("1m"),
        await client.leases.grant("1m"),
      ];
      const leases = { "app/1": own, "app/2": shared, "app/3": own, "other/1": shared, "other/2": foreign };
      for (const [key, { id }] of Object.entries(leases)) await client.put(key, "", { lease: id });
      const narrow = await readerWithToken("app/");
      const { rows } = await loadLeasesOfKeys(narrow, firstPage);
      assert.deepEqual(
        rows.map(({ id, keys }) => [id, keys?.map(textOf)]),
        [
          [own.id, ["app/1", "app/3"]],
          [shared.id, undefined],
        ],
      );
      await client.leases.revoke(own.id);
      assert.equal(await loadLease(narrow, own.id), undefined);
    });
  });
});
