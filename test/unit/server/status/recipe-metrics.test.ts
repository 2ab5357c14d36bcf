/**
 * @module
 * The metrics of queues and schedules, read from an in-memory node that real recipes write to.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import { namedOf } from "../../../../src/client/inspect/scan.ts";
import { loadSchedule } from "../../../../src/console/views/coordination/model/schedules.ts";
import { ReadViewClosedError, type StateView } from "../../../../src/kv/state-view.ts";
import { RecipeMetrics } from "../../../../src/server/recipes/recipe-metrics.ts";
import { formatMetrics } from "../../../../src/server/status/family.ts";
import { memoryAddress } from "../../../../src/testing/config.ts";
import { ManualClock } from "../../../../src/testing/manual-clock.ts";
import { MemoryNode } from "../../../../src/testing/memory-node.ts";
import { MemoryTransport } from "../../../../src/testing/memory-transport.ts";

const hang = (): Promise<never> => new Promise(() => undefined);
const fail = (): Promise<never> => Promise.reject(new Error("failed"));
const quiet = { onError: (): void => undefined };
const items = (length: number): { value: number }[] => Array.from({ length }, (_, value) => ({ value }));

describe("the metrics of queues and schedules", () => {
  let clock: ManualClock;
  let node: MemoryNode;
  let client: BalsaClient;
  let metrics: RecipeMetrics;
  /** The calls of the read view during the last scrape. */
  let calls: string[];
  /** Replaces members of the read view. */
  let overrides: object;

  const state: StateView = {
    read: (key) => node.view().read(key),
    headOf: (key) => node.view().headOf(key),
    revision: () => node.view().revision(),
    close: () => Promise.resolve(),
    readView: () =>
      new Proxy(node.view().readView(), {
        get(view, name): unknown {
          calls.push(String(name));
          const member: unknown = Reflect.get(name in overrides ? overrides : view, name);
          return typeof member === "function" ? member.bind(view) : member;
        },
      }),
  };

  const connect = (transport = new MemoryTransport(node, clock)): BalsaClient =>
    new BalsaClient({ endpoints: [`http://${memoryAddress}`] }, transport);

  function samples(): Record<string, number> {
    const lines = formatMetrics(metrics.families(() => true)).matchAll(/^balsa_(.+) (\S+)$/gm);
    return Object.fromEntries([...lines].map(([, name = "", value]) => [name, Number(value)]));
  }

  async function scrape(afterMs = 10_000): Promise<Record<string, number>> {
    await clock.advance(afterMs);
    calls = [];
    const errors: unknown[] = [];
    await metrics.refresh(state, (cause) => errors.push(cause));
    expect(errors).to.deep.equal([]);
    return samples();
  }

  async function expectCounts(waiting: number, running: number, dead: number): Promise<void> {
    const scraped = await scrape();
    const expected = { waiting, running, dead };
    expect(await client.queue("a").counts()).to.deep.equal(expected);
    for (const [name, count] of Object.entries(expected))
      expect(scraped[`queue_items{queue="a",state="${name}"}`], name).to.equal(count);
  }

  beforeEach(async () => {
    clock = new ManualClock(Date.UTC(2030, 0, 1, 0, 0, 30));
    node = new MemoryNode(clock);
    await node.start();
    client = connect();
    metrics = new RecipeMetrics(clock);
    overrides = {};
  });

  afterEach(async () => {
    client.close();
    await clock.settle();
    node.stop();
    await clock.close();
  });

  it("agree with counts() while items run, are replaced, lose their worker, die and are retried", async () => {
    const queue = client.queue("a");
    for (const id of ["x", "y", "z"]) await queue.add(0, { id });
    await expectCounts(3, 0, 0);
    const transport = new MemoryTransport(node, clock);
    const other = connect(transport);
    other.queue("a").work(hang, { ...quiet, concurrency: 2, attempts: 1 });
    await expectCounts(1, 2, 0);
    expect(samples()).to.include({ 'queue_workers{queue="a"}': 1, 'queue_oldest_wait_seconds{queue="a"}': 20 });
    await queue.add(1, { id: "x", replace: true });
    await expectCounts(2, 2, 0);
    transport.disconnect();
    await clock.advance(60_000);
    other.close();
    await expectCounts(2, 0, 1);
    expect(samples()).to.include({ 'queue_workers{queue="a"}': 0, 'queue_paused{queue="a"}': 0 });
    queue.work(fail, { ...quiet, attempts: 1 });
    await expectCounts(0, 0, 3);
    await queue.pause();
    await queue.retry("y");
    await expectCounts(1, 0, 2);
    expect(samples()).to.include({ 'queue_paused{queue="a"}': 1 });
  });

  it("count a wait from the due time, in whichever priority", async () => {
    const wait = 'queue_oldest_wait_seconds{queue="a"}';
    await client.queue("a").add(0, { delay: "15s" });
    expect((await scrape())[wait]).to.equal(0);
    expect((await scrape())[wait]).to.equal(5);
    await client.queue("a").add(0, { priority: 9 });
    expect((await scrape())[wait]).to.equal(15);
  });

  it("count the items that wait for their turn, or their group's rate or pause", async () => {
    const queue = client.queue("a");
    const expectHeld = async (turn: number, rate: number, pause: number, groups = 0, endless = 0): Promise<void> => {
      const expected = {
        ...Object.fromEntries(
          Object.entries({ turn, rate, pause }).map(([reason, count]) => [
            `queue_held_back_items{queue="a",reason="${reason}"}`,
            count,
          ]),
        ),
        'queue_paused_groups{queue="a"}': groups,
        'queue_endless_pauses{queue="a"}': endless,
      };
      expect(await scrape(), "from the changes").to.include(expected);
      metrics = new RecipeMetrics(clock);
      expect(await scrape(0), "from the keys").to.include(expected);
    };
    await queue.add(0, { delay: "1h" });
    await expectHeld(0, 0, 0);
    const rated = { id: "rated", concurrency: 5, rate: { max: 1, per: "1h" } } as const;
    for (const options of [{ orderingKey: "k" }, { group: { id: "narrow", concurrency: 1 } }, { group: rated }])
      await queue.addMany([1, 2, 3].map((value) => ({ value, ...options })));
    queue.work(hang, { ...quiet, concurrency: 9 });
    await expectHeld(4, 2, 0);
    await queue.add(4, { group: rated });
    await queue.pauseGroup("narrow");
    await expectHeld(2, 3, 2, 1, 1);
    await queue.pauseGroup("rated", { for: "15s" });
    await queue.pause({ for: "15s" });
    await expectHeld(2, 0, 5, 2, 1);
    expect(samples()).to.include({ 'queue_paused{queue="a"}': 1 });
    await queue.resumeGroup("narrow");
    await expectHeld(4, 3, 0);
    expect(samples()).to.include({ 'queue_paused{queue="a"}': 0 });
    await queue.pause();
    await expectHeld(4, 3, 0, 0, 1);
  });

  it("count the items behind the front of a line as waiting, but not as due", async () => {
    const wait = 'queue_oldest_wait_seconds{queue="a"}';
    for (const value of [1, 2, 3]) await client.queue("a").add(value, { orderingKey: "k" });
    await expectCounts(3, 0, 0);
    expect(samples()[wait]).to.equal(10);
    client.queue("a").work(hang, quiet);
    await expectCounts(2, 1, 0);
    expect(samples()[wait]).to.equal(0);
    await client.queue("a").add(4, { priority: -1 });
    await expectCounts(3, 1, 0);
    expect(samples()[wait]).to.equal(10);
  });

  it("count the items that wait for a place in a group as waiting, but not as due", async () => {
    const wait = 'queue_oldest_wait_seconds{queue="a"}';
    const group = { id: "g", concurrency: 2 };
    await client.queue("a").addMany(items(5).map((item) => ({ ...item, group })));
    await client.queue("a").add(5, { group, delay: "15s" });
    await expectCounts(6, 0, 0);
    expect(samples()[wait]).to.equal(10);
    client.queue("a").work(hang, { ...quiet, concurrency: 4 });
    await expectCounts(4, 2, 0);
    expect(samples()).to.include({ [wait]: 0, 'queue_blocked_lines{queue="a"}': 0 });
  });

  it("give the age of the oldest unfinished batch, and read only the batches that have changed", async () => {
    const age = 'queue_oldest_batch_seconds{queue="a"}';
    const queue = client.queue("a");
    for (let id = 0; id < 20; id++) await queue.addBatch(`empty/${id}`, []);
    expect((await scrape())[age]).to.equal(0);
    for (const id of ["first", "second", "third"]) {
      await queue.addBatch(id, [{ value: id }]);
      await scrape();
    }
    expect(calls.filter((name) => name === "count" || name === "getAt")).to.have.length.within(1, 3);
    expect((await scrape())[age]).to.equal(40);
    await queue.removeBatch("first");
    expect((await scrape())[age]).to.equal(40);
    metrics = new RecipeMetrics(clock);
    expect((await scrape())[age]).to.equal(50);
    await queue.clear("waiting");
    expect((await scrape())[age]).to.equal(0);
  });

  describe("blocked lines", () => {
    const series = 'queue_blocked_lines{queue="a"}';
    const backoff = { ...quiet, backoff: "1h", attempts: 3 };
    const addLines = (length: number): Promise<unknown> =>
      client
        .queue("a")
        .addMany(items(length).map(({ value }) => ({ value, id: `é${value}`, orderingKey: `${value}` })));

    /** Checks the adjusted figure, and that of a first reading. */
    async function expectBlocked(count: number): Promise<void> {
      expect((await scrape())[series], "adjusted").to.equal(count);
      expect(calls).to.not.include("count");
      const adjusted = metrics;
      metrics = new RecipeMetrics(clock);
      expect((await scrape(0))[series], "recounted").to.equal(count);
      metrics = adjusted;
    }

    async function failDueItems(): Promise<void> {
      const worker = client.queue("a").work(fail, backoff);
      await clock.advance(1_000);
      await worker.stop();
    }

    beforeEach(async () => {
      await client.queue("a").add(0, { delay: "30d" });
      await scrape();
    });

    it("agree with a recount while fronts fail, run again, lose their worker, leave and die", async () => {
      const queue = client.queue("a");
      await addLines(3);
      await queue.addMany([
        { value: 0, id: "behind", orderingKey: "0" },
        { value: 0, id: "plain" },
      ]);
      await expectBlocked(0);
      await failDueItems();
      await expectBlocked(3);
      await queue.remove("é0");
      await expectBlocked(2);
      for (const id of ["é1", "plain"]) await queue.retry(id, { now: true });
      await expectBlocked(2);
      const transport = new MemoryTransport(node, clock);
      const other = connect(transport);
      other.queue("a").work(hang, { ...backoff, concurrency: 3 });
      await expectBlocked(2);
      expect(await queue.counts()).to.include({ running: 3 });
      transport.disconnect();
      await clock.advance(60_000);
      other.close();
      await expectBlocked(3);
      await queue.retry("é1", { now: true });
      await failDueItems();
      await expectBlocked(2);
      await queue.retry("é1");
      await expectBlocked(2);
      queue.work(() => undefined);
      for (const id of ["é2", "behind"]) await queue.retry(id, { now: true });
      await expectBlocked(0);
    });

    it("follow the key that marks a front, which an import writes separately", async () => {
      await addLines(2);
      await failDueItems();
      await expectBlocked(2);
      for (const at of [0, 1]) {
        await client.delete(`balsa/queue/a/lead/é${at}`);
        await expectBlocked(1 - at);
      }
      await client.put("balsa/queue/a/lead/é0", "MA");
      await expectBlocked(1);
    });

    it("cost the changes, not the lines", async () => {
      await addLines(40);
      await failDueItems();
      expect((await scrape())[series]).to.equal(40);
      await client.queue("a").retry("é7", { now: true });
      expect((await scrape())[series]).to.equal(40);
      // The pause, the moved waiting key, and the key that marks it as a front.
      expect(calls.filter((name) => name === "count" || name === "getAt")).to.deep.equal(["getAt", "getAt", "getAt"]);
    });
  });

  it("count the keys once, and then read only the queues that have changed", async () => {
    await client.queue("a").addMany(items(1_100));
    await client.queue("b").addMany(items(20));
    await expectCounts(1_100, 0, 0);
    await client.put("other", "value");
    await expectCounts(1_100, 0, 0);
    expect(calls).to.not.include("count").and.not.include("getAt");
    await client.queue("a").add(0);
    await expectCounts(1_101, 0, 0);
    expect(calls.filter((name) => name === "count" || name === "getAt")).to.deep.equal(["getAt"]);
  });

  it("count again if the history is gone, or too long", async () => {
    await client.queue("a").add(0);
    await scrape();
    await client.queue("a").add(0);
    overrides = { historyFrom: state.revision() };
    await expectCounts(2, 0, 0);
    expect(calls).to.not.include("visitChanges");
    await client.queue("a").add(0);
    overrides = { visitChanges: () => Promise.resolve(false) };
    await expectCounts(3, 0, 0);
  });

  it("follow queues that appear and vanish, and escape their names", async () => {
    await client.queue("a").add(0, { id: "x" });
    await scrape();
    await client.queue('é/"\\').add(0);
    expect(await scrape()).to.include({ 'queue_items{queue="é/\\"\\\\",state="waiting"}': 1 });
    await client.queue("a").remove("x");
    expect(await scrape()).to.not.have.property('queue_workers{queue="a"}');
  });

  it("show how long a tick has been due while a hung run blocks it", async () => {
    client.schedule("hung", "* * * * *", hang, quiet);
    client.schedule("good", "* * * * *", () => undefined);
    expect(await scrape(115_000)).to.deep.equal({
      'schedule_overdue_seconds{schedule="good"}': 0,
      'schedule_overdue_seconds{schedule="hung"}': 25,
      'schedule_failing{schedule="good"}': 0,
      'schedule_failing{schedule="hung"}': 0,
      recipes_omitted: 0,
    });
  });

  describe("a schedule whose run has failed", () => {
    const stateKey = "balsa/schedule/s/state";
    let succeed: () => void;

    /** The first tick, in 30 s, fails. Each later run lasts until `succeed` or its signal. */
    const run = ({ tick, signal }: { tick: Date; signal: AbortSignal }): Promise<void> =>
      tick.getUTCMinutes() === 1
        ? fail()
        : new Promise((resolve, reject) => {
            succeed = resolve;
            signal.addEventListener("abort", () => reject(signal.reason as Error));
          });

    async function expectFailing(afterMs: number, isFailing: boolean, state: string): Promise<void> {
      expect((await scrape(afterMs))['schedule_failing{schedule="s"}']).to.equal(Number(isFailing));
      const reader = { client, identity: { read: [new Uint8Array()] }, signal: new AbortController().signal };
      expect(await loadSchedule(reader, namedOf("schedule", "s"), clock.now())).to.include({ isFailing, state });
    }

    async function storeClaimOfRelease09(): Promise<void> {
      await client.putJson(stateKey, { ...(await client.getJson<object>(stateKey)), failing: undefined });
    }

    it("is failing until a run has succeeded, also in the console", async () => {
      client.schedule("s", "* * * * *", run, quiet);
      await expectFailing(10_000, false, "idle");
      await expectFailing(30_000, true, "idle");
      await expectFailing(60_000, true, "running");
      await storeClaimOfRelease09();
      await expectFailing(10_000, true, "running");
      succeed();
      await expectFailing(10_000, false, "idle");
      await expectFailing(60_000, false, "running");
    });

    it("stays failing through an interrupted run, missed ticks and a new expression", async () => {
      const task = client.schedule("s", "* * * * *", run, quiet);
      await expectFailing(100_000, true, "running");
      await task.stop();
      await expectFailing(190_000, true, "overdue");
      client.schedule("s", "* * * * *", run, quiet);
      await expectFailing(10_000, true, "running");
      client.schedule("s", "0 * * * *", run, quiet);
      await expectFailing(10_000, true, "running");
      succeed();
      await expectFailing(10_000, false, "idle");
      expect(await client.getJson(stateKey)).to.include({ cron: "0 * * * *" });
    });

    it("is failing after a run has ended with its process, and until one has succeeded", async () => {
      for (const isFailingBefore of [false, true]) {
        const transport = new MemoryTransport(node, clock);
        const crashing = connect(transport);
        crashing.schedule("s", "* * * * *", hang, { ...quiet, ttl: "10s", catchUp: "0s" });
        await expectFailing(40_000, isFailingBefore, "running");
        transport.disconnect();
        crashing.close();
        await expectFailing(20_000, true, "idle");
      }
      client.schedule("s", "*/1 * * * *", run, quiet);
      await expectFailing(10_000, true, "idle");
      await expectFailing(30_000, true, "running");
      expect(await client.getText("balsa/schedule/s/error")).to.include("the run did not finish");
      succeed();
      await expectFailing(10_000, false, "idle");
    });

    it("is not failing after a deploy has stopped a run, or changed its expression", async () => {
      await clock.advance(60_000);
      const task = client.schedule("s", "* * * * *", run, quiet);
      await expectFailing(40_000, false, "running");
      await task.stop();
      await expectFailing(10_000, false, "idle");
      client.schedule("s", "* * * * *", run, quiet);
      await expectFailing(50_000, false, "running");
      client.schedule("s", "0 * * * *", run, quiet);
      await expectFailing(10_000, false, "running");
      succeed();
      await expectFailing(10_000, false, "idle");
    });

    it("is failing after a timeout that has outlasted several ticks, until its error is deleted", async () => {
      client.schedule("s", "* * * * *", hang, { ...quiet, timeout: "150s" });
      await expectFailing(170_000, false, "blocked");
      await expectFailing(20_000, true, "running");
      await storeClaimOfRelease09();
      await expectFailing(10_000, true, "running");
      await client.delete("balsa/schedule/s/error");
      await expectFailing(10_000, false, "running");
    });
  });

  describe("a repeat", () => {
    const overdue = async (afterMs?: number): Promise<number | undefined> =>
      (await scrape(afterMs))['queue_repeat_overdue_seconds{queue="a"}'];

    beforeEach(() => client.queue("a").repeat("often", "* * * * *", 0));

    it("is overdue from its first missed tick, until it is removed or a worker runs", async () => {
      await client.queue("a").repeat("less", "*/2 * * * *", 0);
      expect(await overdue()).to.equal(0);
      expect(await overdue(150_000)).to.equal(130);
      await client.queue("a").unrepeat("often");
      expect(await overdue()).to.equal(80);
      client.queue("a").work(() => undefined);
      expect(await overdue()).to.equal(0);
    });

    for (const outcome of ["done", "dead"])
      it(`is overdue from its first dropped tick, until the blocking item is ${outcome}`, async () => {
        let end = (): void => undefined;
        const run = (): Promise<void> =>
          new Promise((resolve) => (end = () => resolve(outcome === "dead" ? fail() : undefined)));
        const worker = client.queue("a").work(run, { ...quiet, attempts: 1, timeout: "1h" });
        expect(await overdue(80_000)).to.equal(0);
        expect(await overdue(140_000)).to.equal(130);
        // By now the worker has reported the block.
        expect(await overdue(900_000)).to.equal(1_030);
        end();
        expect(await overdue()).to.equal(0);
        await worker.stop();
        expect(await overdue(60_000)).to.equal(20);
      });

    it("is overdue beside records that no queue wrote", async () => {
      const cases = { cron: ["?", 0], added: ["* * * * *", -9e15] };
      for (const [id, [cron, added]] of Object.entries(cases)) {
        await client.putJson(`balsa/queue/a/repeat/rule/${id}`, { cron, timezone: "UTC", bytes: 1 });
        await client.putJson(`balsa/queue/a/repeat/last/${id}`, { since: 0, due: 0, added, reportAt: 0 });
      }
      expect(await overdue(40_000)).to.equal(10);
    });
  });

  it("stop at 200 queues and 200 schedules", async () => {
    const record = JSON.stringify({ cron: "* * * * *", timezone: "UTC", next: null });
    for (let at = 0; at < 202; at++) {
      await client.queue(`q${at}`).pause();
      await client.put(`balsa/schedule/s${at}/state`, record);
    }
    expect(await scrape()).to.include({ recipes_omitted: 4 });
    expect(Object.keys(samples())).to.have.length(200 * 16 + 1);
  });

  it("tolerate keys and values that no recipe wrote", async () => {
    for (const key of ["queue/x", "queue//x", "queue/%/x", "queue/a/plan/x", "schedule/a/state", "schedule/b/error"])
      await client.put(`balsa/${key}`, "?");
    await client.put(Buffer.from("balsa/queue/a/index/waiting/\xff", "latin1"), "?");
    await client.putJson("balsa/queue/a/running/w/0", { id: "y", attempt: 1, attemptsMax: 2, backoffMs: 0, from: 7 });
    expect(await scrape()).to.include({ 'queue_oldest_wait_seconds{queue="a"}': 0, recipes_omitted: 1 });
  });

  it("are read at most every 10 s", async () => {
    await scrape();
    await client.queue("a").add(0);
    expect(await scrape(9_999)).to.deep.equal({ recipes_omitted: 0 });
    expect(await scrape(1)).to.have.property('queue_workers{queue="a"}');
  });

  it("stay as they were during a slow reading, for up to two minutes", async () => {
    await client.queue("a").add(0);
    const previous = await scrape();
    await clock.advance(10_000);
    overrides = { visitChanges: hang };
    await Promise.all([metrics.refresh(state, quiet.onError), clock.advance(250)]);
    expect(await scrape(109_750)).to.deep.equal(previous);
    expect(calls).to.deep.equal([]);
    expect(await scrape(1)).to.deep.equal({ recipes_omitted: 1 });
  });

  it("count a change once, although the state was closed during a reading", async () => {
    await client.queue("a").add(0);
    const previous = await scrape();
    await client.queue("a").add(0);
    overrides = { getAt: () => Promise.reject(new ReadViewClosedError()) };
    expect(await scrape()).to.deep.equal(previous);
    overrides = {};
    await expectCounts(2, 0, 0);
  });
});
