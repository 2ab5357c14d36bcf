/**
 * @module
 * Each recipe makes progress on a slow link, past a request without a response, and in an app that blocks its event loop.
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
    const travel = () => new Promise<void>((resolve) => this.#world.clock.setTimer(this.oneWayMs, resolve));
    await new Promise<void>((resolve) => this.#whenFree("requests", resolve));
    await travel();
    const response = await this.#network.request(request);
    await travel();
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
  readonly silent?: RegExp;
  readonly stepMs?: number;
}

const conditions: Record<string, Condition> = {
  "with a round trip of 200 ms": { oneWayMs: 100 },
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

    for (const [title, { oneWayMs = 1, silent, stepMs }] of Object.entries(conditions)) {
      it(title, async () => {
        Object.assign(app, { oneWayMs, silent });
        const signals: AbortSignal[] = [];
        let finish = ignore;
        const finished = new Promise<void>((resolve) => (finish = resolve));
        start(app.client, (lost) => {
          signals.push(lost);
          return finished;
        });
        await world.clock.advance(silent === undefined ? roundTrips * 2 * oneWayMs : silenceMs);
        expect(signals).to.have.length(slots);

        if (stepMs === undefined) await world.clock.advance(30_000);
        else for (let ms = 0; ms < 30_000; ms += stepMs) await app.step(stepMs);
        expect(signals.map(({ reason }) => reason)).to.deep.equal(Array(slots).fill(undefined));
        expect(app.silent).to.equal(undefined);

        finish();
        await world.clock.advance(5_000);
        expect(signals.length).to.be.at.least(runs);
      });
    }
  });
}
