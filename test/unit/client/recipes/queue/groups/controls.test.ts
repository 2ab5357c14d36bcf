/**
 * @module
 * Changed limits of a group, and the pauses of queues and groups.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { Duration } from "../../../../../../src/base/json/duration.ts";
import type { AddOptions, WorkOptions } from "../../../../../../src/client/index.ts";
import { inGroup, keysOfQueue } from "../../../../../support/client/queue-groups.ts";
import { type QueueStage, queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";
import { warningsDuring } from "../../../../../support/warnings.ts";

const group = { id: "a", concurrency: 3 };
const limited = (max: number, per: Duration = "1h") => ({ group: { ...group, rate: { max, per } } });
const after = (ms: number): Date => new Date(Date.parse("2030-01-01") + ms);

function toolsOf(stage: QueueStage) {
  return {
    add: (values: string, options: AddOptions = { group }) =>
      stage.queue.addMany(values.split("").map((value) => ({ value, id: value, ...options }))),
    keys: async () => (await keysOfQueue(stage)).filter((key) => !key.startsWith("index/worker/")),
    takes: () => stage.requests.filter((request) => request.startsWith("POST /queue/take")).length,
    /** Starts a worker. The result advances the time, and returns the values that have started since its last call. */
    work: (options?: WorkOptions) => {
      const started: unknown[] = [];
      stage.work((value) => void started.push(value), options);
      return async (duration: Duration | number = 0) => {
        await stage.cluster.advance(duration);
        return started.splice(0).join("");
      };
    },
  };
}

describe("a group's changed limits", () => {
  const stage = queueStage();
  const { add, keys, work } = toolsOf(stage);

  it("are not stored for a group without a record", async () => {
    await add("1", { group, delay: "1h" });
    const before = await keys();
    expect(await stage.queue.updateGroup(group)).to.equal(false);
    expect([await stage.queue.group("a"), await keys()]).to.deep.equal([undefined, before]);
  });

  it("raise and lower the concurrency, until the next add", async () => {
    await add("123456789", inGroup("a", 1));
    const { runs } = stage.hold({ concurrency: 9 });
    expect(await stage.queue.updateGroup({ id: "a", concurrency: 6 })).to.equal(true);
    await stage.settle();
    expect(runs.map(({ value }) => value).join("")).to.equal("123456");
    await stage.queue.updateGroup({ id: "a", concurrency: 2 });
    for (const { finish } of runs.splice(0, 5)) finish();
    await stage.settle();
    expect([runs.length, await stage.queue.group("a")]).to.deep.equal([2, { concurrency: 2, isPaused: false }]);
    await add("x");
    expect(await stage.queue.group("a")).to.include({ concurrency: 3 });
    for (const { finish } of runs) finish();
  });

  it("end a full window early, and leave the rate unless they name one", async () => {
    await add("12345", limited(1, "1d"));
    const startedIn = work();
    expect(await startedIn("10s")).to.equal("1");
    await stage.queue.updateGroup(group);
    const status = { concurrency: 3, isPaused: false };
    expect(await stage.queue.group("a")).to.deep.equal({
      ...status,
      rate: { max: 1, per: "1d" },
      heldUntil: after(86_400_000),
    });
    await stage.queue.updateGroup(limited(1, "60s").group);
    expect(await stage.queue.group("a")).to.deep.equal({
      ...status,
      rate: { max: 1, per: "1m" },
      heldUntil: after(60_000),
    });
    expect([await startedIn(49_999), await startedIn(1)]).to.deep.equal(["", "2"]);
    await stage.queue.updateGroup({ ...group, rate: null });
    expect([await startedIn(), await keys()]).to.deep.equal(["345", []]);
  });

  for (const call of ["add", "updateGroup"])
    it(`get no rate back from an older item after ${call} has removed it`, async () => {
      const seen = new Set<unknown>();
      const started: string[] = [];
      await add("hpf", limited(3));
      await add("d", { ...limited(3), delay: "10s" });
      const { promise: held, resolve: release } = Promise.withResolvers<void>();
      stage.work(
        async (value, job) => {
          started.push(String(value));
          if (seen.has(value)) return;
          seen.add(value);
          if (value === "h") await held;
          if (value === "p") await job.postpone("10s");
          if (value === "f") throw new Error("dead");
        },
        { concurrency: 3, attempts: 1 },
      );
      await stage.settle();
      if (call === "add") await add("n", { group: { ...group, rate: null }, delay: "1d" });
      else await stage.queue.updateGroup({ ...group, rate: null });
      await stage.queue.retry("f");
      await stage.cluster.advance("11s");
      await add("12345");
      await stage.settle();
      expect(started.toSorted().join("")).to.equal("12345dffhpp");
      expect(await stage.queue.group("a")).to.deep.equal({ concurrency: 3, isPaused: false });
      await add("6", limited(1));
      expect(await stage.queue.group("a")).to.deep.include({ rate: { max: 1, per: "1h" } });
      release();
    });

  it("get no rate back from an older item that became due while every worker was busy", async () => {
    await add("1", limited(1));
    await add("23", { ...limited(1), delay: "10s" });
    const { runs } = stage.hold({ concurrency: 1 });
    await stage.settle();
    await stage.queue.updateGroup({ ...group, rate: null });
    await stage.cluster.advance("11s");
    for (const value of "123") {
      expect(runs.at(-1)?.value).to.equal(value);
      runs.at(-1)?.finish();
      await stage.settle();
    }
    expect(await keys()).to.deep.equal([]);
  });

  it("warn of a window that is rounded up by over a tenth", async () => {
    const warnings = await warningsDuring(async () => {
      await add("1", limited(1, "21ms"));
      await add("2", limited(1, "950ms"));
      await stage.queue.updateGroup(limited(1, "22ms").group);
    });
    expect(warnings.map((text) => /a group cannot reach a rate of 1 in (\d+)/.exec(text)?.[1])).to.deep.equal([
      "21",
      "22",
    ]);
  });
});

describe("a group's pause", () => {
  const stage = queueStage();
  const { add, keys, takes, work } = toolsOf(stage);

  it("holds items that have places, lets others run, and costs no take until it is resumed", async () => {
    await add("12345");
    await stage.queue.pauseGroup("a");
    await add("x", inGroup("b", 1));
    await add("y", {});
    const startedIn = work();
    expect(await startedIn()).to.equal("xy");
    const sent = takes();
    await add("6");
    expect([await startedIn("10m"), takes()]).to.deep.equal(["", sent]);
    await stage.queue.resume();
    await stage.queue.retry("1", { now: true });
    expect([await startedIn("1s"), await stage.queue.group("a")]).to.deep.equal([
      "",
      { concurrency: 3, isPaused: true },
    ]);
    await stage.queue.resumeGroup("a");
    expect([await startedIn(), await keys()]).to.deep.equal(["123456", []]);
  });

  it("lets running items go on, and ends by itself without a key", async () => {
    await add("123", inGroup("a", 1));
    const { runs } = stage.hold();
    await stage.settle();
    await stage.queue.pauseGroup("a", { for: "30s" });
    expect(runs[0]?.job.signal.aborted).to.equal(false);
    runs[0]?.finish();
    await stage.settle();
    const sent = takes();
    await stage.cluster.advance(29_999);
    expect([runs.length, takes()]).to.deep.equal([1, sent]);
    await stage.cluster.advance("1s");
    expect([runs.length, takes()]).to.deep.equal([2, sent + 1]);
    await stage.queue.remove("3");
    runs[1]?.finish();
    await stage.settle();
    expect(await keys()).to.deep.equal([]);
  });

  it("holds an idle group, also for delayed items, and lets no later item overtake", async () => {
    await stage.queue.pauseGroup("a", { for: "30s" });
    expect(await stage.queue.group("a")).to.deep.equal({ isPaused: true, heldUntil: after(30_000) });
    const startedIn = work();
    await add("1", { group, delay: "5s" });
    expect(await startedIn("10s")).to.equal("");
    await stage.queue.pause();
    await stage.queue.resumeGroup("a");
    await add("23");
    await stage.queue.resume();
    expect([await startedIn(), await stage.queue.group("a")]).to.deep.equal(["123", undefined]);
  });

  it("is never shortened, and can be prolonged", async () => {
    await add("1");
    const startedIn = work({ concurrency: 1 });
    await startedIn();
    for (const duration of ["10s", "1m", "20s", "0s"]) await stage.queue.pauseGroup("a", { for: duration });
    await add("2");
    expect([await startedIn(59_999), await startedIn("1s")]).to.deep.equal(["", "2"]);
    for (const options of [{ for: "10s" }, {}, { for: "10s" }]) await stage.queue.pauseGroup("a", options);
    await add("3");
    expect(await startedIn("1m")).to.equal("");
  });

  it("and a full window each hold the group", async () => {
    await add("123", limited(1, "1m"));
    const startedIn = work();
    await startedIn();
    await stage.queue.pauseGroup("a", { for: "10s" });
    expect(await stage.queue.group("a")).to.deep.include({ isPaused: true, heldUntil: after(60_000) });
    await stage.queue.pauseGroup("a");
    await stage.queue.resumeGroup("a");
    expect([await startedIn(59_999), await startedIn(1)]).to.deep.equal(["", "2"]);
    await stage.queue.pauseGroup("a", { for: "5m" });
    await stage.queue.updateGroup({ ...group, rate: null });
    expect([await startedIn(299_999), await startedIn("1s")]).to.deep.equal(["", "3"]);
  });

  it("outlasts clear, and ends at the expiry that an import gives it", async () => {
    await stage.cluster.client.put("balsa/queue/q/pause/YQ", "", { expires: after(30_000) });
    await add("123");
    expect(await stage.queue.clear("waiting")).to.equal(3);
    expect(await keys()).to.deep.equal(["pause/YQ"]);
    await add("45");
    const startedIn = work();
    expect([await startedIn(29_999), await startedIn("1s"), await keys()]).to.deep.equal(["", "45", []]);
  });

  it("works on a nearly full disk, as do changed limits and a timed pause of the queue", async () => {
    await add("12");
    stage.setFreeSpace("scarce");
    await stage.queue.pauseGroup("a", { for: "1h" });
    await stage.queue.pause({ for: "5s" });
    expect(await stage.queue.updateGroup(limited(1).group)).to.equal(true);
    const startedIn = work();
    expect(await startedIn("10s")).to.equal("");
    await stage.queue.resumeGroup("a");
    expect([await startedIn(), stage.errors]).to.deep.equal(["1", []]);
  });

  it("waits for cluster version 19, as do the other new calls, but no add and no plain pause", async () => {
    const { queue } = stage;
    const calls = [
      ...[() => queue.pauseGroup("a"), () => queue.resumeGroup("a"), () => queue.pause({ for: "1s" })],
      ...[() => queue.updateGroup(group), () => queue.pause(), () => add("1", { group: { ...group, rate: null } })],
    ];
    const waits = [];
    for (const call of calls) {
      await call();
      waits.push(stage.requests.splice(0).some((request) => request.includes('"clusterVersion":19')));
    }
    expect(waits).to.deep.equal([true, true, true, true, false, false]);
  });

  it("rejects unusable arguments, and takes ids from an iteration", async () => {
    const { queue } = stage;
    const failures = {
      "the id is empty": () => queue.pauseGroup(""),
      "for is 30": () => queue.pauseGroup("a", { for: 30 as never }),
      'for is "soon"': () => queue.pause({ for: "soon" }),
      "does not take until": () => queue.pauseGroup("a", { until: 1 } as never),
      "group needs concurrency": () => queue.updateGroup({ id: "a" } as never),
    };
    for (const [message, fail] of Object.entries(failures)) expect(String(await failureOf(fail()))).to.contain(message);
    expect(await keys()).to.deep.equal([]);
    const pauseGroup: (id: string) => Promise<void> = queue.pauseGroup.bind(queue);
    await Promise.all(["a", "b"].map(pauseGroup));
    expect(await keys()).to.deep.equal(["pause/YQ", "pause/Yg"]);
  });
});

describe("a queue's timed pause", () => {
  const stage = queueStage();
  const { add, keys, takes, work } = toolsOf(stage);

  it("ends by itself without a key, and costs no take meanwhile", async () => {
    for (const duration of ["10s", "30s", "20s"]) await stage.queue.pause({ for: duration });
    await add("12", {});
    const startedIn = work();
    await startedIn();
    const sent = takes();
    expect([await startedIn(29_999), takes(), await stage.queue.isPaused()]).to.deep.equal(["", sent, true]);
    expect([await startedIn("1s"), await keys()]).to.deep.equal(["12", []]);
  });

  it("shortens no pause without an end, and ends with resume", async () => {
    await add("1", {});
    for (const options of [{ for: "10s" }, {}, { for: "10s" }]) await stage.queue.pause(options);
    const startedIn = work();
    expect(await startedIn("1m")).to.equal("");
    await stage.queue.resume();
    expect(await startedIn()).to.equal("1");
    await stage.queue.pause({ for: "1h" });
    await add("2", {});
    await stage.queue.resume();
    expect(await startedIn()).to.equal("2");
  });
});
