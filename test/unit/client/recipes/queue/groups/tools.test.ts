/**
 * @module
 * Reading, listing and clearing the items of groups.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { addGroup, inGroup, keysOfQueue } from "../../../../../support/client/queue-groups.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { collect } from "../../../../../support/streams.ts";
import { failureOf } from "../../../../../support/until.ts";

async function idsOf(items: AsyncIterable<{ readonly id: string }>): Promise<string[]> {
  return (await collect(items)).map(({ id }) => id);
}

describe("an item of a group", () => {
  const stage = queueStage();

  it("shows its group in every state, and is listed by it", async () => {
    const group = "Müller & Söhne/?";
    const [done, dead, running, waiting] = await addGroup(stage, [group, 1], 4);
    const delayed = await stage.queue.add("late", { ...inGroup(group, 1), delay: "1h" });
    const { runs } = stage.hold({ attempts: 1, keep: "1h", concurrency: 9 });
    for (const end of [() => runs[0]?.finish(), () => runs[1]?.fail(new Error("down"))]) {
      await stage.settle();
      end();
    }
    await stage.settle();
    await addGroup(stage, ["other", 1], 2);
    await stage.queue.addMany([{ value: "plain" }, { value: "plain", delay: "1h" }]);
    await stage.settle();
    expect(runs[2]?.job.group).to.equal(group);
    const states = { done: [done], dead: [dead], running: [running], delayed: [delayed], waiting: [delayed, waiting] };
    for (const [state, ids] of Object.entries(states)) {
      const items = await collect(stage.queue.list(state as keyof typeof states, { group }));
      expect(items.map((item) => [item.id, item.group])).to.deep.equal(ids.map((id) => [id, group]));
      for (const id of ids) expect(await stage.queue.get(id ?? "")).to.include({ group });
    }
  });

  it("is waiting, and not delayed, while it has no place", async () => {
    const [, id = ""] = await addGroup(stage, ["a", 1], 2);
    stage.hold();
    await stage.cluster.advance("1m");
    const listed = await collect(stage.queue.list("waiting"));
    expect(listed).to.deep.equal([{ id, state: "waiting", value: "a1", attempts: 0, group: "a" }]);
    expect([await stage.queue.count("delayed"), await stage.queue.oldestWaitMs()]).to.deep.equal([0, 0]);
  });

  it("is awaited by finished while it goes behind, and gets its place", async () => {
    await addGroup(stage, ["a", 1], 1);
    const finished = stage.queue.finished(await stage.queue.add("late", { ...inGroup("a", 1), delay: "1m" }));
    const { runs } = stage.hold({ concurrency: 2, keep: "1h" });
    await stage.cluster.advance("1m");
    runs[0]?.finish();
    await stage.settle();
    await runs[1]?.job.done([], { result: 7 });
    expect(await finished).to.equal(7);
  });
});

describe("a listing of groups", () => {
  const stage = queueStage();

  for (const group of [undefined, "a"]) {
    it(`shows each item once while the loop removes them, with the group ${group}`, async () => {
      const ids = await addGroup(stage, ["a", 3], 300);
      expect(await idsOf(stage.queue.list("waiting", { group }))).to.deep.equal(ids);
      const listed: string[] = [];
      for await (const { id } of stage.queue.list("waiting", { group })) {
        listed.push(id);
        await stage.queue.remove(id);
      }
      expect(listed.toSorted()).to.deep.equal(ids);
    });

    it(`keeps an item that gets its place after the listing has passed it, with the group ${group}`, async () => {
      const ids = [...(await addGroup(stage, ["0", 1], 200)), ...(await addGroup(stage, ["a", 1], 3))];
      const listed: string[] = [];
      for await (const { id } of stage.queue.list("waiting", { group }))
        if (listed.push(id) === 1) await stage.queue.remove(ids[200] ?? "");
      expect(listed.toSorted()).to.deep.equal(group === undefined ? ids : ids.slice(200));
    });

    it(`shows items once that go behind meanwhile, with the group ${group}`, async () => {
      const ids = await addGroup(stage, ["a", 1], 300, { delay: "1m" });
      stage.hold({ concurrency: 2 });
      const listed: string[] = [];
      for await (const { id } of stage.queue.list("waiting", { group }))
        if (listed.push(id) === 1) await stage.cluster.advance("1m");
      expect(listed).to.deep.equal(ids);
    });
  }

  it("reads no other group's backlog", async () => {
    await addGroup(stage, ["ab", 1], 500);
    const ids = await addGroup(stage, ["a", 1], 3);
    stage.requests.length = 0;
    expect(await idsOf(stage.queue.list("waiting", { group: "a" }))).to.deep.equal(ids);
    expect(stage.requests.filter((request) => request.includes("index%2Fwaiting"))).to.have.length(2);
  });

  for (const state of ["delayed", "dead", "done"] as const) {
    it(`reads no value of another group's ${state} items`, async () => {
      const options = state === "delayed" ? { delay: "1h" } : {};
      const [other] = await addGroup(stage, ["b", 100], 130, options);
      const ids = await addGroup(stage, ["a", 100], 3, options);
      const run = () => (state === "dead" ? Promise.reject(new Error("down")) : undefined);
      stage.work(run, { attempts: 1, keep: "1h", concurrency: 100 });
      await stage.settle();
      stage.requests.length = 0;
      expect(await idsOf(stage.queue.list(state, { group: "a" }))).to.deep.equal(ids);
      if (state !== "delayed")
        expect(await idsOf(stage.queue.list(state, { group: "a", reverse: true }))).to.deep.equal(ids.toReversed());
      const reads = stage.requests.filter((request) => request.startsWith("POST /txn")).join();
      expect(reads).to.include(ids[0]).and.not.to.include(other);
    });
  }

  it("rejects a group that stands for none, and ignores that of a job in place of the options", async () => {
    for (const options of [{ group: "" }, { group: null }, inGroup("a", 1), { group: "a", orderingKey: "a" }])
      expect(await failureOf(collect(stage.queue.list("waiting", options as never)))).to.include({
        code: "BAD_REQUEST",
      });
    await addGroup(stage, ["a", 1], 1);
    const plain = await stage.queue.add("plain");
    const { runs } = stage.hold();
    await stage.settle();
    expect(await idsOf(stage.queue.list("waiting", runs[0]?.job))).to.deep.equal([plain]);
  });
});

describe("clearing the waiting items of groups", () => {
  const stage = queueStage();

  /** Lets `meanwhile` run after `clear` has got the first response to a request that contains `part`. */
  async function clearAround(part: string, meanwhile: () => Promise<unknown>): Promise<number> {
    let release: (() => void) | undefined;
    stage.losesRequest = (request) => {
      if (request.includes(part)) release ??= stage.holdNextResponse(request);
      return false;
    };
    const cleared = stage.queue.clear("waiting");
    await stage.settle();
    await meanwhile();
    await stage.settle();
    (release ?? expect.fail(`clear has not read ${part}`))();
    return await cleared;
  }

  it("removes more than a page of them, and leaves no key", async () => {
    for (const group of ["a", "b"]) await addGroup(stage, [group, 100], 300);
    expect([await stage.queue.clear("waiting"), await keysOfQueue(stage)]).to.deep.equal([600, []]);
  });

  it("removes those that get their places meanwhile, and keeps a newer item", async () => {
    const [first = ""] = await addGroup(stage, ["a", 1], 3);
    const count = await clearAround("999999999999999-", async () => {
      await stage.queue.remove(first);
      await stage.queue.add("newer", inGroup("a", 1));
    });
    const left = await collect(stage.queue.list("waiting"));
    expect([count, left.map(({ value }) => value)]).to.deep.equal([2, ["newer"]]);
  });

  for (const part of ["timer", "999999999999999-", "waiting%2F&"]) {
    it(`removes those that a take moves behind after the read of ${part}`, async () => {
      await addGroup(stage, ["a", 3], 3);
      await stage.queue.add("late", { ...inGroup("a", 1), delay: "1s" });
      const count = await clearAround(part, async () => {
        stage.hold({ concurrency: 3 });
        await stage.cluster.advance("1s");
      });
      expect([count, await stage.queue.counts()]).to.deep.equal([3, { waiting: 0, running: 1, dead: 0 }]);
    });
  }

  it("keeps an item that was running or dead at the call", async () => {
    const [dead = ""] = await addGroup(stage, ["a", 1], 1, { attempts: 1 });
    await addGroup(stage, ["a", 1], 1, { backoff: "1h" });
    const { runs } = stage.hold();
    await stage.settle();
    runs[0]?.fail(new Error("down"));
    await stage.settle();
    await stage.queue.pause();
    const count = await clearAround("timer", async () => {
      runs[1]?.fail(new Error("down"));
      await stage.queue.retry(dead);
    });
    expect([count, await stage.queue.count("waiting")]).to.deep.equal([0, 2]);
  });
});
