/**
 * @module
 * The shared watches of a client, while new names arrive faster than a node reads its history.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { sleep } from "../../../../src/base/async/timer.ts";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import type { TransportRequest, TransportResponse } from "../../../../src/client/transport/transport.ts";
import { memoryAddress } from "../../../../src/testing/config.ts";
import { ManualClock } from "../../../../src/testing/manual-clock.ts";
import { MemoryNode } from "../../../../src/testing/memory-node.ts";
import { MemoryTransport } from "../../../../src/testing/memory-transport.ts";

const replayMs = 500;
const nameEveryMs = 50;

class SlowHistory extends MemoryTransport {
  /** A watch that has to read this revision from the history is accepted at once, and then silent for `replayMs`. */
  largeRevision = 0;
  watchesPeak = 0;
  readonly #watches: TransportRequest[] = [];

  get opened(): number {
    return this.#watches.length;
  }

  get open(): number {
    return this.#watches.filter(({ cancellation }) => cancellation.reason === undefined).length;
  }

  override async request(request: TransportRequest): Promise<TransportResponse> {
    if (!request.path.startsWith("/watch")) return await super.request(request);
    this.#watches.push(request);
    this.watchesPeak = Math.max(this.watchesPeak, this.open);
    const response = await super.request(request);
    if (Number(/since=(\d+)/.exec(request.path)?.[1]) >= this.largeRevision) return response;
    const replay = sleep(replayMs, undefined, { clock: this.clock });
    async function* chunks(): AsyncGenerator<Uint8Array> {
      await replay;
      yield* response.chunks;
    }
    const { status, headers } = response;
    return { status, headers, chunks: chunks(), whole: (bytesMax) => response.whole(bytesMax) };
  }
}

describe("a shared watch, while names change faster than the history is read", () => {
  let clock: ManualClock;
  let node: MemoryNode;
  let transport: SlowHistory;
  let other: BalsaClient;
  let app: BalsaClient;

  beforeEach(async () => {
    clock = new ManualClock(0);
    node = new MemoryNode(clock);
    await node.start();
    const endpoints = [`http://${memoryAddress}`];
    other = new BalsaClient({ endpoints }, new MemoryTransport(node, clock));
    transport = new SlowHistory(node, clock);
    app = new BalsaClient({ endpoints }, transport);
  });

  afterEach(async () => {
    app.close();
    other.close();
    await clock.settle();
    node.stop();
  });

  async function writeLargeRevision(): Promise<void> {
    await clock.advance(0);
    transport.largeRevision = (await other.put("unrelated", "")).revision;
  }

  let names = 0;
  async function churn(forMs: number, use: (name: string) => Promise<unknown>): Promise<void> {
    for (let ms = 0; ms < forMs; ms += nameEveryMs) {
      await use(`name-${names++}/`);
      await clock.advance(nameEveryMs);
    }
  }

  it("grants a free lock", async () => {
    const held = await other.lock("stock");
    let isGranted = false;
    void app.lock("stock").then(() => (isGranted = true));
    await writeLargeRevision();
    await churn(2 * nameEveryMs, (name) => app.lock(name));
    await held.release();
    await churn(replayMs, (name) => app.lock(name));
    expect(isGranted).to.equal(true);
  });

  it("delivers each change once, to old and new maps, over at most three connections", async () => {
    const seen: unknown[] = [];
    (await app.follow("old/")).onChange((_, value) => seen.push(value));
    await writeLargeRevision();
    await churn(2 * nameEveryMs, (name) => app.follow(name));
    const young = await app.follow("young/");
    await other.putAll({ "old/n": "1", "young/n": "1" });
    await churn(nameEveryMs, (name) => app.follow(name));
    expect([seen, young.get("n")], "a new map does not wait for the old one").to.deep.equal([[], 1]);
    await other.put("old/n", "2");
    await churn(replayMs, (name) => app.follow(name));
    expect(seen).to.deep.equal([1, 2]);
    expect(transport.watchesPeak).to.be.at.most(3);
  });

  it("delivers while every read of the history is slow", async () => {
    const maps = [await app.follow("a/")];
    const use = async (name: string): Promise<void> => {
      await writeLargeRevision();
      await app.follow(name);
    };
    await churn(2 * nameEveryMs, use);
    maps.push(await app.follow("b/"));
    await churn(2 * nameEveryMs, use);
    await other.putAll({ "a/n": "1", "b/n": "1" });
    await churn(3 * replayMs, use);
    expect(maps.map((map) => map.get("n"))).to.deep.equal([1, 1]);
  });

  it("returns to one connection once it has caught up, even without a change, and keeps that", async () => {
    await app.follow("quiet/");
    await writeLargeRevision();
    await churn(2 * nameEveryMs, (name) => app.follow(name));
    expect(transport.open).to.equal(2);
    await clock.advance(replayMs);
    const { opened } = transport;
    expect(transport.open).to.equal(1);
    await other.put("quiet/n", "1");
    await clock.advance(10_000);
    expect(transport.opened).to.equal(opened);
  });
});
