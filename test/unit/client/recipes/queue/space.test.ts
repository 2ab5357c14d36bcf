/**
 * @module
 * Items that need space on a full disk: none runs without limit, and a backlog outlasts the shortage.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type Job, PermanentError } from "../../../../../src/client/index.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

const empty = { waiting: 0, running: 0, dead: 0 };
const receipt = (job: Job) => job.done([{ put: { key: `sent/${job.id}`, value: "1" } }]);

describe("a queue's items that need space", () => {
  const stage = queueStage();
  const codes = () => stage.errors.map((error) => (error as { code?: string }).code);
  const write = () => stage.cluster.client.put("data", "1");

  async function addAndFill(...ids: readonly string[]): Promise<void> {
    await stage.queue.addMany(ids.map((id) => ({ id, value: id })));
    stage.setFreeSpace("scarce");
  }

  /** Starts a worker, and returns its runs as `id attempt`. */
  function record(run: (job: Job) => unknown, ...rest: [Parameters<typeof stage.work>[1]?]): string[] {
    const runs: string[] = [];
    stage.work((_, job) => runs.push(`${job.id} ${job.attempt}`) && run(job), ...rest);
    return runs;
  }

  describe("in done", () => {
    it("wait for it, report that once, and share one probe", async () => {
      await addAndFill("a", "b", "c");
      const runs = record(receipt, { concurrency: 3, keep: "1h" });
      await stage.settle();
      stage.requests.length = 0;
      await stage.cluster.advance("90s");
      expect(stage.requests.filter((request) => request.includes('"put"'))).to.have.length(90);
      expect(codes()).to.deep.equal(["STORAGE_FULL", "STORAGE_FULL", "STORAGE_FULL"]);
      expect(String(stage.errors[0])).to.include("done() waits for space");
      stage.setFreeSpace("ample");
      await stage.cluster.advance("1s");
      expect([runs, await stage.queue.counts()]).to.deep.equal([["a 1", "b 1", "c 1"], empty]);
      expect(await stage.cluster.client.getText("sent/c")).to.equal("1");
      expect((await stage.cluster.client.keysPage({ prefix: "balsa/queue/q/item/" })).items).to.deep.equal([]);
      stage.requests.length = 0;
      await stage.cluster.advance("5s");
      expect(stage.requests.filter((request) => request.includes('"put"'))).to.deep.equal([]);
    });

    const forms: Record<string, (job: Job) => unknown> = {
      awaited: receipt,
      caught: (job) => receipt(job).catch(() => undefined),
      "not awaited": (job) => void receipt(job).catch(() => undefined),
    };
    for (const [form, run] of Object.entries(forms)) {
      it(`count a timeout as an attempt, if the call is ${form}`, async () => {
        await addAndFill("a");
        const runs = record(run, { attempts: 2, timeout: "5s" });
        await stage.cluster.advance("1m");
        expect(runs).to.deep.equal(["a 1", "a 2"]);
        expect(codes()).to.deep.equal(["STORAGE_FULL", "TIMEOUT", "STORAGE_FULL", "TIMEOUT"]);
        expect((await stage.dead())[0]?.error).to.include("while done() waited for space");
      });
    }

    it("pause a worker with one attempt after a timeout", async () => {
      await addAndFill("a", "b");
      record(receipt, { attempts: 1, timeout: "5s" });
      await stage.cluster.advance("2m");
      expect(await stage.queue.counts()).to.deep.equal({ ...empty, waiting: 1, dead: 1 });
    });

    for (const [attempts, item] of [
      [2, { state: "waiting", attempts: 0 }],
      [1, { state: "dead", attempts: 1 }],
    ] as const) {
      it(`are ${item.state} after stops and their drain, with attempts: ${attempts}`, async () => {
        await addAndFill("a");
        for (let stops = 0; stops < attempts; stops++) {
          const task = stage.work((_, job) => receipt(job), { attempts, drain: "3s" });
          await stage.cluster.advance("2s");
          const stopped = task.stop();
          await stage.cluster.advance("2s");
          expect(await stage.queue.get("a")).to.include({ state: "running" });
          await stage.cluster.advance("1s");
          await stopped;
          expect(await stage.queue.get("a")).to.include(item);
        }
      });
    }

    it("notice a cancellation", async () => {
      await addAndFill("a");
      const { runs } = stage.hold();
      await stage.settle();
      const job = runs[0]?.job ?? expect.fail("no run");
      const failure = failureOf(receipt(job));
      await stage.queue.cancel("a");
      await stage.cluster.advance("10s");
      expect(job.signal.aborted).to.equal(true);
      expect(await failure).to.include({ code: "PRECONDITION_FAILED" });
      runs[0]?.finish();
    });

    it("wait after a lost request too", async () => {
      await stage.queue.add(1, { id: "a" });
      stage.losesRequest = (request) => request.includes("sent/a");
      const runs = record(receipt);
      await stage.cluster.advance("15s");
      stage.setFreeSpace("scarce");
      stage.losesRequest = () => false;
      await stage.cluster.advance("90s");
      stage.setFreeSpace("ample");
      await stage.cluster.advance("1s");
      expect([runs, await stage.cluster.client.getText("sent/a")]).to.deep.equal([["a 1"], "1"]);
    });
  });

  describe("in run", () => {
    it("get one free attempt, behind the others", async () => {
      await stage.queue.add("a", { id: "a", priority: 1 });
      await addAndFill("b", "c");
      const wrapped = () => write().catch((cause: unknown) => Promise.reject(new Error("wrapped", { cause })));
      const runs = record((job) => job.id === "a" && wrapped(), { attempts: 2 });
      await stage.cluster.advance(59_999);
      expect(runs).to.deep.equal(["a 1"]);
      await stage.cluster.advance(1);
      expect(runs).to.deep.equal(["a 1", "b 1", "c 1", "a 1"]);
      await stage.cluster.advance("3m");
      expect([runs.slice(4), stage.errors.length]).to.deep.equal([["a 2"], 3]);
      expect(await stage.cluster.client.getJson("balsa/queue/q/dead/a")).to.include({ attempts: 2, priority: 1 });
    });

    it("get no second one after a stop or another error, but after a retry", async () => {
      await addAndFill("a");
      const full = await failureOf(write());
      const attempts: number[] = [];
      const end = async (cause: unknown): Promise<void> => {
        const { runs, task } = stage.hold({ attempts: 3 });
        await stage.cluster.advance("5s");
        const stopped = task.stop();
        attempts.push(runs[0]?.job.attempt ?? 0);
        runs[0]?.fail(cause ?? runs[0].job.signal.reason);
        await stopped;
      };
      for (const cause of [new Error("other"), full, undefined, new Error("other"), full]) await end(cause);
      await stage.queue.retry("a");
      for (const cause of [full, full, full]) await end(cause);
      expect(attempts).to.deep.equal([1, 2, 2, 2, 3, 1, 1, 2]);
    });

    it("go on as soon as there is space", async () => {
      await addAndFill("a", "b");
      const runs = record(write);
      await stage.cluster.advance("10s");
      stage.setFreeSpace("ample");
      await stage.cluster.advance("1s");
      expect([runs, await stage.queue.counts()]).to.deep.equal([["a 1", "b 1", "a 1"], empty]);
    });

    it("pause their worker also with a permanent error", async () => {
      await addAndFill("a", "b");
      record(() => write().catch((cause: unknown) => Promise.reject(new PermanentError("wrapped", { cause }))));
      await stage.cluster.advance("59s");
      expect(await stage.queue.counts()).to.deep.equal({ ...empty, waiting: 1, dead: 1 });
    });

    it("pause a worker with one attempt until there is space, also under a new lease", async () => {
      await addAndFill("a", "b", "c");
      const runs = record(write, { attempts: 1 });
      await stage.cluster.advance("30s");
      const { client } = stage.cluster;
      for await (const { id } of client.leases.list()) await client.leases.revoke(id);
      await stage.cluster.advance("2m");
      expect(runs).to.deep.equal(["a 1"]);
      expect(stage.errors.filter((error) => String(error).includes("takes no item"))).to.have.length(2);
      stage.setFreeSpace("ample");
      await stage.cluster.advance("1s");
      expect(await stage.queue.counts()).to.deep.equal({ ...empty, dead: 1 });
    });
  });
});
