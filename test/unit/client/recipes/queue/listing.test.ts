/**
 * @module
 * `list`, `count` and `isPaused` of a work queue.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { ListedItem, ListedState, WorkOptions } from "../../../../../src/client/index.ts";
import { type HeldRun, queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

const states = ["waiting", "delayed", "running", "dead", "done"] as const;
const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

describe("the listings of a work queue", () => {
  const stage = queueStage();
  const queue = () => stage.cluster.client.queue("q");
  const inMs = (ms: number): Date => new Date(stage.cluster.now.getTime() + ms);

  async function list(state: ListedState, from = queue(), options = {}): Promise<ListedItem<unknown>[]> {
    return await Array.fromAsync(from.list(state, options));
  }

  /** Compares each listing with the ids, with its count, and with `get`. */
  async function expectStates(expected: Partial<Record<ListedState, string[]>>, from = queue()): Promise<void> {
    for (const state of states) {
      const items = await list(state, from);
      expect(
        items.map(({ id }) => id),
        state,
      ).to.deep.equal(expected[state] ?? []);
      expect(await from.count(state), state).to.equal(items.length);
      for (const { id, ...item } of items) expect(item).to.deep.equal(await from.get(id));
    }
  }

  /** Lets another process take an item, and ends that process after `meanwhile`. */
  async function crash(options: WorkOptions, meanwhile?: () => Promise<unknown>): Promise<void> {
    const crashing = stage.cluster.connect();
    stage.hold(options, crashing);
    await stage.settle();
    await meanwhile?.();
    stage.cluster.disconnect(crashing);
    crashing.close();
    await stage.cluster.advance("1m");
  }

  async function fillEachState(): Promise<void> {
    await queue().addMany(["done", "dead", "running", "due"].map((id) => ({ id, value: id })));
    await queue().add("later", { id: "later", delay: "1h", priority: 5 });
    const run = (value: unknown): unknown => {
      if (value === "dead") throw new Error("no");
      return value === "done" ? { sum: 3 } : new Promise(() => undefined);
    };
    stage.work(run, { attempts: 1, keep: "10s" });
    await stage.settle();
  }
  const eachState = {
    waiting: ["due", "later"],
    delayed: ["later"],
    running: ["running"],
    dead: ["dead"],
    done: ["done"],
  };

  it("have each item in its state, with its details", async () => {
    await expectStates({});
    await fillEachState();
    await expectStates(eachState);
    const later = { id: "later", state: "waiting", value: "later", attempts: 0, at: inMs(3_600_000) };
    expect(await list("waiting")).to.deep.equal([{ id: "due", state: "waiting", value: "due", attempts: 0 }, later]);
    expect(await list("delayed")).to.deep.equal([later]);
    expect(await list("dead")).to.deep.equal([{ id: "dead", state: "dead", value: "dead", attempts: 1, error: "no" }]);
    expect((await list("done"))[0]?.result).to.deep.equal({ sum: 3 });
    await stage.cluster.advance("10s");
    await expectStates({ ...eachState, done: [] });
  });

  it("need only a token that may read", async () => {
    await fillEachState();
    const { token } = await stage.cluster.client.tokens.create("page", { read: ["balsa/queue/q/"] });
    const reading = stage.cluster.connect({ token }).queue("q");
    expect(await failureOf(reading.pause())).to.include({ code: "FORBIDDEN" });
    await expectStates(eachState, reading);
    expect(await reading.isPaused()).to.equal(false);
  });

  it("have an item as delayed until it is due, also during its backoff", async () => {
    await queue().add(1, { id: "a" });
    const task = stage.work(() => Promise.reject(new Error("no")), { backoff: "10s" });
    await stage.settle();
    await task.stop();
    expect(await list("delayed")).to.deep.equal([
      { id: "a", state: "waiting", value: 1, attempts: 1, error: "no", at: inMs(10_000) },
    ]);
    await stage.cluster.advance(9_999);
    await expectStates({ waiting: ["a"], delayed: ["a"] });
    await stage.cluster.advance(1);
    await expectStates({ waiting: ["a"] });
  });

  it("do not take an item from a clock that is ahead for delayed", async () => {
    const name = `${String(inMs(60_000).getTime()).padStart(15, "0")}-00000001-${"a".repeat(24)}`;
    await stage.cluster.client.putAll({
      [`balsa/queue/q/item/${name}`]: "1",
      [`balsa/queue/q/index/waiting/${name}`]: JSON.stringify({ id: name, attempts: 0 }),
    });
    await expectStates({ waiting: [name] });
  });

  for (const [attempts, state] of [
    [1, "dead"],
    [2, "waiting"],
  ] as const) {
    it(`have an item as ${state} after a crash in attempt 1 of ${attempts}`, async () => {
      await queue().add(1, { id: "a" });
      await crash({ attempts });
      await expectStates({ [state]: ["a"] });
    });
  }

  it("have an orphan only once if a worker records it during the loop", async () => {
    await queue().add(1, { id: "a" });
    await crash({ attempts: 1 });
    const seen: string[] = [];
    for await (const { id } of queue().list("dead")) {
      seen.push(id);
      stage.hold();
      await stage.settle();
      expect(await stage.cluster.client.get("balsa/queue/q/dead/a")).not.to.equal(undefined);
    }
    expect(seen).to.deep.equal(["a"]);
  });

  it("do not have an item as done once release 0.3 has added its id again", async () => {
    await fillEachState();
    await stage.cluster.client.putAll({
      "balsa/queue/q/item/done": "2",
      "balsa/queue/q/index/waiting/001893456000000-a": JSON.stringify({ id: "done", attempts: 0 }),
    });
    expect(await queue().get("done")).to.include({ state: "waiting", value: 2 });
    expect(await list("done")).to.deep.equal([]);
  });

  it("have a replaced item as running, and after a crash as waiting with its new value", async () => {
    await queue().add("draft", { id: "a" });
    await crash({ attempts: 1 }, async () => {
      await queue().add("final", { id: "a", replace: true, delay: "1h" });
      await expectStates({ running: ["a"] });
    });
    await expectStates({ waiting: ["a"], delayed: ["a"] });
    expect(await list("delayed")).to.deep.equal([
      { id: "a", state: "waiting", value: "final", attempts: 0, at: inMs(59 * 60_000) },
    ]);
  });

  it("do not have an item as done while it has a pending value", async () => {
    await queue().add("draft", { id: "a" });
    const { runs, task } = stage.hold({ keep: "1h", drain: "1m" });
    await stage.settle();
    await queue().add("final", { id: "a", replace: true });
    const stopped = task.stop();
    runs[0]?.finish();
    await stopped;
    for (const key of ["done/a", "plan/a"])
      expect(await stage.cluster.client.get(`balsa/queue/q/${key}`), key).not.to.equal(undefined);
    await expectStates({ waiting: ["a"] });
  });

  it("outlast a compaction, and yield only whole items while the loop changes the queue @slow", async () => {
    const { client } = stage.cluster;
    await queue().addMany(numbers(300).map((value) => ({ id: `i${value}`, value })));
    const seen: unknown[] = [];
    for await (const { id, value } of queue().list("waiting")) {
      seen.push(value);
      await queue().remove(id);
      if (value !== 0) continue;
      await queue().remove("i100");
      await queue().add("new", { id: "i101", replace: true });
      await client.compact((await client.put("other", "")).revision);
    }
    expect(seen).to.deep.equal(numbers(300).flatMap((value) => (value === 100 ? [] : value === 101 ? "new" : value)));
  });

  it("have values of 1 MiB and large results, more than fit in a response @slow", async () => {
    const value = "x".repeat(2 ** 20 - 100);
    await queue().addMany(numbers(18).map(() => ({ value })));
    expect((await list("waiting")).filter((item) => item.value === value)).to.have.length(18);
    const result = value.slice(0, 300_000);
    stage.work(() => result, { keep: "1h" });
    await stage.settle();
    expect([stage.errors, await queue().count("done")]).to.deep.equal([[], 18]);
    expect((await list("done")).filter((item) => item.value === value && item.result === result)).to.have.length(18);
  });

  it("make no request for the tickets of a queue that has none", async () => {
    await queue().addMany(numbers(200).map((value) => ({ value })));
    stage.requests.length = 0;
    expect(await list("waiting")).to.have.length(200);
    expect(stage.requests.filter((request) => /ticket(%2F|\/\d)/.test(request))).to.deep.equal([]);
  });

  it("read as much for the first page of a long, aged backlog as for that of a short one @slow", async () => {
    const firstRequests = async (): Promise<string[]> => {
      stage.requests.length = 0;
      for (const state of states) for await (const _ of queue().list(state)) break;
      return stage.requests.map((request) => /^\w+ \/\w+(?:.*limit=\d+)?/.exec(request)?.[0] ?? request);
    };
    const fill = (count: number) => queue().addMany(numbers(count).map((value) => ({ value })));
    await queue().add("later", { delay: "1h" });
    await fill(2);
    const few = await firstRequests();
    await fill(1_000);
    const task = stage.work(() => undefined, { concurrency: 200 });
    await stage.settle();
    await task.stop();
    await fill(3_000);
    expect(await firstRequests()).to.deep.equal(few);
    expect([await queue().count("waiting"), await queue().count("delayed")]).to.deep.equal([3_001, 1]);
  });

  for (const state of ["done", "dead"] as const)
    it(`have the latest ${state} item first with reverse, at a cost that more items do not raise`, async () => {
      const run = () => (state === "done" ? undefined : Promise.reject(new Error("no")));
      stage.work(run, { attempts: 1, keep: "1h", concurrency: 50 });
      const requestsAfter = async (values: number[]): Promise<number> => {
        await queue().addMany(values.map((value) => ({ value })));
        await stage.settle();
        stage.requests.length = 0;
        for await (const _ of queue().list(state, { reverse: true })) break;
        return stage.requests.length;
      };
      expect(await requestsAfter([0, 1])).to.equal(await requestsAfter(numbers(300).slice(2)));
      const items = await list(state, queue(), { reverse: true });
      expect(items.map(({ value }) => value)).to.deep.equal(numbers(300).reverse());
    });

  it("sort the items that died with their worker into the reverse pages, also while a worker records them", async () => {
    // UTF-16 has the last two in the other order.
    const ids = [...numbers(140).map((at) => `i${100 + at}`), "\uffff", "😀"];
    const crashed = ["i100", "i105", "i200", "😀"];
    await queue().addMany(ids.filter((id) => !crashed.includes(id)).map((id) => ({ id, value: 1 })));
    const task = stage.work(() => Promise.reject(new Error("no")), { attempts: 1, concurrency: 50 });
    await stage.settle();
    await task.stop();
    await queue().addMany(crashed.map((id) => ({ id, value: 1 })));
    await crash({ attempts: 1, concurrency: 4 });
    const items = await list("dead", queue(), { reverse: true, times: true });
    expect(items.map(({ id }) => id)).to.deep.equal(ids.toReversed());
    expect(items.filter((item) => !("finishedAt" in item)).map(({ id }) => id)).to.have.members(crashed);
    const seen: string[] = [];
    for await (const { id } of queue().list("dead", { reverse: true })) {
      if (seen.push(id) > 1) continue;
      stage.hold();
      await stage.settle();
    }
    expect(seen).to.deep.equal(ids.toReversed());
  });

  it("have the time of each kind of end, only with times", async () => {
    await queue().addMany(numbers(4).map((value) => ({ value })));
    const { runs } = stage.hold({ attempts: 1, keep: "1h" });
    const ends: ((run: HeldRun) => unknown)[] = [
      ({ finish }) => finish(),
      ({ job, finish }) => job.done().then(finish),
      // This result is not JSON.
      ({ finish }) => Reflect.apply(finish, undefined, [1n]),
      ({ fail }) => fail(new Error("no")),
    ];
    const expected = ends.map((_, at) => inMs(1_000 * (at + 1)));
    for (const end of ends) {
      await stage.cluster.advance("1s");
      await Promise.all(runs.splice(0).map(end));
      await stage.settle();
    }
    const items = [
      ...(await list("done", queue(), { times: true })),
      ...(await list("dead", queue(), { times: true })),
    ];
    expect(items.map(({ finishedAt }) => finishedAt)).to.deep.equal(expected);
    for (const item of await list("done")) expect(item).to.have.keys("id", "state", "value", "attempts");
  });

  it("have no time for the records of earlier releases", async () => {
    const records = {
      "done/a": '{"attempts":2,"result":null}',
      "kept/a": "1",
      "dead/b": '{"error":"no"}',
      "item/b": "1",
    };
    for (const [key, value] of Object.entries(records))
      await stage.cluster.client.put(`balsa/queue/q/${key}`, value, { expires: inMs(60_000) });
    expect([await list("done", queue(), { times: true }), await list("dead", queue(), { times: true })]).to.deep.equal([
      [{ id: "a", state: "done", value: 1, attempts: 2, result: null }],
      [{ id: "b", state: "dead", value: 1, attempts: 1, error: "no" }],
    ]);
  });

  it("reject wrong options, but not the arguments of map", async () => {
    await fillEachState();
    for (const state of ["waiting", "delayed", "running"] as const) {
      expect(String(await failureOf(list(state, queue(), { reverse: true })))).to.include('"done" for reverse');
      expect(await list(state, queue(), { reverse: false, times: true })).to.deep.equal(await list(state));
    }
    for (const options of [{ reverse: "yes" }, { times: 1 }, { revers: true }, { times: true, revers: true }, true])
      expect(await failureOf(list("done", queue(), options))).to.include({ code: "BAD_REQUEST" });
    const ids: string[] = [];
    const detached: (state: ListedState) => AsyncIterable<ListedItem<unknown>> = queue().list.bind(undefined);
    for (const items of states.map(detached)) for await (const { id } of items) ids.push(id);
    expect(ids).to.deep.equal(Object.values(eachState).flat());
  });

  it("reject a wrong state with its cause", async () => {
    for (const state of ["active", "paused", "", undefined, null, 1, ["dead"]] as never[]) {
      for (const error of [await failureOf(list(state)), await failureOf(queue().count(state))]) {
        expect(error).to.include({ code: "BAD_REQUEST" });
        expect(String(error)).to.match(/queue\("q"\)\.(list|count).*the state is .*, and has to be "waiting", /);
      }
    }
  });

  it("tell whether the queue is paused", async () => {
    await queue().pause();
    expect([await queue().isPaused(), await stage.cluster.client.queue("other").isPaused()]).to.deep.equal([
      true,
      false,
    ]);
    await queue().resume();
    expect(await queue().isPaused()).to.equal(false);
  });
});
