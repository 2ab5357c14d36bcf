/**
 * @module
 * Recipes on a nearly full disk: they keep coordinating, so that the app can free space, and add no data.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { runCoordinator } from "../../../../src/adapters/node-cron.ts";
import type { RepeatProgress } from "../../../../src/client/recipes/queue/repeats/records.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";
import { failureOf } from "../../../support/until.ts";

const empty = { waiting: 0, running: 0, dead: 0 };
const full = { code: "STORAGE_FULL", outcome: "not-applied" };
const items = (count: number) => Array.from({ length: count }, (_, at) => ({ value: at, id: `item/${at}` }));

describe("recipes on a full disk", () => {
  const stage = queueStage();

  it("start a worker that drains its queue", async () => {
    await stage.queue.addMany(items(4));
    stage.setFreeSpace("scarce");
    stage.work(
      async (value, job) => {
        if (value === 0) throw new Error("é".repeat(5_000));
        if (value === 1) await job.done([{ delete: { key: "other" } }]);
        return "result";
      },
      { keep: "1h", attempts: 2, globalConcurrency: 1 },
    );
    await stage.cluster.advance("5s");
    expect([await stage.queue.counts(), await stage.queue.clear("done")]).to.deep.equal([{ ...empty, dead: 1 }, 0]);
    const record = await stage.cluster.client.getJson("balsa/queue/q/dead/item/0");
    expect(record)
      .to.include({ error: "é".repeat(512), attempts: 2 })
      .and.not.have.property("stack");
    expect(stage.errors).to.have.length(2);
  });

  it("reject new data, however it is sent", async () => {
    const { client } = stage.cluster;
    await stage.queue.addMany(items(2));
    stage.hold();
    await stage.settle();
    stage.setFreeSpace("scarce");
    const { id: lease } = await client.leases.grant("10s");
    const calls = [
      stage.queue.add(1),
      ...items(2).map(({ id }) => stage.queue.add(1, { id, replace: true })),
      client.put("a", "1", { lease }),
      client.put("a", new Date(0).toISOString()),
      client.put("balsa/lock/a/1", "unleased"),
      client.elect("a", { value: "x".repeat(10_000) }),
      client.channel("a").publish(1),
    ];
    for (const failure of await Promise.all(calls.map((call) => failureOf(call)))) expect(failure).to.include(full);
  });

  it("pause, remove, cancel and clear, and run a change that was pending", async () => {
    await stage.queue.addMany(items(5));
    const { runs } = stage.hold({ concurrency: 2 });
    await stage.settle();
    await stage.queue.add("x".repeat(20_000), { id: "item/0", replace: true, priority: 1 });
    stage.setFreeSpace("scarce");
    await stage.queue.pause();
    const removed = [stage.queue.remove("item/2"), stage.queue.cancel("item/1"), stage.queue.cancel("item/3")];
    expect(await Promise.all(removed)).to.deep.equal([true, true, true]);
    runs[0]?.finish();
    await stage.cluster.advance("11s");
    await stage.queue.resume();
    await stage.settle();
    expect([runs[2]?.job.id, await stage.queue.clear("waiting")]).to.deep.equal(["item/0", 1]);
  });

  it("run locks, singletons, schedules and node-cron's ticks", async () => {
    const { client } = stage.cluster;
    stage.setFreeSpace("scarce");
    const seen: string[] = [];
    await client.lock("a", () => seen.push("lock"));
    client.singleton("a", () => seen.push("singleton"));
    client.schedule("a", "* * * * *", () => Promise.reject(new Error("tick")), { onError: () => seen.push("tick") });
    await stage.cluster.advance("1m");
    expect(seen).to.deep.equal(["lock", "singleton", "tick"]);
    expect(await client.getJson("balsa/schedule/a/error")).to.include({ error: "tick", stack: "" });
    const coordinator = runCoordinator(client, { prefix: "ticks/" });
    expect(await coordinator.shouldRun(`a:${stage.cluster.now.toISOString()}`)).to.equal(true);
  });

  describe("below its floor", () => {
    /** A singleton keeps the shared lease alive, so only the schedule can remove its key `running`. */
    function startSchedule(onTick: () => unknown, catchUp = "1s"): void {
      const { client } = stage.cluster;
      client.singleton("a", ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", resolve)));
      client.schedule("a", "* * * * *", onTick, { catchUp, onError: (cause) => stage.errors.push(cause) });
    }

    it("end a schedule's run, report its next tick, and go on once there is space", async () => {
      let ticks = 0;
      startSchedule(() => ++ticks === 1 && stage.setFreeSpace("none"));
      await stage.cluster.advance("150s");
      expect([ticks, await stage.cluster.client.get("balsa/schedule/a/running")]).to.deep.equal([1, undefined]);
      expect(stage.errors[0]).to.include(full);
      stage.setFreeSpace("ample");
      await stage.cluster.advance("1m");
      expect(ticks).to.equal(2);
    });

    it("send no more requests in the tenth minute than in the second", async () => {
      const { cluster } = stage;
      const requestsIn = async (duration: string): Promise<number> => {
        stage.requests = [];
        await cluster.advance(duration);
        return stage.requests.length;
      };
      startSchedule(() => undefined, "1m");
      await stage.settle();
      stage.setFreeSpace("none");
      await cluster.advance("1m");
      const early = await requestsIn("1m");
      await cluster.advance("7m");
      expect(await requestsIn("1m")).to.be.within(1, early * 1.1);
    });

    it("clean up nothing for a worker or singleton that could not register", async () => {
      stage.hold();
      startSchedule(() => undefined);
      await stage.settle();
      stage.setFreeSpace("none");
      stage.hold();
      stage.cluster.client.singleton("b", () => undefined, { onError: (cause) => stage.errors.push(cause) });
      await stage.cluster.advance("10s");
      expect(stage.errors[0]).to.include(full);
      expect(stage.requests.filter((request) => request.includes('"delete"'))).to.deep.equal([]);
    });

    it("end a schedule's claim whose response was lost, once there is space", async () => {
      let ticks = 0;
      startSchedule(() => ++ticks);
      stage.losesResponse = (request) => {
        if (!request.includes('"put":{"key":"balsa/schedule/a/running"')) return false;
        stage.setFreeSpace("none");
        stage.losesResponse = () => false;
        return true;
      };
      await stage.cluster.advance("90s");
      expect(ticks).to.equal(0);
      stage.setFreeSpace("ample");
      await stage.cluster.advance("1m");
      expect(ticks).to.equal(1);
    });
  });

  it("record a repeat's dropped tick and remove a repeat, but add a tick's item only once there is space", async () => {
    const queue = stage.cluster.client.queue<string>("q");
    const lastTickOf = async (id: string) =>
      (await stage.cluster.client.getJson<RepeatProgress>(`balsa/queue/q/repeat/last/${id}`))?.last;
    await queue.repeat("blocked", "* * * * *", "blocked");
    await queue.repeat("hourly", "5 * * * *", "hourly");
    await queue.repeat("removed", "5 * * * *", "removed");
    const { runs } = stage.hold({ concurrency: 3 });
    await stage.cluster.advance("90s");
    stage.setFreeSpace("scarce");
    expect(await failureOf(queue.repeat("new", "* * * * *", "new"))).to.include(full);
    await queue.repeat("hourly", "5 * * * *", "hourly");
    await stage.cluster.advance("3m");
    expect(await lastTickOf("blocked"), "a dropped tick").to.equal(Date.parse("2030-01-01T00:04Z"));
    await stage.cluster.advance("2m");
    expect([runs.length, await lastTickOf("hourly")]).to.deep.equal([1, undefined]);
    expect(stage.errors.at(-1)).to.include({ code: "STORAGE_FULL" });
    expect(await queue.unrepeat("removed")).to.equal(true);
    stage.setFreeSpace("none");
    expect(await queue.unrepeat("blocked")).to.equal(true);
    stage.setFreeSpace("ample");
    await stage.cluster.advance("2m");
    expect(runs.slice(1).map(({ job }) => job.id)).to.deep.equal(["repeat:hourly:2030-01-01T00:05:00.000Z"]);
  });

  it("call the function of a lock, an update or a tick once if it lacks space", async () => {
    const { client } = stage.cluster;
    stage.setFreeSpace("scarce");
    const calls: string[] = [];
    const write = (name: string) => client.put("a", String(calls.push(name)));
    expect(await failureOf(client.lock("a", () => write("lock")))).to.include(full);
    expect(await failureOf(client.update("a", () => calls.push("update")))).to.include(full);
    client.schedule("a", "1 * * * *", () => write("tick"), { onError: () => undefined });
    await stage.cluster.advance("5m");
    expect(calls).to.deep.equal(["lock", "update", "tick"]);
  });

  it("only delete below the floor, and keep their running items until there is space", async () => {
    await stage.queue.addMany(items(3));
    const { runs } = stage.hold({ concurrency: 2, backoff: "1h" });
    await stage.settle();
    stage.setFreeSpace("none");
    expect(await failureOf(stage.cluster.client.lock("a"))).to.include(full);
    expect(await stage.queue.clear("waiting")).to.equal(1);
    runs[0]?.fail(new Error("bounced"));
    await stage.cluster.advance("1m");
    expect(stage.errors.at(-1)).to.include(full);
    stage.setFreeSpace("scarce");
    await stage.cluster.advance("2s");
    expect(await stage.queue.get("item/0")).to.include({ state: "waiting", attempts: 1, error: "bounced" });
    expect(runs[1]?.job.signal.aborted).to.equal(false);
  });
});
