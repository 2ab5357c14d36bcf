/**
 * @module
 * Queues that share one memory, as threads do. The test delivers their ticks, and ends their queries.
 */

import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { LookupMemory, type LookupResult } from "../../../../src/base/dns/lookup-memory.ts";
import { type Lookup, LookupQueue, patienceMsMin, tickMs } from "../../../../src/base/dns/lookup-queue.ts";
import { failureOf } from "../../../support/until.ts";

describe("the lookups of several threads", () => {
  let memory: LookupMemory;
  let nowMs: number;
  let running: { name: string; resolve(found: LookupResult): void; reject(cause: Error): void }[];
  const ticking = new Map<LookupQueue, () => void>();
  const names = (): string[] => running.map(({ name }) => name);

  beforeEach(() => {
    memory = new LookupMemory();
    // The heartbeat's 32 bits wrap around during the test.
    nowMs = 2 ** 31 - 500;
    running = [];
    ticking.clear();
  });

  function thread(): LookupQueue {
    const queue: LookupQueue = new LookupQueue(new LookupMemory(memory.buffer), {
      nowMs: () => nowMs,
      startTicks(tick) {
        ticking.set(queue, tick);
        return () => void ticking.delete(queue);
      },
    });
    return queue;
  }

  function ask(queue: LookupQueue, name: string, variant?: string, patienceMs?: number): Lookup {
    return queue.request(
      name,
      () => new Promise((resolve, reject) => void running.push({ name, resolve, reject })),
      variant,
      patienceMs,
    );
  }

  async function pass(ms: number, blocked?: LookupQueue): Promise<void> {
    await new Promise(setImmediate);
    for (let at = 0; at < ms; at += tickMs) {
      nowMs += tickMs;
      for (const [queue, tick] of ticking) if (queue !== blocked) tick();
    }
  }

  /** What a connection has received so far. */
  const given = ({ freshOrLast }: Lookup): Promise<unknown> => Promise.race([freshOrLast, Promise.resolve("nothing")]);

  /** Gives each name the last address 127.0.0.1, which is no longer fresh. */
  async function resolveEarlier(...hosts: string[]): Promise<void> {
    for (const host of hosts) {
      ask(thread(), host);
      await end("127.0.0.1");
    }
    await pass(2_000);
  }

  /** Ends the oldest query with an address or an error code. */
  async function end(result: string): Promise<void> {
    if (result.startsWith("E")) running.shift()?.reject(Object.assign(new Error("failed"), { code: result }));
    else running.shift()?.resolve({ address: result });
    await pass(3 * tickMs);
  }

  async function failOnce(...hosts: string[]): Promise<void> {
    for (const host of hosts) {
      ask(thread(), host);
      await end("EAI_AGAIN");
    }
  }

  for (const where of ["its own", "another"])
    it(`let one new name at a time overtake a slow lookup of ${where} thread`, async () => {
      const main = thread();
      ask(where === "another" ? thread() : main, "dead");
      const { fresh } = ask(main, "a");
      ask(main, "b");
      await pass(400);
      expect(names()).to.eql(["dead"]);
      await pass(200);
      expect(names()).to.eql(["dead", "a"]);
      running.pop()?.resolve({ address: "127.0.0.1" });
      expect(await fresh).to.eql({ address: "127.0.0.1" });
      await pass(tickMs);
      await end("EAI_AGAIN");
      ask(thread(), "dead");
      await pass(5_000);
      expect(names()).to.eql(["b"]);
      await end("EAI_AGAIN");
      await end("EAI_AGAIN");
      expect(ticking.size).to.equal(0);
    });

  it("let no dead name overtake, in any thread or with other options", async () => {
    await failOnce("failed");
    for (const name of ["hanging", "failed"]) for (const variant of ["", "", "IPv4"]) ask(thread(), name, variant);
    await pass(30_000);
    expect(names()).to.eql(["hanging"]);
  });

  it("run one at a time, in turns, and leave no timer", async () => {
    await failOnce("a", "b", "c");
    const [main, raft] = [thread(), thread()];
    for (const name of ["a", "b"]) ask(main, name);
    ask(raft, "c");
    for (const name of ["a", "c", "b"]) {
      await pass(30_000);
      expect(names()).to.eql([name]);
      await end("EAI_AGAIN");
    }
    expect(ticking.size).to.equal(0);
  });

  it("let another thread in before a slow name's next lookup", async () => {
    await failOnce("b");
    const main = thread();
    ask(main, "dead");
    ask(thread(), "b");
    await pass(5_000);
    running.shift()?.reject(new Error("failed"));
    await pass(0);
    ask(main, "dead");
    await pass(5_000);
    expect(names()).to.eql(["b"]);
  });

  it("share a name's result, and its failure", async () => {
    const [main, raft] = [thread(), thread()];
    for (const result of ["127.0.0.1", "ENOTFOUND"]) {
      const lookups = [main, main, raft].map((queue) => ask(queue, "a"));
      await end(result);
      expect(names()).to.eql([]);
      for (const { freshOrLast } of lookups)
        expect(
          await freshOrLast.then(
            ({ address }) => address,
            ({ code }: { code: string }) => code,
          ),
        ).to.equal(result);
    }
  });

  it("use any thread's last address behind a slow name, and follow a move", async () => {
    await resolveEarlier("a");
    ask(thread(), "dead");
    const behind = ask(thread(), "a", "", patienceMsMin);
    await pass(100);
    expect(await given(behind)).to.eql({ address: "127.0.0.1", isLast: true });
    await end("EAI_AGAIN");
    await end("127.0.0.2");
    expect(await behind.fresh).to.eql({ address: "127.0.0.2" });
    const prompt = ask(thread(), "a");
    await pass(50);
    await end("127.0.0.3");
    expect(await given(prompt)).to.eql({ address: "127.0.0.3", isLast: false });
  });

  it("give each connection a last address only after its own patience", async () => {
    await resolveEarlier("a");
    const main = thread();
    const [urgent, usual] = [ask(main, "a", "", patienceMsMin), ask(main, "a")];
    await pass(1_990);
    expect(await given(urgent)).to.eql({ address: "127.0.0.1", isLast: true });
    expect(await given(usual)).to.equal("nothing");
    await end("127.0.0.2");
    expect(await given(usual)).to.eql({ address: "127.0.0.2", isLast: false });
  });

  it("wait for silent DNS once, not for each connection or name", async () => {
    await resolveEarlier("a", "b");
    const main = thread();
    const first = ask(main, "a");
    await pass(2_000);
    expect(await given(first)).to.eql({ address: "127.0.0.1", isLast: true });
    const later = [ask(main, "a"), ask(main, "b")];
    await pass(100);
    for (const lookup of later) expect(await given(lookup)).to.eql({ address: "127.0.0.1", isLast: true });
  });

  for (const [result, isLast] of [
    ["127.0.0.1", false],
    ["EAI_AGAIN", true],
  ] as const)
    it(`rely on the result ${result} for two seconds`, async () => {
      await resolveEarlier("a");
      const main = thread();
      ask(main, "a");
      await end(result);
      await pass(1_500);
      const early = ask(main, "a");
      await pass(100);
      expect(await given(early)).to.eql({ address: "127.0.0.1", isLast });
      await pass(400);
      const late = ask(main, "a");
      await pass(1_000);
      expect(await given(late)).to.equal("nothing");
    });

  it("keep an address through a temporary failure, but not once its name is gone", async () => {
    const lookups: Lookup[] = [];
    for (const result of ["127.0.0.1", "EAI_AGAIN", "ENOTFOUND", "EAI_AGAIN"]) {
      lookups.push(ask(thread(), "a"));
      await end(result);
    }
    const found = async (kind: "fresh" | "freshOrLast"): Promise<boolean[]> =>
      (await Promise.allSettled(lookups.map((lookup) => lookup[kind]))).map(({ status }) => status === "fulfilled");
    expect(await found("freshOrLast")).to.eql([true, true, false, false]);
    expect(await found("fresh")).to.eql([true, false, false, false]);
  });

  it("pass over a thread that stops during its lookup", async () => {
    await failOnce("b");
    const main = thread();
    ask(main, "a");
    ask(thread(), "b");
    await pass(1_100, main);
    expect(names()).to.eql(["a", "b"]);
    ask(thread(), "c");
    await end("127.0.0.1");
    expect(names()).to.eql(["b"]);
  });

  it("lose no time to threads that have exited while they waited", async () => {
    await failOnce("b");
    ask(thread(), "a");
    for (let count = 0; count < 50; count++) {
      const job = thread();
      ask(job, "b");
      await pass(100);
      ticking.delete(job);
    }
    await end("127.0.0.1");
    ask(thread(), "b");
    expect(names()).to.eql(["b"]);
  });

  it("pass over a terminated owner, even if no thread lives for a second", async () => {
    await failOnce("b");
    const owner = thread();
    ask(owner, "a");
    ticking.delete(owner);
    for (let count = 0; count < 11; count++) {
      const job = thread();
      ask(job, "b");
      await pass(100);
      ticking.delete(job);
    }
    expect(names()).to.eql(["a", "b"]);
  });

  it("keep no turn for a waiting thread that is blocked", async () => {
    await failOnce("b", "c");
    const main = thread();
    ask(thread(), "a");
    ask(main, "b");
    ask(thread(), "c");
    running.shift()?.resolve({ address: "127.0.0.1" });
    await pass(tickMs, main);
    await pass(5_000);
    expect(names()).to.eql(["c"]);
    await end("127.0.0.1");
    expect(names()).to.eql(["b"]);
  });

  it("give up a query that never ends", async () => {
    const { fresh } = ask(thread(), "a");
    await pass(120_000);
    expect(await failureOf(fresh)).to.include({ code: "EAI_AGAIN" });
    await pass(2 * tickMs);
    expect(ticking.size).to.equal(0);
  });

  it("drop the oldest names, and ignore an incomplete write", () => {
    const record = { atMs: 1, found: { address: "x".repeat(30_000) } };
    for (const name of ["a", "b", "a", "c"]) memory.set(name, record);
    expect(["a", "b", "c"].filter((name) => memory.get(name) !== undefined)).to.eql(["a", "c"]);
    new Uint8Array(memory.buffer).fill(0, 100, 200);
    expect(new LookupMemory(memory.buffer).get("a")).to.equal(undefined);
    expect(memory.get("a")).to.eql(record);
  });
});
