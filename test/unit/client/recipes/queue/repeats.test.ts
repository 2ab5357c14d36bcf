/**
 * @module
 * The repeats of a queue: how they are stored, and which items their ticks add.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type Job, PermanentError, type RepeatOptions, type WorkOptions } from "../../../../../src/client/index.ts";
import { RepeatKeys } from "../../../../../src/client/recipes/queue/repeats/records.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

const prefix = "balsa/queue/q/";
/** Spares the tests hours of keep-alives. */
const ttl = "1d";
const minutely = "* * * * *";
const hourly = "0 * * * *";

describe("a queue's repeats", () => {
  const stage = queueStage();
  const queue = () => stage.cluster.client.queue("q");
  const advance = (duration: string) => stage.cluster.advance(duration);
  const messages = () => stage.errors.map((error) => (error as Error).message);

  /** Starts a worker, and returns its runs as `value tick`. */
  function record(options?: WorkOptions, runs: string[] = []): string[] {
    const run = (value: unknown, { id }: Job) => runs.push(`${String(value)} ${id.slice(-13, -8)}`);
    stage.work(run, { ttl, ...options }, stage.cluster.connect());
    return runs;
  }

  async function keys(below = ""): Promise<string[]> {
    const { items } = await stage.cluster.client.keysPage({ prefix: prefix + below });
    return items.map(({ key }) => Buffer.from(key).toString().slice(prefix.length));
  }

  async function listed(): Promise<unknown[]> {
    return await Array.fromAsync(queue().repeats());
  }

  async function requestsDuring(work: () => Promise<unknown>): Promise<string[]> {
    stage.requests.length = 0;
    await work();
    return stage.requests.filter((request) => !request.includes("keep"));
  }

  async function repeatMany(count: number, cron: string, from = 0): Promise<void> {
    for (let at = from; at < count; at += 50) {
      const ids = Array.from({ length: Math.min(50, count - at) }, (_, offset) => `r${at + offset}`);
      await Promise.all(ids.map((id) => queue().repeat(id, cron, id)));
    }
  }

  describe("as they are stored", () => {
    it("are listed with their next tick, and removed", async () => {
      await queue().repeat("b", "0 6 * * *", { n: 1 }, { timezone: "Europe/Berlin" });
      await queue().repeat("a/1", "@hourly", null);
      expect(await listed()).to.deep.equal([
        { id: "a/1", cron: "@hourly", timezone: "UTC", value: null, next: new Date("2030-01-01T01:00Z") },
        { id: "b", cron: "0 6 * * *", timezone: "Europe/Berlin", value: { n: 1 }, next: new Date("2030-01-01T05:00Z") },
      ]);
      const removed = [];
      for (const id of ["b", "b", "a/1"]) removed.push(await queue().unrepeat(id));
      expect([removed, await listed()]).to.deep.equal([[true, false, true], []]);
      await advance("25h");
      expect(await keys()).to.deep.equal([]);
    });

    it("reject a misleading abbreviation of a time zone, but keep running with a stored one", async () => {
      const failure = await failureOf(queue().repeat("a", "0 12 * * *", 1, { timezone: "ACT" }));
      expect(String(failure)).to.match(/"ACT" is an ambiguous abbreviation, .* for Australia\/Darwin/);
      expect(await keys()).to.deep.equal([]);
      await queue().repeat("a", "0 12 * * *", 1, { timezone: "Australia/Darwin" });
      const rule = new RepeatKeys(prefix).rules;
      await stage.cluster.client.update<object>(`${rule}a`, (stored) => ({ ...stored, timezone: "ACT" }));
      expect((await listed())[0]).to.deep.include({ timezone: "ACT", next: new Date("2030-01-01T02:30Z") });
      const runs = record();
      await advance("3h");
      expect(runs).to.deep.equal(["1 02:30"]);
    });

    it("reject a space before a step, but keep running with a stored one", async () => {
      expect(String(await failureOf(queue().repeat("a", "* /5 * * * *", 1)))).to.include('write "*/5 * * * *"');
      expect(await keys()).to.deep.equal([]);
      await queue().repeat("a", "* */5 * * * *", 1);
      const rule = new RepeatKeys(prefix).rules;
      await stage.cluster.client.update<object>(`${rule}a`, (stored) => ({ ...stored, cron: "* /5 * * * *" }));
      const runs = record();
      await advance("3s");
      expect(runs).to.have.length.above(1);
    });

    it("only read if the call is the same", async () => {
      const call = () => queue().repeat("a", hourly, { n: 1 }, { attempts: 2, catchUp: "1h" });
      await call();
      await advance("2h");
      stage.setFreeSpace("scarce");
      expect((await requestsDuring(call)).filter((request) => request.includes('"put"'))).to.deep.equal([]);
    });

    const bad: Record<string, [id: unknown, cron: unknown, value: unknown, options?: unknown]> = {
      "the id is": ["", hourly, 1],
      "the id has": ["x".repeat(4_060), hourly, 1],
      "is wrong": ["a", "61 * * * *", 1],
      "five fields": ["a", 5_000, 1],
      "never fires": ["a", "0 0 30 2 *", 1],
      "JSON cannot hold": ["a", hourly, undefined],
      "timezone is": ["a", hourly, 1, { timezone: "Mars/Base" }],
      "did you mean timezone": ["a", hourly, 1, { timezon: "UTC" }],
      "catchUp is": ["a", hourly, 1, { catchUp: 5 }],
      "priority is": ["a", hourly, 1, { priority: 101 }],
      "attempts is": ["a", hourly, 1, { attempts: 0 }],
      "backoff is": ["a", hourly, 1, { backoff: "soon" }],
      "does not take limit": ["a", hourly, 1, { limit: 3 }],
      "does not take every": ["a", hourly, 1, { every: 5_000 }],
      "does not take startDate": ["a", hourly, 1, { startDate: new Date(0) }],
      "does not take endDate": ["a", hourly, 1, { endDate: new Date(0) }],
      "are a Map": ["a", hourly, 1, new Map([["timezone", "Asia/Tokyo"]])],
      "have to be an object": ["a", hourly, 1, null],
    };
    it("reject bad input with the cause, and store nothing", async () => {
      for (const [cause, [id, cron, value, options]] of Object.entries(bad)) {
        const error = await failureOf(queue().repeat(id as string, cron as string, value, options as RepeatOptions));
        expect(error).to.include({ code: "BAD_REQUEST" });
        expect(String(error)).to.include(cause);
      }
      expect(await keys()).to.deep.equal([]);
    });
  });

  describe("at their ticks", () => {
    it("add one item, whichever idle workers there are", async () => {
      const runs = record({}, record({}, record()));
      await advance("10s");
      await queue().repeat("a", minutely, "a");
      await advance("170s");
      expect([runs, stage.errors]).to.deep.equal([["a 00:01", "a 00:02", "a 00:03"], []]);
    });

    it("give the item their priority, attempts and backoff", async () => {
      await queue().repeat("a", hourly, "a");
      await queue().repeat("b", hourly, "b", { priority: 5, attempts: 2, backoff: 7_000 });
      const runs: string[] = [];
      stage.work(
        (value) => {
          runs.push(`${String(value)} ${stage.cluster.now.getUTCSeconds()}`);
          if (value === "b") throw new Error("no");
        },
        { ttl },
      );
      await advance("90m");
      expect(runs).to.deep.equal(["b 0", "a 0", "b 7"]);
    });

    it("catch up the newest missed one, within catchUp", async () => {
      await queue().repeat("a", hourly, "a");
      await queue().repeat("b", hourly, "b", { catchUp: "31m" });
      await queue().repeat("c", hourly, "c", { catchUp: "0s" });
      await advance("210m");
      const runs = record();
      await advance("30m");
      expect(runs).to.deep.equal(["a 03:00", "b 03:00", "a 04:00", "b 04:00", "c 04:00"]);
    });

    it("are found by a worker whose only slot is taken", async () => {
      await queue().add("long");
      stage.hold();
      await advance("20s");
      await queue().repeat("a", minutely, "a");
      await advance("40s");
      expect(await queue().counts()).to.include({ waiting: 1, running: 1 });
    });

    it("add an item during a pause, which runs after it", async () => {
      const runs = record();
      await queue().pause();
      await queue().repeat("a", minutely, "a");
      await advance("3m");
      expect([runs, (await queue().counts()).waiting]).to.deep.equal([[], 1]);
      await queue().resume();
      await advance("1m");
      expect(runs).to.deep.equal(["a 00:01", "a 00:04"]);
    });

    it("add an item while the rate is used up", async () => {
      await queue().addMany([{ value: 1 }, { value: 2 }]);
      queue().work(() => undefined, { rate: { max: 1, per: "1h" } });
      await advance("20s");
      await queue().repeat("a", minutely, "a");
      await advance("40s");
      expect((await queue().counts()).waiting).to.equal(2);
    });

    it("resume after the call that the report of a long backoff names", async () => {
      await queue().repeat("a".repeat(120), "*/10 * * * *", "a", { backoff: "1d" });
      const { runs } = stage.hold({ ttl });
      await advance("10m");
      runs[0]?.fail(new Error("no"));
      await advance("25m");
      expect(await queue().cancel(/cancel\("(.+)"\)/.exec(messages().join())?.[1] ?? "")).to.equal(true);
      await advance("5m");
      expect(runs).to.have.length(2);
      runs[1]?.finish();
    });

    it("are dropped while the last item waits or runs, which is reported once after 15 minutes", async () => {
      await queue().repeat("a", "*/10 * * * *", "a");
      await queue().pause();
      const { runs } = stage.hold({ ttl, concurrency: 2 });
      await advance("34m");
      expect(stage.errors).to.deep.equal([]);
      await advance("1m");
      const blocked = 'the item "repeat:a:2030-01-01T00:10:00.000Z" has blocked later ticks for 15 minutes';
      const remedy = `the queue's cancel("repeat:a:2030-01-01T00:10:00.000Z") ends the block`;
      const advice = "give a frequent repeat few attempts, since a backoff blocks it too";
      expect(messages()).to.deep.equal([`repeat("a"): ${blocked}: it still waits or runs; ${remedy}; ${advice}`]);
      await advance("24m");
      await queue().resume();
      await advance("2m");
      runs[0]?.finish();
      await advance("8m");
      expect([runs.length, stage.errors.length]).to.deep.equal([1, 1]);
      await advance("1m");
      expect(runs[1]?.job.id).to.equal("repeat:a:2030-01-01T01:10:00.000Z");
      runs[1]?.finish();
    });

    it("are found by a worker that is busy with short items", async () => {
      await queue().addMany(Array.from({ length: 100 }, (_, value) => ({ value })));
      const { runs } = stage.hold();
      await stage.settle();
      await queue().repeat("a", "*/4 * * * * *", "a", { priority: 1 });
      for (let second = 0; second < 12; second++) {
        runs.at(-1)?.finish();
        await advance("1s");
      }
      expect(runs.map(({ value }) => value)).to.include("a");
      runs.at(-1)?.finish();
    });

    it("are not blocked by a dead item", async () => {
      await queue().repeat("a", minutely, "a");
      stage.work(() => Promise.reject(new PermanentError("no")));
      await advance("3m");
      expect(await stage.dead()).to.have.length(3);
    });

    it("add values of the largest size", async () => {
      const value = '"'.repeat(512 * 1024 - 1);
      for (const id of ["a", "b", "c"]) await queue().repeat(id, minutely, value);
      const matches: boolean[] = [];
      stage.work((each) => matches.push(each === value));
      await advance("1m");
      expect([matches, stage.errors]).to.deep.equal([[true, true, true], []]);
    });

    it("are reported on a full disk, and caught up later", async () => {
      await queue().repeat("a", hourly, "a");
      await queue().repeat("b", hourly, "b");
      const runs = record();
      await advance("59m");
      stage.setFreeSpace("scarce");
      await advance("150s");
      expect(stage.errors.map((error) => (error as { code: string }).code)).to.deep.equal(
        Array(2).fill("STORAGE_FULL"),
      );
      expect(await queue().unrepeat("b")).to.equal(true);
      stage.setFreeSpace("ample");
      await advance("1s");
      expect(runs).to.deep.equal(["a 01:00"]);
    });
  });

  describe("when they change", () => {
    it("add no tick again after a replacement, or after unrepeat and repeat", async () => {
      await queue().repeat("a", minutely, "1");
      const runs = record();
      await advance("1m");
      await queue().repeat("a", "*/1 * * * *", "2");
      await advance("1m");
      await queue().unrepeat("a");
      await queue().repeat("a", minutely, "3");
      await advance("1m");
      await queue().unrepeat("a");
      await advance("5m");
      expect([runs, await keys("repeat/time/")]).to.deep.equal([["1 00:01", "2 00:02", "3 00:03"], []]);
    });

    it("keep a missed tick only if both expressions have it", async () => {
      for (const id of ["a", "b", "c"]) await queue().repeat(id, hourly, "old");
      await advance("80m");
      await queue().repeat("a", hourly, "a");
      await queue().repeat("b", "0,30 * * * *", "b");
      await queue().repeat("c", "10 * * * *", "c");
      const runs = record();
      await stage.settle();
      expect(runs).to.deep.equal(["a 01:00", "b 01:00"]);
    });

    it("add one item if the response is lost", async () => {
      await queue().repeat("a", minutely, "a");
      let losses = 0;
      stage.losesResponse = (request) => /"put".*item\/repeat:/.test(request) && losses++ % 2 === 0;
      const runs = record();
      await advance("150s");
      expect([runs, losses]).to.deep.equal([["a 00:01", "a 00:02"], 4]);
    });

    it("add no item after unrepeat, even if a worker has read the repeat before", async () => {
      await queue().repeat("a", minutely, "a");
      let held = 0;
      stage.losesRequest = (request) => /"put".*item\/repeat:/.test(request) && ++held > 0;
      const runs = record();
      await advance("1m");
      await queue().unrepeat("a");
      stage.losesRequest = () => false;
      await advance("2m");
      expect(held).to.be.greaterThan(0);
      expect(runs).to.deep.equal([]);
    });
  });

  describe("with damaged keys", () => {
    it("report a broken one each minute, and serve the others", async () => {
      for (const id of ["a", "b", "c"]) await queue().repeat(id, minutely, id);
      const rule = JSON.stringify({ cron: minutely, timezone: "Mars/Base", bytes: 3 });
      await stage.cluster.client.put(`${prefix}repeat/rule/a`, rule);
      await stage.cluster.client.delete(`${prefix}repeat/data/b`);
      const runs = record();
      await advance("2m");
      expect(runs).to.deep.equal(["c 00:01", "c 00:02"]);
      expect(messages().map((message) => message.slice(0, 21))).to.deep.equal(
        Array(2).fill(['repeat("a"): timezone', 'repeat("b"): its keys']).flat(),
      );
      expect(await requestsDuring(() => advance("50s"))).to.deep.equal([]);
      await queue().repeat("b", minutely, "b");
      await stage.settle();
      expect(runs.at(-1)).to.equal("b 00:02");
    });

    it("restore a missing index entry", async () => {
      await queue().repeat("a", minutely, "a");
      await stage.cluster.client.txn({ then: [{ delete: { prefix: `${prefix}repeat/time/` } }] });
      const runs = record();
      await advance("1m");
      expect(runs).to.deep.equal(["a 00:01"]);
    });

    it("remove stale index entries without adding an item", async () => {
      await queue().repeat("a", hourly, "a");
      const before = await keys("repeat/time/");
      for (const id of ["a", "gone"])
        await stage.cluster.client.put(`${prefix}repeat/time/${"0".repeat(15)}/${id}`, "");
      const runs = record();
      await advance("1m");
      expect([runs, await keys("repeat/time/"), stage.errors]).to.deep.equal([[], before, []]);
    });
  });

  describe("in numbers", () => {
    it("cost a worker no request of their own if there are none", async () => {
      const requests = await requestsDuring(async () => {
        stage.hold({ ttl });
        await advance("2h");
      });
      expect(requests.filter((request) => request.includes("repeat") && !request.includes("q/plan/"))).to.deep.equal(
        [],
      );
    });

    it("cost an idle worker the same, however many are not due", async () => {
      const idle = () =>
        requestsDuring(async () => {
          const worker = stage.work(() => undefined, { ttl }, stage.cluster.connect());
          await advance("90m");
          await worker.stop();
        });
      await repeatMany(10, "@yearly");
      const few = await idle();
      await repeatMany(250, "@yearly", 10);
      expect(await idle()).to.have.length(few.length);
    });

    it("are added in batches by three workers, with few conflicts @slow", async () => {
      await repeatMany(280, hourly);
      const options = { concurrency: 100 };
      const runs = record(options, record(options, record(options)));
      await advance("59m");
      const requests = await requestsDuring(() => advance("61s"));
      expect([runs.length, new Set(runs).size, stage.errors]).to.deep.equal([280, 280, []]);
      expect(requests.filter((request) => /"put".*item\/repeat:/.test(request)).length).to.be.within(20, 24);
    });
  });
});
