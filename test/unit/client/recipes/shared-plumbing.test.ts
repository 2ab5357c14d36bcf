/**
 * @module
 * What the tasks of one client share, seen from its transport.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { sleep } from "../../../../src/base/async/timer.ts";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import {
  TransportError,
  type TransportRequest,
  type TransportResponse,
} from "../../../../src/client/transport/transport.ts";
import { memoryAddress } from "../../../../src/testing/config.ts";
import { ManualClock } from "../../../../src/testing/manual-clock.ts";
import { MemoryNode } from "../../../../src/testing/memory-node.ts";
import { MemoryTransport } from "../../../../src/testing/memory-transport.ts";
import { warningsDuring } from "../../../support/warnings.ts";

class ObservedTransport extends MemoryTransport {
  /** Like a node of an earlier release. */
  rejectsPostWatch = false;
  /** The body of the transaction that was held back, once `holdsTxn` has caught one. */
  held: string | undefined;
  holdsTxn = false;
  listingDelayMs = 0;
  requestsPeak = 0;
  watchesPeak = 0;
  grants = 0;
  #requests = 0;
  #watches: TransportRequest[] = [];

  override async request(request: TransportRequest): Promise<TransportResponse> {
    const isWatch = request.path.startsWith("/watch");
    if (request.path === "/lease") this.grants += 1;
    if (request.path === "/txn" && this.holdsTxn) {
      this.held ??= new TextDecoder().decode(request.body);
      throw new TransportError("the connection broke", true);
    }
    if (request.path.startsWith("/keys") && this.listingDelayMs > 0)
      await sleep(this.listingDelayMs, undefined, { clock: this.clock });
    if (isWatch && request.method === "POST" && this.rejectsPostWatch)
      return await super.request({ ...request, method: "PUT" });
    if (isWatch) {
      this.#watches = [...this.#watches.filter(({ cancellation }) => cancellation.reason === undefined), request];
      this.watchesPeak = Math.max(this.watchesPeak, this.#watches.length);
    }
    this.requestsPeak = Math.max(this.requestsPeak, ++this.#requests);
    return await super.request(request).finally(() => this.#requests--);
  }
}

describe("the tasks of one client", () => {
  let clock: ManualClock;
  let node: MemoryNode;
  let transport: ObservedTransport;
  let admin: BalsaClient;
  let client: BalsaClient;

  beforeEach(async () => {
    clock = new ManualClock(0);
    node = new MemoryNode(clock);
    await node.start();
    const endpoints = [`http://${memoryAddress}`];
    admin = new BalsaClient({ endpoints }, new MemoryTransport(node, clock));
    const prefixes = ["balsa/singleton/mine", "mine/"];
    const { token } = await admin.tokens.create("narrow", { read: prefixes, write: prefixes });
    transport = new ObservedTransport(node, clock);
    client = new BalsaClient({ endpoints, token }, transport);
  });

  afterEach(async () => {
    client.close();
    admin.close();
    await clock.settle();
    node.stop();
  });

  const keyCount = async (): Promise<number> => (await admin.keysPage({ prefix: "balsa/" })).items.length;

  it("share one lease and a few connections, even hundreds, with a narrow token @slow", async () => {
    let turns = 0;
    const tasks = Array.from({ length: 520 }, (_, at) => client.singleton(`mine${at}`, () => turns++));
    await clock.advance(0);
    expect([turns, transport.grants]).to.deep.equal([520, 1]);
    await Promise.all(tasks.map((task) => task.stop()));
    expect(await keyCount()).to.equal(0);
    expect(transport.requestsPeak).to.be.at.most(10);
    expect(transport.watchesPeak).to.be.at.most(3);
  }).timeout(60_000);

  it("end up to 32 jobs at a time", async () => {
    const observed = new ObservedTransport(node, clock);
    const own = new BalsaClient({ endpoints: [`http://${memoryAddress}`] }, observed);
    const queue = own.queue("q");
    await queue.addMany(Array.from({ length: 50 }, (_, value) => ({ value })));
    const { promise: mayEnd, resolve } = Promise.withResolvers<void>();
    const worker = queue.work((_, job) => mayEnd.then(() => job.done()), { concurrency: 50 });
    await clock.advance(0);
    resolve();
    await clock.advance(0);
    await worker.stop();
    own.close();
    expect(observed.requestsPeak).to.be.within(32, 42);
  });

  it("wait for their requests' turn while the cluster responds, however slowly, and not in an outage", async () => {
    const followMany = () => Promise.allSettled(Array.from({ length: 100 }, () => client.follow("mine/")));
    transport.listingDelayMs = 3_000;
    const slow = followMany();
    await clock.advance(45_000);
    expect((await slow).filter(({ status }) => status === "rejected")).to.deep.equal([]);
    transport.listingDelayMs = 0;
    transport.disconnect();
    const failing = followMany();
    await warningsDuring(() => clock.advance(45_000));
    expect((await failing).filter(({ status }) => status === "fulfilled")).to.deep.equal([]);
  });

  it("watch each target by itself after a watch of several is rejected", async () => {
    transport.rejectsPostWatch = true;
    const maps = await Promise.all(["a", "b", "c"].map((name) => client.follow(`mine/${name}/`)));
    await admin.putAll({ "mine/a/n": "1", "mine/b/n": "2", "mine/c/n": "3" });
    await clock.advance(0);
    expect(maps.map((map) => map.connected && map.get("n"))).to.deep.equal([1, 2, 3]);
  });

  it("delete a key whose put commits after its task has stopped", async () => {
    client.singleton("mine-keeps-the-lease", () => undefined);
    await clock.advance(0);
    transport.holdsTxn = true;
    const task = client.singleton("mine", () => undefined);
    await clock.advance(0);
    transport.holdsTxn = false;
    await task.stop();
    await clock.advance(0);
    await admin.txnJson(transport.held ?? "");
    expect(await keyCount()).to.equal(2);
    await clock.advance(1_000);
    expect(await keyCount()).to.equal(1);
  });
});
