/**
 * @module
 * The client's writes over connections that fail at any time, against the real state machine. Every reported outcome is
 * true, and no write is executed twice.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { StoreClient } from "../../../src/client/store-client.ts";
import { NodeTransport } from "../../../src/client/transport/node-transport.ts";
import {
  Cancellation,
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportResponse,
} from "../../../src/client/transport/transport.ts";
import { FakeNode } from "../../support/server/fake-node.ts";

const writesAtOnce = 100;
const rounds = 4;
const responseBytesMax = 10_000;
const elevenMinutes = 11 * 60 * 1000;

/** When a late request arrives: at once, with the next attempt of its write, after that attempt, or when all writes have ended. */
const deliveryTimes = ["now", "withNext", "afterNext", "last"] as const;
type DeliveryTime = (typeof deliveryTimes)[number];

/** Loses requests and responses, and delivers some requests late or twice. */
class LossyTransport implements Transport {
  readonly protocols = ["http:"] as const;
  /** The number of session writes whose responses were lost. */
  lostInSession = 0;
  readonly #inner = new NodeTransport();
  readonly #random: Random;
  readonly #held = new Set<{ readonly requested: TransportRequest; readonly view: DeliveryTime }>();
  #late: Promise<unknown>[] = [];

  constructor(seed: number) {
    this.#random = new Random(seed);
  }

  async request(requested: TransportRequest): Promise<TransportResponse> {
    // Without a session there would be nothing to test for some seconds.
    if (requested.path === "/session") return await this.#inner.request(requested);
    const fate = this.#random.below(10);
    if (fate === 0) throw new TransportError("it was never sent", false);
    if (fate === 1) {
      this.#deliverLate(requested);
      throw new TransportError("it was held up", true);
    }
    this.#release("withNext", requested.path);
    const response = await this.#inner.request(requested);
    this.#release("afterNext", requested.path);
    if (fate === 2 && response.status < 300) this.#deliverLate(requested);
    if (fate !== 3) return response;
    await response.whole(responseBytesMax);
    if ("balsa-session" in requested.headers) this.lostInSession += 1;
    throw new TransportError("the answer was lost", true);
  }

  close(): void {
    this.#inner.close();
  }

  /** Delivers the held requests, and resolves when none is in flight. */
  async settle(): Promise<void> {
    for (const { requested } of this.#held) this.#deliver(requested);
    this.#held.clear();
    await Promise.all(this.#late);
    this.#late = [];
  }

  #deliverLate(requested: TransportRequest): void {
    const view = deliveryTimes[this.#random.below(deliveryTimes.length)] ?? "now";
    if (view === "now") this.#deliver(requested);
    else this.#held.add({ requested, view });
  }

  #release(view: DeliveryTime, path: string): void {
    for (const held of this.#held) {
      if (held.view !== view || held.requested.path !== path) continue;
      this.#held.delete(held);
      this.#deliver(held.requested);
    }
  }

  #deliver(requested: TransportRequest): void {
    const deliver = async (): Promise<void> => {
      const response = await this.#inner.request({ ...requested, cancellation: new Cancellation() });
      await response.whole(responseBytesMax);
    };
    this.#late.push(deliver());
  }
}

async function outcomeOf(write: Promise<unknown>): Promise<string> {
  try {
    await write;
    return "applied";
  } catch (cause) {
    if (cause instanceof BalsaError) return cause.outcome;
    throw cause;
  }
}

const timesPossible: Readonly<Record<string, readonly number[]>> = {
  applied: [1],
  unknown: [0, 1],
  "not-applied": [0],
};

describe("a client whose connections fail", () => {
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start({ connectionsMax: 1000 });
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  for (const seed of [1, 2, 3]) {
    it(`has no write executed twice, and reports true outcomes: seed ${seed}`, async () => {
      const transport = new LossyTransport(seed);
      const client = new StoreClient({ endpoints: [`127.0.0.1:${node.port}`], timeoutMs: 1_000 }, transport);
      for (let round = 0; round < rounds; round++) {
        const keys = Array.from({ length: writesAtOnce }, (_, at) => `${round}/${at}`);
        const outcomes = await Promise.all(keys.map((key) => outcomeOf(client.put(key, "1"))));
        await transport.settle();
        for (const [at, key] of keys.entries()) {
          const times = node.view.read(Buffer.from(key)).record?.version ?? 0;
          expect(timesPossible[outcomes[at] ?? ""], `${key} is ${outcomes[at]}`).to.include(times);
        }
        // As if the program had been paused: the cluster may forget all sessions.
        node.view.timeMs += elevenMinutes;
      }
      client.close();
      expect(transport.lostInSession).to.be.above(0);
    });
  }
});
