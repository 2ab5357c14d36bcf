import { promisify } from "node:util";
import { install } from "@sinonjs/fake-timers";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { secondaryStorage } from "../../../src/adapters/better-auth/index.ts";
import { rateLimitStore } from "../../../src/adapters/express-rate-limit.ts";
import { sessionStore } from "../../../src/adapters/express-session.ts";
import { keyvStore } from "../../../src/adapters/keyv.ts";
import { systemClock } from "../../../src/base/async/clock.ts";
import { ClusterClock } from "../../../src/client/call/cluster-clock.ts";
import type { BalsaClient } from "../../../src/client/index.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../support/client/simulated-processes.ts";
import { warningsDuring } from "../../support/warnings.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

describe("the client's offset to the cluster's clock", () => {
  let clock: ClusterClock;

  beforeEach(() => {
    clock = new ClusterClock(systemClock);
  });

  /** Observes a response whose time is `aheadMs` from now, and returns the offset in whole minutes. */
  async function minutesAfter(aheadMs: number, tookMs = 0): Promise<number> {
    const nowMs = Date.now();
    await warningsDuring(() => clock.observe(new Map([["balsa-time", String(nowMs + aheadMs)]]), nowMs - tookMs));
    return Math.round(clock.offsetMs / minuteMs);
  }

  it("stays 0 within a second, and after a response that was slow", async () => {
    await minutesAfter(900);
    await minutesAfter(-900);
    await minutesAfter(-hourMs, hourMs);
    expect(clock.offsetMs).to.equal(0);
  });

  it("moves only as far as a response proves, and returns to 0", async () => {
    expect(await minutesAfter(-hourMs, 10 * minuteMs)).to.equal(-50);
    expect(await minutesAfter(-hourMs)).to.equal(-60);
    expect(await minutesAfter(hourMs, 10 * minuteMs)).to.equal(60);
    await minutesAfter(300);
    expect(clock.offsetMs).to.equal(0);
  });

  it("is kept after a response without a usable time, or if the clock was set back during the request", async () => {
    await minutesAfter(hourMs);
    clock.observe(new Map(), Date.now());
    for (const text of ["", "soon", "-1", "1e99"]) clock.observe(new Map([["balsa-time", text]]), Date.now());
    expect(await minutesAfter(0, -hourMs)).to.equal(60);
  });

  it("lets fake timers move the time", () => {
    const realMs = Date.now();
    const fake = install({ now: 0, toFake: ["Date"] });
    try {
      fake.tick(hourMs);
      clock.observe(new Map([["balsa-time", String(realMs)]]), realMs);
      expect(clock.now()).to.equal(hourMs);
    } finally {
      fake.uninstall();
    }
  });
});

for (const skewMs of [-hourMs, hourMs]) {
  describe(`durations in a process whose clock is an hour ${skewMs < 0 ? "behind" : "ahead"}`, () => {
    let world: SimulatedProcesses;
    let wrong: SimulatedProcess;
    let right: BalsaClient;

    beforeEach(async () => {
      world = await SimulatedProcesses.start(Date.UTC(2030, 0, 1, 0, 0, 10));
      wrong = Object.assign(world.add(), { skewMs, receivesTime: true });
      right = world.add().client;
      await warningsDuring(() => wrong.client.get("first"));
    });

    afterEach(() => world.close());

    /** Expects that `read` gives `before` for a minute, and then `after`. */
    async function expectMinute(read: () => unknown, before: unknown, after: unknown): Promise<void> {
      await world.clock.advance(minuteMs - 5_000);
      expect(await read()).to.deep.equal(before);
      await world.clock.advance(10_000);
      expect(await read()).to.deep.equal(after);
    }

    it("end keys on time, and leave an instant as it is", async () => {
      const { client } = wrong;
      const options = { expires: "1m" };
      await client.put("a/put", "", options);
      await client.increment("a/increment", 1, options);
      await client.update("a/update", () => 1, options);
      await client.txn({ then: [{ put: { key: "a/txn", value: "", ...options } }] });
      await client.transact((tx) => tx.put("a/transact", "", options));
      await client.put("a/instant", "", { expires: new Date(world.clock.now() + minuteMs) });
      await expectMinute(() => right.count({ prefix: "a/" }), 6, 0);
    });

    for (const role of ["adder", "worker"]) {
      it(`delay an item, if it is the ${role}`, async () => {
        const [adder, worker] = role === "adder" ? [wrong.client, right] : [right, wrong.client];
        const runs: unknown[] = [];
        await adder.queue("q").add("delay", { delay: "1m" });
        await adder.queue("q").add("at", { at: new Date(world.clock.now() + minuteMs + 2_000) });
        worker.queue("q").work((value) => void runs.push(value));
        await expectMinute(() => runs, [], ["delay", "at"]);
      });
    }

    for (const call of ["add", "addBatch"]) {
      it(`leave items in order, if a client's first call is ${call}`, async () => {
        const queue = Object.assign(world.add(), { skewMs, receivesTime: true }).client.queue("q");
        await warningsDuring(() => (call === "add" ? queue.add(1) : queue.addBatch("first", [{ value: 1 }])));
        await queue.add(2);
        await queue.addBatch("later", [{ value: 3 }]);
        await queue.add("delayed", { delay: "1m" });
        const runs: unknown[] = [];
        right.queue("q").work((value) => void runs.push(value));
        await expectMinute(() => runs, [1, 2, 3], [1, 2, 3, "delayed"]);
      });
    }

    it("hold an id for uniqueFor", async () => {
      const add = async (): Promise<unknown> => {
        await right.queue("q").remove("a");
        return (await wrong.client.queue("q").addMany([{ value: 1, id: "a", uniqueFor: "1m" }]))[0]?.added;
      };
      await add();
      await expectMinute(add, false, true);
    });

    it("hold for a backoff, a postponement, keep and keepDead", async () => {
      const queue = right.queue<string>("q");
      for (const id of ["failed", "postponed", "done", "dead"])
        await queue.add(id, { id, attempts: id === "dead" ? 1 : 2, backoff: "1m" });
      let runs = 0;
      const options = { keep: "1m", keepDead: "1m", onError() {} };
      wrong.client.queue<string>("q").work(async (id, job) => {
        if (++runs > 4 || id === "done") return;
        if (id !== "postponed") throw new Error("failed");
        await job.postpone("1m");
      }, options);
      const read = async (): Promise<unknown[]> => [
        runs,
        (await queue.get("done"))?.state,
        (await queue.get("dead"))?.state,
      ];
      await world.clock.advance(25_000);
      expect(await read()).to.deep.equal([4, "done", "dead"]);
      await world.clock.advance(2 * minuteMs);
      expect(await read()).to.deep.equal([6, undefined, undefined]);
    });

    it("leave the ticks of a repeat to the process's clock", async () => {
      await right.queue("q").repeat("r", "30 * * * *", 1, { timezone: "UTC" });
      const [repeat] = await Array.fromAsync(wrong.client.queue("q").repeats());
      expect(repeat?.next).to.deep.equal(new Date(Date.UTC(2030, 0, 1, 0, 30) + skewMs));
    });

    it("share a limiter's window, whose resetTime is by the process's clock", async () => {
      const counts = [];
      for (const client of [wrong.client, right]) {
        const store = rateLimitStore(client);
        store.init({ windowMs: minuteMs });
        counts.push(await store.increment("ann"));
      }
      expect(counts.map(({ totalHits }) => totalHits)).to.deep.equal([1, 2]);
      expect(Number(counts[0]?.resetTime) - wrong.clock.now()).to.be.closeTo(50_000, 2_000);
    });

    it("end the entries of keyv and Better Auth on time", async () => {
      await keyvStore(wrong.client).set("a", "1", minuteMs);
      await secondaryStorage(wrong.client).set("a", "2", 60);
      const read = async (): Promise<unknown[]> => [
        await keyvStore(right).get("a"),
        await secondaryStorage(right).get("a"),
      ];
      await expectMinute(read, ["1", "2"], [undefined, null]);
    });

    it("end a session with its cookie, whose expiry each process sees by its own clock", async () => {
      const store = sessionStore(wrong.client);
      const cookie = { originalMaxAge: minuteMs, expires: new Date(wrong.clock.now() + minuteMs) };
      await promisify(store.set.bind(store))("s", { cookie });
      const expiryAt = async (client: BalsaClient): Promise<number | undefined> => {
        const reader = sessionStore(client);
        const data = await promisify(reader.get.bind(reader))("s");
        return data ? Date.parse(String(data.cookie.expires)) : undefined;
      };
      expect(await expiryAt(wrong.client)).to.equal(cookie.expires.getTime());
      expect(await expiryAt(right)).to.be.closeTo(world.clock.now() + minuteMs, 2_000);
      await expectMinute(async () => (await expiryAt(right)) !== undefined, true, false);
    });
  });
}
