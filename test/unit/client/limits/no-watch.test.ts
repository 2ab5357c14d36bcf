/**
 * @module
 * Tasks whose node has no watch left: each reports that, polls where it can, and watches again afterwards.
 */

import { expect } from "chai";
import { rateLimit } from "express-rate-limit";
import { afterEach, beforeEach, describe, it } from "mocha";
import { rateLimitStore } from "../../../../src/adapters/express-rate-limit.ts";
import type { BalsaClient } from "../../../../src/client/index.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { warningsDuring } from "../../../support/warnings.ts";

const shortage = "there is no watch, so changes arrive late: this node has no watch left";

let world: SimulatedProcesses;
let own: SimulatedProcess;
let client: BalsaClient;
let other: BalsaClient;
let errors: unknown[];

const onError = (error: unknown): number => errors.push(error);
const seconds = (count: number): Promise<void> => world.clock.advance(count * 1_000);

function useNode(): void {
  beforeEach(async () => {
    world = await SimulatedProcesses.start(Date.UTC(2030, 0));
    own = world.add();
    [client, other, errors] = [own.client, world.add().client, []];
  });
  afterEach(() => world.close());
}

function expectReports(count: number): void {
  expect(errors.map(String)).to.deep.equal(Array.from({ length: count }, () => `BalsaError: ${shortage}`));
  for (const error of errors) expect(error).to.include({ code: "OVERLOADED" });
}

/** Ends the shortage, after which the client reads nothing by itself. */
async function expectEndOfPolls(): Promise<void> {
  own.rejectsWatches = false;
  await seconds(5);
  const before = own.requests.length;
  await seconds(70);
  expect(own.requests.slice(before).filter((line) => !line.endsWith("/keepalive"))).to.deep.equal([]);
}

describe("without a watch", () => {
  useNode();
  beforeEach(() => {
    own.rejectsWatches = true;
  });

  it("a worker runs new items, and reports the cause once a minute", async () => {
    const runs: number[] = [];
    client.queue<number>("q").work((value) => runs.push(value), { onError });
    await seconds(4);
    expectReports(0);
    await other.queue("q").add(1);
    await seconds(1);
    expect(runs).to.deep.equal([1]);
    expectReports(1);
    await seconds(60);
    await expectEndOfPolls();
    expectReports(2);
    await other.queue("q").add(2);
    await seconds(0);
    expect(runs).to.deep.equal([1, 2]);
  });

  it("a singleton gets its turn, and notices the loss of its key", async () => {
    const first = other.singleton("s", () => undefined);
    await seconds(0);
    const signals: AbortSignal[] = [];
    client.singleton("s", ({ signal }) => signals.push(signal), { onError });
    await seconds(5);
    expectReports(1);
    await first.stop();
    await seconds(1);
    expect(signals.map(({ aborted }) => aborted)).to.deep.equal([false]);
    await other.deleteRange({ prefix: "balsa/singleton/" });
    await seconds(3);
    expect(signals.map(({ aborted }) => aborted)).to.deep.equal([true, false]);
    await expectEndOfPolls();
  });

  it("a schedule goes on after the run of another process", async () => {
    const slow = () => new Promise<void>((resolve) => world.clock.setTimer(70_000, resolve));
    const first = other.schedule("s", "* * * * *", slow);
    await seconds(61);
    void first.stop();
    let runs = 0;
    client.schedule("s", "* * * * *", () => runs++, { onError });
    await seconds(71);
    expect(runs).to.equal(1);
    expectReports(1);
  });

  it("a registration restores its key", async () => {
    await client.register("api", 1, { onError });
    await seconds(5);
    expectReports(1);
    await other.deleteRange({ prefix: "balsa/service/" });
    await seconds(2);
    expect((await other.discover("api")).size).to.equal(1);
  });

  it("a followed map stays current, and does not go back when the watch opens", async () => {
    const changes: unknown[] = [];
    const warnings = await warningsDuring(async () => {
      const opening = client.follow<number>("f/");
      await seconds(5);
      const map = await opening;
      map.onChange((key, value) => changes.push([key, value, map.connected]));
      for (const value of ["1", "2"]) await other.put("f/a", value);
      await seconds(1);
      await expectEndOfPolls();
      await other.delete("f/a");
      await seconds(0);
    });
    expect(warnings).to.deep.equal([`BalsaWarning: follow("f/"): ${shortage}`]);
    expect(changes).to.deep.equal([
      ["a", 2, false],
      ["a", undefined, true],
    ]);
  });

  it("a subscriber reports the cause, and gets every message afterwards", async () => {
    const messages: number[] = [];
    await client.channel<number>("c").subscribe((value) => messages.push(value), { onError });
    for (const value of [1, 2]) await other.channel("c").publish(value);
    await seconds(5);
    expectReports(1);
    await expectEndOfPolls();
    expect(messages).to.deep.equal([1, 2]);
  });

  for (const call of ["lock", "elect"] as const) {
    it(`${call} waits its turn, and notices the loss of its key`, async () => {
      const first = await other[call]("a");
      const warnings = await warningsDuring(async () => {
        let isHeld = false;
        const waiting = client[call]("a").finally(() => (isHeld = true));
        await seconds(5);
        expect(isHeld).to.equal(false);
        await first[Symbol.asyncDispose]();
        await seconds(1);
        const { key, lost } = await waiting;
        await other.delete(key);
        await seconds(1);
        expect(lost.reason).to.include({ code: "LEASE_NOT_FOUND" });
      });
      expect(warnings).to.deep.equal([`BalsaWarning: locks and elections: ${shortage}`]);
    });
  }

  it("a waiter for a lock fails when its key is deleted", async () => {
    await other.lock("a");
    const result = client.lock("a").catch((cause: unknown) => cause);
    await seconds(0);
    await other.deleteRange({ prefix: "balsa/lock/" });
    await seconds(1);
    expect(await result).to.include({ code: "LEASE_NOT_FOUND" });
  });

  it("many holders poll one at a time", async () => {
    for (let at = 0; at < 30; at++) await client.lock(`lock ${at}`, { ttl: "10m" });
    await seconds(0);
    own.requestsInFlightMax = 0;
    await seconds(2);
    expect(own.requests.filter((line) => line.startsWith("GET /key/"))).to.have.length(60);
    expect(own.requestsInFlightMax).to.equal(1);
  });

  it("a synced rate limit warns", async () => {
    const store = rateLimitStore(client, { syncEvery: "100ms" });
    rateLimit({ windowMs: 60_000, store });
    const warnings = await warningsDuring(async () => {
      await store.increment("ada");
      await seconds(6);
    });
    expect(warnings.join()).to.match(/there is no watch.*OVERLOADED$/);
  });
});

describe("the locks of one client", () => {
  useNode();

  it("share a watch, held or awaited, with a token for their prefixes only", async () => {
    const names = Array.from({ length: 30 }, (_, at) => `mine${at}`);
    const prefixes = names.map((name) => `balsa/lock/${name}/`);
    const { token } = await other.tokens.create("narrow", { read: prefixes, write: prefixes });
    const narrow = world.add({ token });
    const lock = (name: string) => narrow.client.lock(name, { ttl: "10m" });
    const held = [];
    for (const name of names) held.push(await lock(name));
    const waiting = names.map(lock);
    await seconds(2);
    expect(narrow.openStreams).to.equal(1);

    await other.delete(held[7]?.key ?? "");
    await seconds(0);
    expect(held.filter(({ lost }) => lost.aborted)).to.deep.equal([held[7]]);
    for (const each of held) await each.release();
    for (const each of await Promise.all(waiting)) await each.release();
    await seconds(1);
    expect(narrow.openStreams).to.equal(0);
  });

  it("are still watched after an outage that outlasts the history", async () => {
    const { key, lost } = await client.lock("a", { ttl: "10m" });
    await seconds(0);
    own.disconnect();
    await other.put("other", "1");
    await other.compact((await other.put("other", "2")).revision);
    own.onNext(() => own.requests.at(-1)?.startsWith("GET /key/") === true, "outage");
    own.reconnect();
    await seconds(8);
    own.reconnect();
    await seconds(3);
    expect(lost.aborted).to.equal(false);
    await other.delete(key);
    await seconds(0);
    expect(lost.aborted).to.equal(true);
  });
});
