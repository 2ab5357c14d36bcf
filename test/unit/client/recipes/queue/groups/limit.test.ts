/**
 * @module
 * When the items of groups run.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { addOperation, PermanentError, type WorkOptions } from "../../../../../../src/client/index.ts";
import { addGroup, inGroup, keysOfQueue } from "../../../../../support/client/queue-groups.ts";
import { type HeldRun, type QueueStage, queueStage } from "../../../../../support/client/queue-stage.ts";

/** Two workers with ten slots each, whose runs last until the test ends them. */
async function startWorkers(stage: QueueStage, options?: WorkOptions) {
  const runs = new Map<unknown, Pick<HeldRun, "finish" | "fail">>();
  const run = (value: unknown) =>
    new Promise<void>((finish, fail) => runs.set(value, { finish, fail })).finally(() => runs.delete(value));
  for (let count = 0; count < 2; count++) stage.work(run, { concurrency: 10, ...options });
  await stage.settle();
  const runOf = (value: string) => runs.get(value) ?? expect.fail(`${value} is not running`);
  /** The values that run once all requests have ended. */
  const running = async (): Promise<string> => {
    await stage.settle();
    return [...runs.keys()].map(String).sort().join(" ");
  };
  return {
    running,
    finish: (value: string) => (runOf(value).finish(), running()),
    fail: (value: string, cause = new Error("down")) => (runOf(value).fail(cause), running()),
  };
}

describe("a group's limit", () => {
  const stage = queueStage();

  it("holds in all workers, is reached, and gives places in the order of the commits", async () => {
    await addGroup(stage, ["a", 2], 5);
    await addGroup(stage, ["b", 3], 4);
    await stage.queue.add("plain");
    const workers = await startWorkers(stage);
    expect(await workers.running()).to.equal("a0 a1 b0 b1 b2 plain");
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 4, running: 6, dead: 0 });
    expect(await workers.finish("a1")).to.equal("a0 a2 b0 b1 b2 plain");
    expect(await workers.finish("b0")).to.equal("a0 a2 b1 b2 b3 plain");
    expect(await workers.finish("a2")).to.equal("a0 a3 b1 b2 b3 plain");
  });

  it("holds for items of add and addOperation, which wake idle workers", async () => {
    const workers = await startWorkers(stage);
    await stage.queue.add("a0", inGroup("a", 2));
    const then = ["a1", "a2"].map((value) => addOperation(stage.queue, value, inGroup("a", 2)));
    await stage.cluster.client.txn({ then });
    expect(await workers.running()).to.equal("a0 a1");
    expect(await workers.finish("a0")).to.equal("a1 a2");
  });

  it("counts no item that is delayed or in its backoff, and lets it go behind those that wait", async () => {
    await stage.queue.add("late", { ...inGroup("a", 1), delay: "2m" });
    await addGroup(stage, ["a", 1], 3, { attempts: 2, backoff: "1m" });
    const workers = await startWorkers(stage);
    expect(await workers.running()).to.equal("a0");
    expect(await workers.fail("a0")).to.equal("a1");
    await stage.cluster.advance("2m");
    expect([await workers.running(), await stage.queue.count("delayed")]).to.deep.equal(["a1", 0]);
    expect(await workers.finish("a1")).to.equal("a2");
    expect(await workers.finish("a2")).to.equal("a0");
    expect(await workers.fail("a0")).to.equal("late");
    expect(await stage.dead()).to.have.length(1);
  });

  it("holds for more items than one take moves, if they become due together", async () => {
    await addGroup(stage, ["a", 2], 600, { at: new Date("2030-01-01T00:01Z") });
    await stage.queue.add("other", { delay: "61s" });
    const workers = await startWorkers(stage);
    await stage.cluster.advance("61s");
    expect(await workers.running()).to.equal("a0 a1 other");
  });

  it("frees the place of an item that is dead, cancelled or removed, and holds for a retry", async () => {
    const [dead = "", cancelled = "", removed = ""] = await addGroup(stage, ["a", 1], 5);
    const workers = await startWorkers(stage);
    expect(await workers.fail("a0", new PermanentError("no"))).to.equal("a1");
    await stage.queue.retry(dead);
    await stage.queue.pause();
    await stage.queue.cancel(cancelled);
    await workers.finish("a1");
    await stage.queue.remove(removed);
    await stage.queue.resume();
    expect(await workers.running()).to.equal("a3");
    expect(await workers.finish("a3")).to.equal("a4");
    expect(await workers.finish("a4")).to.equal("a0");
  });

  it("is raised by an add", async () => {
    await addGroup(stage, ["a", 1], 8);
    const workers = await startWorkers(stage);
    await stage.queue.add("last", inGroup("a", 7));
    expect(await workers.running()).to.equal("a0 a1 a2 a3 a4 a5 a6");
  });

  it("is lowered by an add, which interrupts nothing", async () => {
    await addGroup(stage, ["a", 3], 5);
    const workers = await startWorkers(stage);
    await stage.queue.add("last", inGroup("a", 1));
    expect(await workers.running()).to.equal("a0 a1 a2");
    expect(await workers.finish("a0")).to.equal("a1 a2");
    expect(await workers.finish("a1")).to.equal("a2");
    expect(await workers.finish("a2")).to.equal("a3");
  });

  it("is lowered for items that have their places and have not started", async () => {
    await addGroup(stage, ["a", 3], 4);
    await stage.queue.add("last", inGroup("a", 1));
    const workers = await startWorkers(stage);
    expect(await workers.running()).to.equal("a0");
    expect(await workers.finish("a0")).to.equal("a1");
  });

  it("is that of an idle group's next due item", async () => {
    await addGroup(stage, ["a", 2], 3, { delay: "1m" });
    await stage.queue.add("late", { ...inGroup("a", 9), delay: "1h" });
    const workers = await startWorkers(stage);
    await stage.cluster.advance("1m");
    expect(await workers.running()).to.equal("a0 a1");
  });
});

describe("a group's backlog", () => {
  const stage = queueStage();

  async function expectNoDelay(length: number): Promise<void> {
    await addGroup(stage, ["a", 2], length);
    await stage.queue.add("other", inGroup("b", 1));
    stage.requests.length = 0;
    const { runs } = stage.hold({ concurrency: 3 });
    await stage.settle();
    expect(runs.map(({ value }) => value)).to.deep.equal(["a0", "a1", "other"]);
    expect(stage.requests.filter((request) => request.includes("/take"))).to.have.length(1);
  }

  it("delays no other group", () => expectNoDelay(1_200));
  it("delays no other group behind 100 000 items @slow", () => expectNoDelay(100_000)).timeout(300_000);

  it("runs in the order of an addMany that takes several transactions", async () => {
    await addGroup(stage, ["a", 1], 400);
    const ran: unknown[] = [];
    stage.work((value) => void ran.push(value), { concurrency: 4 });
    await stage.settle();
    expect(ran).to.deep.equal(Array.from({ length: 400 }, (_, at) => `a${at}`));
  });

  it("leaves no key once its items are done, removed or cleared", async () => {
    const [, second = ""] = await addGroup(stage, ["a", 2], 5, { backoff: 0 });
    await addGroup(stage, ["b", 1], 3, { attempts: 1 });
    await stage.queue.remove(second);
    const task = stage.work((_, { attempt }) => (attempt === 1 ? Promise.reject(new Error("once")) : undefined));
    await stage.settle();
    await task.stop();
    await addGroup(stage, ["c", 2], 5);
    expect([await stage.queue.clear("dead"), await stage.queue.clear("waiting")]).to.deep.equal([3, 5]);
    expect(await keysOfQueue(stage)).to.deep.equal([]);
  });
});
