/**
 * @module
 * Each recipe makes progress on a slow link or disk, past a request without a response, and in an app that blocks its
 * event loop. So do crowds of callers at many locks, which share the client's calls in flight.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { Clock } from "../../../../src/base/async/clock.ts";
import type { LockOptions } from "../../../../src/client/check/call-options.ts";
import { BalsaClient } from "../../../../src/client/index.ts";
import { KeepAliveBatcher } from "../../../../src/client/transport/keep-alive-batcher.ts";
import {
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportResponse,
} from "../../../../src/client/transport/transport.ts";
import { memoryAddress } from "../../../../src/testing/config.ts";
import { SimulatedProcesses } from "../../../support/client/simulated-processes.ts";

/** A process with the keep-alives of Node.js, and a network and an event loop that run on the manual clock. */
class App implements Transport {
  readonly protocols = ["http:"];
  readonly clock: Clock;
  readonly client: BalsaClient;
  oneWayMs = 1;
  /** How long the node takes for each write. */
  writeMs = 0;
  /** The next request whose path matches gets no response. */
  silent: RegExp | undefined;
  readonly #world: SimulatedProcesses;
  readonly #network: Transport;
  readonly #keepAlives: KeepAliveBatcher;
  /** What waits for the end of a synchronous step. Undefined between steps. */
  #blocked: Record<"requests" | "timers" | "responses", (() => void)[]> | undefined;

  constructor(world: SimulatedProcesses) {
    const { clock } = world;
    const send = (request: TransportRequest) => this.#send(request);
    this.#world = world;
    this.#network = world.add();
    this.#keepAlives = new KeepAliveBatcher(send, send);
    this.clock = {
      now: () => clock.now(),
      monotonic: () => clock.monotonic(),
      setTimer: (ms, callback) => {
        let isCancelled = false;
        const timer = clock.setTimer(ms, () => this.#whenFree("timers", () => isCancelled || callback()));
        const cancel = (): void => {
          isCancelled = true;
          timer.cancel();
        };
        const handle = { cancel, ref: () => handle, unref: () => handle };
        return handle;
      },
    };
    this.client = new BalsaClient({ endpoints: [`http://${memoryAddress}`] }, this);
  }

  request(request: TransportRequest): Promise<TransportResponse> {
    return request.isKeepAlive === true ? this.#keepAlives.request(request) : this.#send(request);
  }

  close(): void {
    this.#keepAlives.close();
  }

  /** Blocks, and then runs one event-loop iteration. What that defers to the next one waits for the next step. */
  async step(ms: number): Promise<void> {
    const blocked = { requests: [], timers: [], responses: [] };
    this.#blocked = blocked;
    await this.#world.clock.advance(ms);
    this.#blocked = undefined;
    for (const action of Object.values<(() => void)[]>(blocked).flat()) {
      action();
      await new Promise((resolve) => process.nextTick(resolve));
    }
  }

  #whenFree(kind: "requests" | "timers" | "responses", action: () => void): void {
    if (this.#blocked === undefined) action();
    else this.#blocked[kind].push(action);
  }

  async #send(request: TransportRequest): Promise<TransportResponse> {
    if (this.silent?.test(request.path) === true) {
      this.silent = undefined;
      return await new Promise((_, reject) => request.cancellation.onEnd(() => reject(new TransportError("", true))));
    }
    const wait = (ms: number) => new Promise<void>((resolve) => this.#world.clock.setTimer(ms, resolve));
    const isWrite = request.method !== "GET" && request.isStream !== true;
    await new Promise<void>((resolve) => this.#whenFree("requests", resolve));
    await wait(this.oneWayMs + (isWrite ? this.writeMs : 0));
    const response = await this.#network.request(request);
    await wait(this.oneWayMs);
    await new Promise<void>((resolve) => this.#whenFree("responses", resolve));
    return response;
  }
}

type Work = (lost: AbortSignal) => Promise<void>;

interface Recipe {
  /** How many runs of `work` overlap. */
  readonly slots: number;
  /** How many runs there are at least, if one call fails. */
  readonly runs: number;
  /** The time until all slots are used: in round trips, and with one silent request. */
  readonly roundTrips: number;
  readonly silenceMs: number;
  readonly start: (client: BalsaClient, work: Work) => unknown;
}

const ignore = (): void => undefined;
const callers = (options: LockOptions) => (client: BalsaClient, work: Work) =>
  Array.from({ length: 6 }, () => client.lock("a", options, ({ lost }) => work(lost)).catch(ignore));
const taskOptions = { ttl: "10s", onError: ignore };

const recipes: Record<string, Recipe> = {
  "a lock": { slots: 1, runs: 5, roundTrips: 2, silenceMs: 1_100, start: callers({ waitMs: 600_000 }) },
  "a semaphore": { slots: 4, runs: 5, roundTrips: 2, silenceMs: 1_100, start: callers({ holders: 4 }) },
  "a held lease": {
    ...{ slots: 1, runs: 1, roundTrips: 1, silenceMs: 6_000 },
    start: async ({ leases }, work) => work((await leases.hold("10s").catch(() => leases.hold("10s"))).lost),
  },
  "a singleton": {
    ...{ slots: 1, runs: 1, roundTrips: 4, silenceMs: 8_000 },
    start: (client, work) => client.singleton("a", ({ signal }) => work(signal), taskOptions),
  },
  "a queue's worker": {
    ...{ slots: 4, runs: 6, roundTrips: 5, silenceMs: 8_000 },
    start: (client, work) =>
      client.queue("a").work((_, { signal }) => work(signal), { ...taskOptions, concurrency: 4 }),
  },
};

interface Condition {
  readonly oneWayMs?: number;
  readonly writeMs?: number;
  readonly silent?: RegExp;
  readonly stepMs?: number;
}

const conditions: Record<string, Condition> = {
  "with a round trip of 200 ms": { oneWayMs: 100 },
  "with 1.5 s for each write": { writeMs: 1_500 },
  "if a request for a lease gets no response": { silent: /^\/lease$/ },
  "if the first request after that gets no response": { silent: /^\/(txn|lease\/)/ },
  "if a keep-alive gets no response": { silent: /keepalive$/ },
  "in synchronous steps of 2.6 s": { stepMs: 2_600 },
  "in synchronous steps of 3.3 s": { stepMs: 3_300 },
};

for (const [name, { slots, runs, roundTrips, silenceMs, start }] of Object.entries(recipes)) {
  describe(`${name} uses its slots, keeps them for three times its ttl, and finishes`, () => {
    let world: SimulatedProcesses;
    let app: App;

    beforeEach(async () => {
      world = await SimulatedProcesses.start(Date.UTC(2030, 0));
      app = new App(world);
      const queue = world.add().client.queue("a");
      await queue.addMany(Array.from({ length: 6 }, (_, value) => ({ value })));
    });

    afterEach(() => {
      app.client.close();
      return world.close();
    });

    for (const [title, { oneWayMs = 1, writeMs = 0, silent, stepMs }] of Object.entries(conditions)) {
      it(title, async () => {
        Object.assign(app, { oneWayMs, writeMs, silent });
        const signals: AbortSignal[] = [];
        let finish = ignore;
        const finished = new Promise<void>((resolve) => (finish = resolve));
        start(app.client, (lost) => {
          signals.push(lost);
          return finished;
        });
        await world.clock.advance(silent === undefined ? roundTrips * (2 * oneWayMs + writeMs) : silenceMs);
        expect(signals).to.have.length(slots);

        if (stepMs === undefined) await world.clock.advance(30_000);
        else for (let ms = 0; ms < 30_000; ms += stepMs) await app.step(stepMs);
        expect(signals.map(({ reason }) => reason)).to.deep.equal(Array(slots).fill(undefined));
        expect(app.silent).to.equal(undefined);

        finish();
        await world.clock.advance(5_000 + 10 * writeMs);
        expect(signals.length).to.be.at.least(runs);
      });
    }
  });
}

/** A client whose calls are counted until they settle. */
class Scene {
  readonly app: App;
  readonly failures: string[] = [];
  readonly #world: SimulatedProcesses;
  #open = 0;
  #isOver = false;

  private constructor(world: SimulatedProcesses) {
    this.#world = world;
    this.app = new App(world);
  }

  static async run({ oneWayMs = 1, writeMs = 0, silent }: Condition, body: (scene: Scene) => Promise<void>) {
    const world = await SimulatedProcesses.start(Date.UTC(2030, 0));
    const scene = new Scene(world);
    await world.add().client.put("plain", "value");
    Object.assign(scene.app, { oneWayMs, writeMs, silent });
    try {
      await body(scene);
    } finally {
      scene.#isOver = true;
      scene.app.client.close();
      await world.close();
    }
  }

  track(call: Promise<unknown>): void {
    this.#open += 1;
    void call.catch((cause: unknown) => this.failures.push(String(cause))).finally(() => (this.#open -= 1));
  }

  /** Repeats the call in `count` loops, until the scene ends. */
  loop(count: number, call: () => Promise<unknown>): void {
    const repeat = async (): Promise<void> => {
      while (!this.#isOver) await call().catch((cause: unknown) => this.failures.push(String(cause)));
    };
    for (let at = 0; at < count; at++) void repeat();
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.app.clock.setTimer(ms, resolve));
  }

  advance(ms: number): Promise<void> {
    return this.#world.clock.advance(ms);
  }

  /** Advances until the tracked calls have settled, which they must within `secondsMax`. */
  async finish(secondsMax: number, onSecond: (seconds: number) => unknown = ignore): Promise<void> {
    for (let seconds = 0; seconds < secondsMax && this.#open > 0; seconds++) {
      await onSecond(seconds);
      await this.advance(1_000);
    }
    expect(this.#open).to.equal(0);
  }
}

const slowDisk = { writeMs: 1_500 };
const onSlowDisk: Record<string, Condition> = { "with 1.5 s for each write": slowDisk };

const crowds = [
  ...[1, 40].flatMap((locks) => [1, 20].map((holders) => ({ locks, size: 30, holders, conditions }))),
  // These have several times more requests than the client has slots.
  { locks: 100, size: 10, holders: 1, conditions: onSlowDisk },
  { locks: 200, size: 3, holders: 1, conditions: onSlowDisk },
  { locks: 600, size: 1, holders: 1, conditions: onSlowDisk },
  { locks: 100, size: 10, holders: 5, conditions: onSlowDisk },
  { locks: 70, size: 12, holders: 20, conditions: onSlowDisk },
];

for (const { locks, size, holders, conditions } of crowds) {
  const tag = locks > 1 ? " @slow" : "";

  describe(`${size} callers at each of ${locks} locks with ${holders} holders are admitted, and a get succeeds meanwhile${tag}`, () => {
    for (const [title, condition] of Object.entries(conditions)) {
      it(title, async function () {
        this.timeout(120_000);
        await Scene.run(condition, async (scene) => {
          const { app, failures } = scene;
          let reads = 0;
          for (let at = 0; at < size * locks; at++)
            scene.track(app.client.lock(`tenant/${at % locks}`, { holders }, () => scene.pause(50)));
          await scene.finish(3_000, async (seconds) => {
            scene.track(app.client.getText("plain").then((text) => (reads += Number(text === "value"))));
            if (condition.stepMs !== undefined && seconds === 1) await app.step(condition.stepMs);
          });
          // The silent request may fail its own caller.
          expect(failures.length, failures[0]).to.be.at.most(condition.silent === undefined ? 0 : 1);
          expect(failures.filter((failure) => !failure.includes("lock"))).to.deep.equal([]);
          expect(reads).to.be.above(0);
        });
      });
    }
  });
}

describe("beside other calls of its client @slow", function () {
  this.timeout(120_000);

  it("a semaphore uses its 20 slots, while 64 other locks are taken in loops", () =>
    Scene.run({ oneWayMs: 200 }, async (scene) => {
      const { client } = scene.app;
      let [inside, peak] = [0, 0];
      for (let at = 0; at < 64; at++) {
        scene.loop(1, () => client.lock(`user/${at}`, ignore));
        await scene.advance(25);
      }
      const work = async (): Promise<void> => {
        peak = Math.max(peak, ++inside);
        await scene.pause(1_000);
        inside -= 1;
      };
      for (let at = 0; at < 60; at++) scene.track(client.lock("api", { holders: 20 }, work));
      await scene.finish(8);
      expect([peak, scene.failures]).to.deep.equal([20, []]);
    }));

  it("a lock is taken and released, while 200 loops of get fill the client's slots", () =>
    Scene.run({ oneWayMs: 100 }, async (scene) => {
      const { client } = scene.app;
      scene.loop(200, () => client.get("plain"));
      scene.track(client.lock("a", ignore).then(async () => (await client.lock("a")).release()));
      await scene.finish(3);
      expect(scene.failures).to.deep.equal([]);
    }));

  it("a release goes ahead of the requests of 600 other locks", () =>
    Scene.run({}, async (scene) => {
      const { client } = scene.app;
      const held = client.lock("a");
      await scene.advance(10);
      Object.assign(scene.app, slowDisk);
      for (let at = 0; at < 600; at++) client.lock(`tenant/${at}`).catch(ignore);
      await scene.advance(10);
      scene.track((await held).release());
      await scene.finish(4);
      const current = client.keysPage({ prefix: "balsa/lock/a/" });
      await scene.advance(2_000);
      expect((await current).items).to.deep.equal([]);
    }));

  it("200 free locks are taken with a waitMs of 0 on a slow disk", () =>
    Scene.run(slowDisk, async (scene) => {
      for (let at = 0; at < 200; at++) scene.track(scene.app.client.lock(`tenant/${at}`, { waitMs: 0 }, ignore));
      await scene.finish(15);
      expect(scene.failures).to.deep.equal([]);
    }));

  const limits: Record<string, [options: (signal: AbortSignal) => LockOptions, seconds: number]> = {
    // The request that shows whether the lock is free still gets one timeout.
    waitMs: [() => ({ waitMs: 500 }), 6],
    timeoutMs: [() => ({ timeoutMs: 900 }), 1],
    signal: [(signal) => ({ signal }), 1],
  };
  for (const [name, [optionsOf, seconds]] of Object.entries(limits))
    it(`a caller's ${name} holds behind the requests of 1000 other locks`, () =>
      Scene.run(slowDisk, async (scene) => {
        const { client } = scene.app;
        const cancellation = new AbortController();
        for (let at = 0; at < 1_000; at++) client.lock(`tenant/${at}`).catch(ignore);
        scene.track(client.lock("a", optionsOf(cancellation.signal)));
        void scene.pause(900).then(() => cancellation.abort());
        await scene.finish(seconds);
        expect(scene.failures).to.have.length(1);
      }));

  it("callers whose waitMs ends in the client do not fail a caller without a limit", () =>
    Scene.run(slowDisk, async (scene) => {
      const { client } = scene.app;
      for (let at = 0; at < 700; at++) client.lock(`tenant/${at}`).catch(ignore);
      for (const waitMs of [500, 500]) client.lock("a", { holders: 2, waitMs }).catch(ignore);
      scene.track(client.lock("a"));
      await scene.finish(30);
      expect(scene.failures).to.deep.equal([]);
    }));

  it("800 cancelled waiters reject within one timeout", () =>
    Scene.run({}, async (scene) => {
      const { client } = scene.app;
      const cancellation = new AbortController();
      client.lock("a").catch(ignore);
      for (let at = 0; at < 800; at++) scene.track(client.lock("a", { signal: cancellation.signal }));
      await scene.advance(2_000);
      Object.assign(scene.app, slowDisk);
      cancellation.abort();
      await scene.finish(6);
    }));

  it("the waiting requests of 600 locks fail together if nothing gets a response", () =>
    Scene.run({ writeMs: 60_000 }, async (scene) => {
      const { client } = scene.app;
      for (let at = 0; at < 128; at++) client.put("plain", "new", { timeoutMs: 30_000 }).catch(ignore);
      await scene.advance(1);
      for (let at = 0; at < 600; at++) scene.track(client.lock(`tenant/${at}`));
      await scene.advance(4_999);
      expect(scene.failures).to.deep.equal([]);
      await scene.finish(1);
      expect(scene.failures.filter((failure) => failure.includes("before the request was sent"))).to.have.length(600);
    }));
});
