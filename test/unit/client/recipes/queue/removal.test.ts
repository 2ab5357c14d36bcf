/**
 * @module
 * What empties a queue: `cancel`, `clear`, `keepDead` and a loop over the dead items. Also `oldestWaitMs`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type Operation, PermanentError, textOf } from "../../../../../src/client/index.ts";
import { type HeldRun, queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

const empty = { waiting: 0, running: 0, dead: 0 };
const receipt: Operation[] = [{ put: { key: "receipt", value: "x" } }];
const items = (count: number) => Array.from({ length: count }, (_, at) => ({ value: at, id: `item/${at}` }));

function first(runs: readonly HeldRun[]): HeldRun {
  return runs[0] ?? expect.fail("nothing has run");
}

describe("emptying a queue", () => {
  const stage = queueStage();
  const keys = async (): Promise<string[]> =>
    (await stage.cluster.client.keysPage({ prefix: "balsa/queue/" })).items.map(({ key }) => textOf(key));

  async function kill(count: number): Promise<void> {
    await stage.queue.addMany(items(count));
    const task = stage.work(() => Promise.reject(new PermanentError("gone")), { concurrency: 100 });
    await stage.settle();
    await task.stop();
  }

  async function compact(): Promise<void> {
    await stage.cluster.client.compact((await stage.cluster.client.put("other", "1")).revision);
  }

  describe("by cancel", () => {
    it("fires only that attempt's signal, drops its change, and leaves no key", async () => {
      await stage.queue.addMany(items(2));
      const { runs, task } = stage.hold({ concurrency: 2 });
      await stage.settle();
      await stage.queue.add("change", { id: "item/0", replace: true });
      expect([await stage.queue.cancel("item/0"), await stage.queue.cancel("item/0")]).to.deep.equal([true, false]);
      await stage.cluster.advance("5s");
      expect(runs.map(({ job }) => job.signal.aborted)).to.deep.equal([true, false]);
      expect(await failureOf(first(runs).job.done(receipt))).to.include({ code: "PRECONDITION_FAILED" });
      first(runs).fail(first(runs).job.signal.reason);
      runs[1]?.finish();
      await stage.cluster.advance("11m");
      await task.stop();
      expect([runs.length, stage.errors, await keys()]).to.deep.equal([2, [], []]);
    });

    it("does not disturb an item that is added under the same id", async () => {
      await stage.queue.add("old", { id: "a" });
      const { runs } = stage.hold();
      await stage.settle();
      await stage.queue.cancel("a");
      await stage.queue.add("new", { id: "a" });
      first(runs).finish();
      await stage.cluster.advance("20s");
      expect(runs.map(({ value, job }) => [value, job.attempt])).to.deep.equal([
        ["old", 1],
        ["new", 1],
      ]);
      expect(runs[1]?.job.signal.aborted).to.equal(false);
    });

    it("leaves the signal of a run that goes on after done", async () => {
      await stage.queue.add(1);
      const { runs } = stage.hold();
      await stage.settle();
      await first(runs).job.done();
      await stage.cluster.advance("20s");
      expect(first(runs).job.signal.aborted).to.equal(false);
    });

    for (const [outage, outcome] of [
      ["2s", "not-applied"],
      ["20m", "unknown"],
    ] as const) {
      it(`is no success of a done whose requests are lost for ${outage}${outage === "20m" ? " @slow" : ""}`, async () => {
        await stage.queue.add(1, { id: "a" });
        const { runs } = stage.hold({ ttl: "1h", timeout: "1h" }, stage.cluster.connect({ repeatWrites: false }));
        await stage.settle();
        stage.losesRequest = (request) => request.includes("receipt");
        const done = failureOf(first(runs).job.done(receipt));
        await stage.queue.cancel("a");
        await stage.cluster.advance(outage);
        stage.losesRequest = () => false;
        await stage.cluster.advance("2s");
        expect(await done).to.include({ outcome });
        expect(await stage.cluster.client.get("receipt")).to.equal(undefined);
      });
    }

    it("removes the item of a dead process", async () => {
      const client = stage.cluster.connect();
      await stage.queue.add(1, { id: "a" });
      stage.hold({}, client);
      await stage.settle();
      client.close();
      await stage.cluster.advance("35s");
      expect(await stage.queue.oldestWaitMs()).to.equal(35_000);
      expect([await stage.queue.cancel("a"), await keys()]).to.deep.equal([true, []]);
    });
  });

  describe("by clear", () => {
    it("removes more than a page, with delays and priorities, but not what is added meanwhile", async () => {
      await stage.queue.addMany(
        items(600).map((item, at) => ({ ...item, priority: (at % 3) - 1, delay: `${at % 2}h` })),
      );
      let added: Promise<unknown> | undefined;
      stage.losesResponse = (request) => {
        if (request.startsWith('POST /txn {"if"')) added ??= stage.queue.add("later", { id: "later" });
        return false;
      };
      expect(await stage.queue.clear("waiting")).to.equal(600);
      await added;
      expect([await stage.queue.remove("later"), await keys()]).to.deep.equal([true, []]);
    });

    it("names no pointer, timer or pending value that an item cannot have", async () => {
      await stage.queue.add(1);
      expect([await stage.queue.clear("waiting"), await keys()]).to.deep.equal([1, []]);
      expect(stage.requests.join().match(/"delete"/g)).to.have.length(2);
      expect(stage.requests.join().match(/"target"/g)).to.have.length(1);
    });

    it("counts exactly beside a worker @slow", async () => {
      await stage.queue.addMany(items(600));
      let runs = 0;
      stage.work(() => runs++, { concurrency: 4 });
      const removed = await stage.queue.clear("waiting");
      await stage.settle();
      expect([removed > 0, runs > 0, removed + runs]).to.deep.equal([true, true, 600]);
    });

    it("removes delayed items with a priority that a take moves meanwhile, but no new one @slow", async () => {
      await stage.queue.addMany(items(600).map((item, at) => ({ ...item, priority: at % 2 ? 1 : -1, delay: "1s" })));
      await stage.cluster.advance("2s");
      stage.losesRequest = (request) => request.includes("timer") && !request.startsWith("POST /queue/take");
      const cleared = stage.queue.clear("waiting");
      await stage.settle();
      const { runs } = stage.hold();
      await stage.queue.add("later", { id: "later", priority: -1 });
      await stage.settle();
      stage.losesRequest = () => false;
      await stage.cluster.advance("2s");
      expect([await cleared, runs.length]).to.deep.equal([599, 1]);
      expect(await stage.queue.counts()).to.deep.equal({ ...empty, waiting: 1, running: 1 });
    });

    it("tells the orphans that wait from those that are dead", async () => {
      const client = stage.cluster.connect();
      await stage.queue.addMany(items(2));
      for (const attempts of [1, 2]) stage.hold({ attempts }, client);
      await stage.settle();
      client.close();
      await stage.cluster.advance("35s");
      expect([await stage.queue.clear("dead"), await stage.queue.counts()]).to.deep.equal([
        1,
        { ...empty, waiting: 1 },
      ]);
      expect([await stage.queue.clear("waiting"), await keys()]).to.deep.equal([1, []]);
    });

    it("reports an unknown outcome once it has removed some @slow", async () => {
      await kill(300);
      stage.losesRequest = (request) => request.includes("start=");
      const cleared = failureOf(stage.queue.clear("dead"));
      await stage.cluster.advance("1m");
      expect(await cleared)
        .to.include({ outcome: "unknown" })
        .and.have.property("message")
        .that.contains("256 items");
    });

    it("rejects any other state", async () => {
      await stage.queue.add(1);
      for (const state of [undefined, "running", "all"])
        expect(await failureOf(stage.queue.clear(state as "dead"))).to.include({ code: "BAD_REQUEST" });
      expect(await stage.queue.counts()).to.include({ waiting: 1 });
    });
  });

  describe("by keepDead", () => {
    it("deletes a dead item after that time, counted from its last death", async () => {
      await kill(2);
      stage.work(() => Promise.reject(new PermanentError("again")), { keepDead: "1h" });
      await stage.cluster.advance("30m");
      await stage.queue.retry("item/1");
      await stage.cluster.advance(30 * 60_000 - 1);
      expect(await stage.dead()).to.have.length(2);
      await stage.cluster.advance("1s");
      expect((await stage.dead()).map(({ id }) => id)).to.deep.equal(["item/1"]);
      await stage.cluster.advance("30m");
      expect(await keys()).to.have.length(1);
    });

    it("counts a record without a time from the first worker that sees it, also on a full disk", async () => {
      await kill(1);
      await stage.cluster.client.putJson("balsa/queue/q/dead/item/0", { error: "gone", stack: "at" });
      await stage.cluster.advance("2h");
      stage.setFreeSpace("scarce");
      for (const dead of [1, 0]) {
        const { task } = stage.hold({ keepDead: "1h" });
        await stage.cluster.advance("40m");
        await task.stop();
        expect(await stage.queue.counts()).to.deep.equal({ ...empty, dead });
      }
    });

    it("spares an item that is retried between the read and the deletion", async () => {
      await kill(1);
      await stage.queue.pause();
      await stage.cluster.advance("2h");
      stage.losesRequest = (request) => request.includes('"createRevision"');
      stage.hold({ keepDead: "1h" });
      await stage.settle();
      await stage.queue.retry("item/0");
      stage.losesRequest = () => false;
      await stage.cluster.advance("1m");
      expect(await stage.queue.get("item/0")).to.include({ state: "waiting", value: 0 });
    });
  });

  for (const dead of [10, 300]) {
    it(`lets a loop over ${dead} dead items remove or retry them, across compactions${dead > 10 ? " @slow" : ""}`, async () => {
      await kill(dead);
      stage.work(() => Promise.reject(new PermanentError("again")));
      let count = 0;
      for await (const { id } of stage.queue.dead()) {
        await (++count % 2 === 0 ? stage.queue.remove(id) : stage.queue.retry(id));
        if (count % 100 === 1) await compact();
      }
      await stage.settle();
      expect([count, await stage.queue.counts()]).to.deep.equal([dead, { ...empty, dead: dead / 2 }]);
    });
  }

  it("finds the oldest wait in any priority, with as many requests for a long queue", async () => {
    const measure = async (): Promise<number[]> => {
      stage.requests = [];
      return [await stage.queue.oldestWaitMs(), stage.requests.length];
    };
    await stage.queue.add(1, { delay: "1h" });
    expect(await stage.queue.oldestWaitMs()).to.equal(0);
    await stage.queue.add(1, { priority: -5 });
    await stage.cluster.advance("7s");
    await stage.queue.add(1, { priority: 5 });
    const short = await measure();
    await stage.queue.addMany(items(300).map((item, at) => ({ ...item, priority: 5 * ((at % 3) - 1) })));
    expect([short[0], await measure()]).to.deep.equal([7_000, short]);
  });

  it("rejects a Date, and other values, in place of add's options", async () => {
    for (const options of [new Date("2031-01-01"), Promise.resolve({}), new AbortController().signal])
      expect(await failureOf(stage.queue.add(1, options as object))).to.include({ code: "BAD_REQUEST" });
    expect(await keys()).to.deep.equal([]);
  });
});
