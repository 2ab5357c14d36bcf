import { expect } from "chai";
import { describe, it } from "mocha";
import { parseGroupRecord } from "../../../../../../src/base/group-record.ts";
import type { Duration } from "../../../../../../src/base/json/duration.ts";
import type { AddOptions, WorkOptions } from "../../../../../../src/client/index.ts";
import { inGroup, keysOfQueue } from "../../../../../support/client/queue-groups.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { collect } from "../../../../../support/streams.ts";

describe("a group's rate", () => {
  const stage = queueStage();
  const takes = (): number => stage.requests.filter((request) => request.startsWith("POST /queue/take")).length;
  const limited = (max: number, per: Duration = "1m", id = "a"): AddOptions => ({
    group: { id, concurrency: 3, rate: { max, per } },
  });
  const add = (values: string, options: AddOptions) =>
    stage.queue.addMany(values.split("").map((value) => ({ value, id: value, ...options })));
  const keys = async () => (await keysOfQueue(stage)).filter((key) => !key.startsWith("index/worker/"));

  /** Starts workers. The result advances the time, and returns the values that have started since its last call. */
  function work(workers = 1, options: WorkOptions = {}): (duration?: Duration | number) => Promise<string> {
    const started: unknown[] = [];
    for (let count = 0; count < workers; count++) stage.work((value) => void started.push(value), options);
    return async (duration = 0) => {
      await stage.cluster.advance(duration);
      return started.splice(0).join("");
    };
  }

  it("holds in all workers, keeps the order, and sends no take while it waits", async () => {
    await add("1234567", limited(3));
    const startedIn = work(2);
    expect(await startedIn()).to.equal("123");
    const sent = takes();
    await add("8", limited(3));
    expect([await startedIn(59_999), takes()]).to.deep.equal(["", sent]);
    expect([await startedIn(1), await startedIn("1m")]).to.deep.equal(["456", "78"]);
  });

  it("is reached with more starts than places", async () => {
    await add("123456789", limited(8));
    const startedIn = work(1, { concurrency: 5 });
    expect([await startedIn(), await startedIn("1m")]).to.deep.equal(["12345678", "9"]);
  });

  it("outlasts an idle time and an add without a rate, and leaves no key once its window has ended", async () => {
    const startedIn = work();
    await add("1", limited(1));
    expect(await startedIn("30s")).to.equal("1");
    await add("2", inGroup("a", 3));
    expect([await startedIn(29_999), await startedIn(1), await startedIn(59_999)]).to.deep.equal(["", "2", ""]);
    expect(await keys()).to.deep.equal(["group/YQ"]);
    await startedIn(200);
    expect(await keys()).to.deep.equal([]);
    await add("345", inGroup("a", 3));
    expect(await startedIn()).to.equal("345");
  });

  it("forgets the windows of many groups that become idle in one command", async () => {
    await stage.queue.addMany(Array.from({ length: 300 }, (_, at) => ({ value: 0, ...limited(1, "1m", `g${at}`) })));
    const startedIn = work(1, { concurrency: 256 });
    expect([(await startedIn()).length, (await keys()).length]).to.deep.equal([300, 300]);
    await startedIn("61s");
    expect(await keys()).to.deep.equal([]);
  });

  it("applies a raised max at once, and a longer per to the next window", async () => {
    await add("1234", limited(1));
    const startedIn = work();
    expect(await startedIn("10s")).to.equal("1");
    await add("5", limited(3, "1h"));
    expect([await startedIn(), await startedIn(49_999)]).to.deep.equal(["23", ""]);
    await add("678", limited(3, "1h"));
    expect([await startedIn(1), await startedIn("59m"), await startedIn("1m")]).to.deep.equal(["456", "", "78"]);
  });

  it("ends the open window a shorter per after its start", async () => {
    await add("123", limited(1, "1d"));
    const startedIn = work();
    expect(await startedIn("10s")).to.equal("1");
    await add("4", limited(1, "1m"));
    expect([await startedIn(49_999), await startedIn(1), await startedIn("10s")]).to.deep.equal(["", "2", ""]);
    await add("5", limited(1, "5s"));
    expect([await startedIn(), await startedIn("5s")]).to.deep.equal(["3", "4"]);
  });

  it("lets no new item overtake a parked one, after a raised max or the window's end", async () => {
    await add("12", limited(1));
    const startedIn = work();
    await startedIn("1s");
    await add("34", limited(4));
    await add("5", limited(4));
    expect(await startedIn()).to.equal("234");
    await stage.queue.pause();
    await startedIn("1m");
    await add("67", limited(4));
    await stage.queue.resume();
    expect(await startedIn()).to.equal("567");
  });

  it("uses none of the queue's rate while it waits, and holds beside it", async () => {
    await add("123", limited(1));
    await add("wxyz", {});
    const startedIn = work(1, { rate: { max: 4, per: "40s" } });
    const started = [await startedIn(), await startedIn("40s"), await startedIn("20s"), await startedIn("1m")];
    expect(started).to.deep.equal(["1wxy", "z", "2", "3"]);
  });

  it("shows its items as waiting, one as delayed, and none as overdue until the window ends", async () => {
    await add("1234", limited(1));
    const task = stage.work(() => undefined);
    await stage.cluster.advance("30s");
    await task.stop();
    expect(await stage.queue.count("waiting")).to.equal(3);
    expect([await stage.queue.count("delayed"), await stage.queue.oldestWaitMs()]).to.deep.equal([1, 0]);
    const listed = await collect(stage.queue.list("waiting", { group: "a" }));
    expect(listed.map(({ id, attempts }) => `${id}:${attempts}`)).to.deep.equal(["2:0", "3:0", "4:0"]);
    const record = await stage.cluster.client.getItem("balsa/queue/q/group/YQ");
    const expected = { concurrency: 3, places: 1, running: 0, isParked: true, rate: { max: 1, perMs: 60_000 } };
    expect(record && parseGroupRecord(record.value)).to.deep.equal({
      ...expected,
      fullUntil: Date.parse("2030-01-01T00:01Z"),
    });
    await stage.cluster.advance("40s");
    expect(await stage.queue.oldestWaitMs()).to.equal(10_000);
  });

  it("keeps the turn of a parked item that is retried, and parks the next for one that is removed", async () => {
    await add("12345", limited(1));
    const startedIn = work();
    await startedIn();
    await stage.queue.retry("2", { now: true });
    expect([await startedIn(), await startedIn("1m")]).to.deep.equal(["", "2"]);
    await stage.queue.cancel("3");
    expect([await startedIn(), await startedIn("1m")]).to.deep.equal(["", "4"]);
    expect(await stage.queue.clear("waiting")).to.equal(1);
    expect([await startedIn("61s"), await keys()]).to.deep.equal(["", []]);
  });

  it("counts every attempt, also after a backoff that outlasts the window", async () => {
    await add("1", { ...limited(1), attempts: 3, backoff: { type: "fixed", delay: 90_000 } });
    await add("2", { ...inGroup("a", 3), attempts: 3, backoff: { type: "fixed", delay: 90_000 } });
    const starts: number[] = [];
    const begin = stage.cluster.now.getTime();
    stage.work(() => {
      starts.push((stage.cluster.now.getTime() - begin) / 60_000);
      throw new Error("failed");
    });
    await stage.cluster.advance("10m");
    expect(starts).to.deep.equal([0, 1, 2, 3, 4, 5]);
  });

  it("counts a postponed start, and lets a cancelled batch start nothing", async () => {
    await stage.queue.addBatch(
      "b",
      ["1", "2", "3", "4"].map((value) => ({ value, ...limited(2) })),
    );
    const started: unknown[] = [];
    stage.work((value, job) => {
      started.push(value);
      return job.postpone("1s");
    });
    await stage.cluster.advance("59s");
    expect(await stage.queue.cancelBatch("b")).to.equal(4);
    await stage.cluster.advance("2s");
    expect([started, (await keys()).filter((key) => !key.startsWith("batch/"))]).to.deep.equal([["1", "2"], []]);
  });

  it("wakes a worker that was idle before another one filled the window and stopped", async () => {
    await add("12", { group: { id: "a", concurrency: 1, rate: { max: 1, per: "1m" } } });
    const { runs, task } = stage.hold();
    await stage.settle();
    const startedIn = work();
    await startedIn();
    const stopped = task.stop();
    runs[0]?.finish();
    await stopped;
    expect([await startedIn(59_999), await startedIn(1)]).to.deep.equal(["", "2"]);
  });
});
