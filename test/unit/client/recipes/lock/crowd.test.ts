/**
 * @module
 * Many callers of one client at one lock: their order, their cost, and that the lock stays exclusive.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Random } from "../../../../../scripts/stage/random.ts";
import type { LockOptions } from "../../../../../src/client/check/call-options.ts";
import { textOf } from "../../../../../src/client/index.ts";
import type { Lock } from "../../../../../src/client/recipes/lock/lock.ts";
import { CompleteResponse } from "../../../../../src/client/transport/complete-response.ts";
import { TransportError } from "../../../../../src/client/transport/transport.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../../support/client/simulated-processes.ts";
import { testSeed } from "../../../../support/host/seed.ts";
import { warningsDuring } from "../../../../support/warnings.ts";

interface Caller {
  readonly holders: number;
  readonly cancellation: AbortController;
  lock?: Lock;
  error?: unknown;
}

const prefix = "balsa/lock/a/";
let world: SimulatedProcesses;
let own: SimulatedProcess;
let other: SimulatedProcess;

function useNode(): void {
  beforeEach(async () => {
    world = await SimulatedProcesses.start(Date.UTC(2030, 0));
    [own, other] = [world.add(), world.add()];
  });
  afterEach(() => world.close());
}

const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);
const count = (request: RegExp): number => own.requests.filter((line) => request.test(line)).length;
const stateOf = ({ lock, error }: Caller): string =>
  (error as { code?: string } | undefined)?.code ?? (lock?.lost.aborted === false ? "holds" : "waits");

/** Starts all callers in one step. */
async function burst(size: number, options: LockOptions = {}, { client } = own): Promise<Caller[]> {
  const callers = upTo(size).map(() => {
    const caller: Caller = { holders: options.holders ?? 1, cancellation: new AbortController() };
    client.lock("a", { ...options, signal: caller.cancellation.signal }).then(
      (lock) => (caller.lock = lock),
      (error: unknown) => (caller.error = error),
    );
    return caller;
  });
  await world.clock.settle();
  return callers;
}

/** Oldest first. */
async function keys(): Promise<string[]> {
  const { items } = await other.client.keysPage({ prefix }, { limit: 10_000 });
  return items.toSorted((one, two) => one.createRevision - two.createRevision).map(({ key }) => textOf(key));
}

/** Counts the keys in the responses to `own`. */
function countListedKeys(): { count: number } {
  const listed = { count: 0 };
  const send = own.request.bind(own);
  own.request = async (request) => {
    const response = await send(request);
    if (request.isStream === true) return response;
    const body = await response.whole(Number.POSITIVE_INFINITY);
    listed.count += textOf(body).split(prefix).length - 1;
    return new CompleteResponse(response.status, response.headers, body);
  };
  return listed;
}

/** Runs a burst behind holders that stay until all callers wait, and checks its order and its cost. */
async function expectLinearBurst(size: number, holders: number): Promise<void> {
  const listed = countListedKeys();
  const first = await burst(holders, { holders }, other);
  const order: number[] = [];
  const runs = upTo(size).map((at) => own.client.lock("a", { holders }, () => order.push(at)));
  await world.clock.settle();
  expect([order, (await keys()).length]).to.deep.equal([[], holders + Math.min(size, 1_000)]);
  expect(own.requestsInFlightMax).to.be.at.most(11 + holders);
  for (const { lock } of first) await lock?.release();
  await Promise.all(runs);
  expect(order).to.deep.equal(upTo(size));
  expect(listed.count).to.be.at.most(size + holders);
  // Each call has a grant, two transactions and a revocation. All share a session and a listing.
  expect(count(/^(?!\w+ \/watch)/)).to.be.at.most(4 * size + 2);
  expect(count(/^\w+ \/watch/)).to.be.at.most(size / 10);
  await world.clock.advance(1_000);
  expect([await keys(), own.openStreams]).to.deep.equal([[], 0]);
}

describe("a burst of callers at one lock", () => {
  useNode();

  for (const holders of [1, 3, 30]) {
    it(`is admitted in order at a linear cost, with ${holders} holders`, () => expectLinearBurst(100, holders));
  }

  it("has keys for only 1000 waiters at a time @slow", function () {
    this.timeout(120_000);
    return expectLinearBurst(1_100, 3);
  });

  for (const size of [5, 30]) {
    it(`keeps the order of ${size} candidates if requests overtake each other, seed ${testSeed}`, async () => {
      const random = new Random(testSeed);
      const send = own.request.bind(own);
      own.request = async (request) => {
        await new Promise<void>((resolve) => world.clock.setTimer(1 + random.below(9), resolve));
        return await send(request);
      };
      const order: number[] = [];
      const runs = upTo(size).map(async (at) => {
        await using _ = await own.client.elect("a");
        order.push(at);
      });
      await world.clock.advance(2_000);
      await Promise.all(runs);
      expect(order).to.deep.equal(upTo(size));
    });
  }

  it("is not overtaken by a later caller of another client", async () => {
    const first = await other.client.lock("a");
    const fences: number[] = [];
    const runs = upTo(40).map(() => own.client.lock("a", ({ fence }) => fences.push(fence)));
    await world.clock.settle();
    const last = other.client.lock("a", () => fences.length);
    await world.clock.settle();
    await first.release();
    expect(await last).to.equal(40);
    await Promise.all(runs);
    expect(fences).to.deep.equal(upTo(40).map((at) => first.fence + 1 + at));
  });

  for (const waitMs of [0, 500]) {
    for (const holders of [1, 20]) {
      it(`takes the free ones of ${holders} slots with a waitMs of ${waitMs}, and leaves no other key`, async () => {
        await burst(1, { holders }, other);
        const callers = await burst(40, { holders, waitMs });
        await world.clock.advance(waitMs);
        expect(callers.map(stateOf)).to.deep.equal(upTo(40).map((at) => (at < holders - 1 ? "holds" : "TIMEOUT")));
        expect(await keys()).to.have.length(holders);
      });
    }
  }

  it("fills its slots within waitMs on a slow link", async () => {
    const send = own.request.bind(own);
    const pause = (ms: number) => new Promise<void>((resolve) => world.clock.setTimer(ms, resolve));
    own.request = (request) => pause(60).then(() => send(request));
    const runs = upTo(80).map(() => own.client.lock("a", { holders: 20, waitMs: 2_500 }, () => pause(20)));
    const results = Promise.allSettled(runs);
    await world.clock.advance(4_000);
    expect((await results).filter(({ status }) => status === "rejected")).to.deep.equal([]);
  });

  it("takes a free lock behind a caller that has just been cancelled", async () => {
    const cancellation = new AbortController();
    own.client.lock("a", { signal: cancellation.signal }).catch(() => undefined);
    cancellation.abort();
    expect((await burst(1, { waitMs: 0 })).map(stateOf)).to.deep.equal(["holds"]);
  });

  it("loses only the caller whose request gets no response", async () => {
    silence("/txn");
    const callers = await burst(30);
    await world.clock.advance(6_000);
    expect(callers.map(stateOf)).to.deep.equal(["TIMEOUT", "holds", ...upTo(28).map(() => "waits")]);
  });

  /** The first requests to this path get no response. */
  function silence(path: string, requests = 1): void {
    const send = own.request.bind(own);
    let seen = 0;
    own.request = (request) => {
      if (request.path !== path || ++seen > requests) return send(request);
      return new Promise((_, reject) => request.cancellation.onEnd(() => reject(request.cancellation.reason)));
    };
  }

  /** Starts callers that release the lock at once, and add their labels to `order`. */
  function run(order: unknown[], labels: readonly unknown[], options: LockOptions = {}): void {
    for (const label of labels) own.client.lock("a", options, () => order.push(label)).catch(() => undefined);
  }

  for (const path of ["/lease", "/txn"]) {
    for (const limit of [{ waitMs: 4_000 }, { timeoutMs: 4_000 }]) {
      it(`passes a silent ${path} after a second with ${JSON.stringify(limit)}, and otherwise keeps its order`, async () => {
        silence(path);
        const order: unknown[] = [];
        const unlimited = upTo(20).map((at) => `unlimited ${at}`);
        run(order, ["silent", ...unlimited], { signal: new AbortController().signal });
        run(order, upTo(100), limit);
        await world.clock.advance(999);
        expect(order).to.deep.equal([]);
        await world.clock.advance(1);
        expect(order).to.deep.equal(upTo(100));
        await world.clock.advance(5_000);
        expect(order).to.deep.equal([...upTo(100), ...unlimited]);
      });
    }
  }

  it("passes a silent request after a second, also beside a crowd at other locks", async () => {
    silence("/lease");
    const order: unknown[] = [];
    run(order, ["silent", "impatient"], { timeoutMs: 3_000 });
    const send = own.request.bind(own);
    await world.clock.settle();
    own.request = async (request) => {
      await new Promise<void>((resolve) => world.clock.setTimer(700, resolve));
      return await send(request);
    };
    for (const at of upTo(140)) own.client.lock(`other/${at}`, { ttl: "1m" }).catch(() => undefined);
    await world.clock.advance(600);
    own.request = send;
    await world.clock.advance(399);
    expect(order).to.deep.equal([]);
    await world.clock.advance(1);
    expect(order).to.deep.equal(["impatient"]);
  });

  it("passes a silent request at each of many locks, whose other callers only wait", async () => {
    const locks = 20;
    silence("/txn", locks);
    let admitted = 0;
    for (const at of upTo(10 * locks))
      own.client.lock(`tenant/${at % locks}`, { timeoutMs: 3_000 }, () => (admitted += 1)).catch(() => undefined);
    await world.clock.advance(999);
    expect(admitted).to.equal(0);
    await world.clock.advance(1);
    expect(admitted).to.equal(9 * locks);
  });

  it("counts that second from the impatient caller's lease, also after another one has left", async () => {
    silence("/txn");
    const order: unknown[] = [];
    run(order, ["silent"]);
    run(order, ["leaves"], { waitMs: 100 });
    await world.clock.advance(900);
    run(order, ["late"], { waitMs: 4_000 });
    await world.clock.advance(999);
    expect(order).to.deep.equal([]);
    await world.clock.advance(1);
    expect(order).to.deep.equal(["late"]);
  });

  for (const limit of [{ waitMs: 500 }, { timeoutMs: 900 }, { signal: new AbortController().signal }])
    it(`takes a free slot at once beside a silent /lease, with ${Object.keys(limit).join()}`, async () => {
      silence("/lease");
      const order: unknown[] = [];
      run(order, upTo(8), { ...limit, holders: 10 });
      await world.clock.advance(1);
      expect(order).to.deep.equal(upTo(8).slice(1));
    });

  it("passes several silent requests at once", async () => {
    silence("/lease", 5);
    const order: unknown[] = [];
    run(order, upTo(30), { waitMs: 1_500 });
    await world.clock.advance(1_000);
    expect(order).to.deep.equal(upTo(30).slice(5));
  });

  it("takes a free lock with a waitMs of 0 once an earlier request has been silent for a second", async () => {
    silence("/lease");
    await burst(3);
    await world.clock.advance(1_000);
    expect((await burst(2, { waitMs: 0 })).map(stateOf)).to.deep.equal(["holds", "TIMEOUT"]);
  });

  for (const options of [{}, { waitMs: 60_000 }, { holders: 20 }]) {
    it(`joins in order with ${JSON.stringify(options)} if its leases come late, and in reverse`, async () => {
      const send = own.request.bind(own);
      let delayMs = 3_000;
      own.request = async (request) => {
        if (request.path === "/lease") await new Promise<void>((resolve) => world.clock.setTimer(delayMs--, resolve));
        return await send(request);
      };
      const order: unknown[] = [];
      run(order, upTo(8), options);
      await world.clock.advance(3_000);
      expect(order).to.deep.equal(upTo(8));
    });
  }

  it("fails together in an outage, and not one timeout after another", async () => {
    const cutOff = world.add({ timeoutMs: 1_000 });
    cutOff.disconnect();
    const callers = await burst(200, {}, cutOff);
    await world.clock.advance(3_000);
    for (const { error } of callers) expect(error).to.include({ outcome: "not-applied" });
    cutOff.reconnect();
    await world.clock.advance(1_000);
    expect((await burst(1, { waitMs: 0 }, cutOff)).map(stateOf)).to.deep.equal(["holds"]);
  });

  it("fails within one timeout of an outage, also at more locks than the client has slots", async () => {
    own.disconnect();
    let failed = 0;
    for (const at of upTo(400)) own.client.lock(`tenant/${at}`).catch(() => (failed += 1));
    await world.clock.advance(5_000);
    expect(failed).to.equal(400);
  });

  it("fails with the first requests that get no response, also if their waitMs has ended", async () => {
    own.request = ({ cancellation }) =>
      new Promise((_, reject) => cancellation.onEnd(() => reject(new TransportError("no response", true))));
    let failed = 0;
    for (const at of upTo(100)) own.client.lock("a", at < 8 ? { waitMs: 500 } : {}).catch(() => (failed += 1));
    await world.clock.advance(6_000);
    // The first failure alone shows no outage, so one more caller sends its request.
    expect(failed).to.be.at.least(99);
  });

  it("continues after callers that fail alone", async () => {
    const send = own.request.bind(own);
    const rejected = ["/lease", "/keys"];
    own.request = async (request) => {
      if (!request.path.startsWith(rejected[0] ?? "none")) return await send(request);
      rejected.shift();
      const problem = new TextEncoder().encode(JSON.stringify({ status: 403, code: "FORBIDDEN", detail: "no" }));
      return new CompleteResponse(403, new Map([["content-type", "application/problem+json"]]), problem);
    };
    const states = (await burst(30)).map(stateOf);
    expect(states).to.deep.equal(["FORBIDDEN", "FORBIDDEN", "holds", ...upTo(27).map(() => "waits")]);
  });

  it("polls once for all without a watch, and ends when the client closes", async () => {
    own.rejectsWatches = true;
    await warningsDuring(async () => {
      const first = await other.client.lock("a");
      const callers = await burst(40);
      await first.release();
      await world.clock.advance(3_000);
      expect(callers.map(stateOf)).to.deep.equal(upTo(40).map((at) => (at === 0 ? "holds" : "waits")));
      expect(count(/^GET \/keys/)).to.be.at.most(4);
      own.client.close();
      await world.clock.advance(60_000); // Repeated failures are reported later.
      expect(new Set(callers.slice(1).map(stateOf))).to.deep.equal(new Set(["CONNECTION_LOST"]));
    });
  });
});

describe("the crowds of several clients at one lock", () => {
  useNode();

  /** Removes callers in one of the ways in which a key can end. `callers` has one for each key, oldest first. */
  async function removeSome(callers: Caller[], random: Random): Promise<void> {
    const at = random.below(random.pick([3, 25, callers.length])) % callers.length;
    const way = random.pick(["leave", "leave", "delete", "revoke"]);
    const removed = callers.splice(at, way === "delete" ? 3 : 1);
    const waiters = removed.filter(({ lock }) => lock === undefined);
    const removedKeys = (await keys()).slice(at, at + removed.length);
    const { client } = other;
    if (way === "delete") await client.txn({ then: removedKeys.map((key) => ({ delete: { key } })) });
    else if (way === "revoke") await client.leases.revoke((await client.getItem(removedKeys[0] ?? ""))?.lease ?? "");
    else {
      removed[0]?.cancellation.abort();
      await removed[0]?.lock?.release();
    }
    await world.clock.settle();
    expect(waiters.filter(({ lock }) => lock !== undefined)).to.deep.equal([]);
  }

  for (const numbers of [[1], [3], [1, 2, 20]]) {
    it(`follow the model with ${numbers.join(", ")} holders, seed ${testSeed}`, async () => {
      const random = new Random(testSeed + numbers.length + Math.max(...numbers));
      const processes = [own, other, world.add()];
      const callers: Caller[] = [];
      for (let step = 0; step < 60 || callers.length > 0; step++) {
        const process = random.pick(processes);
        if (step < 60 && random.below(60) >= callers.length) {
          const options = { holders: random.pick(numbers), ttl: "1h" };
          callers.push(...(await burst(step === 0 ? 25 : random.pick([1, 2, 20]), options, process)));
        } else if (process !== other && random.below(5) === 0) {
          // The watch misses these changes, and resumes.
          process.disconnect();
          const [key] = await keys();
          await other.client.delete(key ?? "");
          callers.shift();
          process.reconnect();
          await world.clock.advance(3_000);
        } else await removeSome(callers, random);
        expect(callers.map(stateOf)).to.deep.equal(
          callers.map(({ holders }, at) => (at < holders ? "holds" : "waits")),
        );
      }
    });
  }
});
