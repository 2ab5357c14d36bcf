/**
 * @module
 * Keep-alives share requests, also at a slow node, and a batch that fails costs no lease.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { PassThrough } from "node:stream";
import { scheduler } from "node:timers/promises";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { batchType, encodeFrames, FrameReader } from "../../../../src/base/batch/frames.ts";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import { Batcher } from "../../../../src/client/transport/batcher.ts";
import { CompleteResponse } from "../../../../src/client/transport/complete-response.ts";
import {
  TransportError,
  type TransportRequest,
  type TransportResponse,
} from "../../../../src/client/transport/transport.ts";
import { type FakeClock, fakeClocks } from "../../../support/fake-clock.ts";

type Respond = (request: TransportRequest) => Promise<TransportResponse>;

/** The first keep-alives of a crowd go alone. */
const lone = 8;
const json = new Map([["content-type", "application/json"]]);
const page = (status: number, body = "") => Promise.resolve(new CompleteResponse(status, json, Buffer.from(body)));
const silence: Respond = ({ cancellation }) =>
  new Promise((_, reject) => cancellation.onEnd(() => reject(new TransportError("cancelled", true))));
const headsOf = ({ body }: TransportRequest) =>
  [...new FrameReader().read(body ?? Buffer.alloc(0))].map(({ head }) => head);

function resultOf(target: string): [status: number, body: Buffer] {
  const id = /\/lease\/(\w+)/.exec(target)?.[1];
  if (id === "gone") return [404, Buffer.from('{"code":"LEASE_NOT_FOUND","outcome":"not-applied"}')];
  return [200, Buffer.from(JSON.stringify({ id, ttlMs: 10_000 }))];
}

describe("concurrent keep-alives", () => {
  const storage = new AsyncLocalStorage<string>();
  const useFakeClock = fakeClocks();
  let clock: FakeClock;
  let client: BalsaClient;
  let sent: (TransportRequest & { readonly context: string | undefined })[];
  let diskMs: number;
  let onBatch: Respond;
  let onAlone: Respond;

  const disk = () => new Promise((resolve) => setTimeout(resolve, diskMs));
  const batches = () => sent.filter(({ path }) => path === "/batch");
  const renew = (id: number | string) =>
    storage
      .run(`caller ${id}`, () => client.leases.keepAlive(String(id), { timeoutMs: 7_500 }))
      .then(
        (lease) => lease.id,
        ({ code }) => code,
      );
  const ids = (count: number) => Array.from({ length: count }, (_, id) => String(id));

  const serveBatch: Respond = (request) => {
    const chunks = new PassThrough();
    const frames = headsOf(request).map((head, index) => {
      const [status, body] = resultOf(head);
      return { head: `${index}\n${status}\nContent-Type\napplication/json`, body };
    });
    void disk().then(() => chunks.end(encodeFrames(frames)));
    const headers = new Map([["content-type", batchType]]);
    return Promise.resolve({ status: 200, headers, chunks, whole: () => expect.fail() });
  };

  async function pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 50) {
      for (let turn = 0; turn < 4; turn++) await scheduler.yield();
      clock.tick(50);
    }
  }

  async function renewAll(leases: readonly string[], ms = 500): Promise<unknown[]> {
    const results = leases.map(renew);
    await pass(ms);
    return await Promise.all(results);
  }

  beforeEach(() => {
    clock = useFakeClock();
    [sent, diskMs, onBatch] = [[], 1, serveBatch];
    onAlone = async ({ path }) => {
      await disk();
      const [status, body] = resultOf(path);
      return new CompleteResponse(status, json, body);
    };
    client = storage.run("client", () => {
      const batcher = new Batcher((request) => {
        sent.push({ ...request, context: storage.getStore() });
        return (request.path === "/batch" ? onBatch : onAlone)(request);
      });
      const transport = { protocols: ["http:"], request: batcher.request.bind(batcher), close: () => batcher.close() };
      return new BalsaClient({ endpoints: ["node.test"], repeatWrites: false }, transport);
    });
  });

  afterEach(() => {
    client.close();
    storage.disable();
  });

  it("fill batches in the client's context, and one lease's failure fails no other", async () => {
    expect(await renewAll([...ids(647), "gone"])).to.deep.equal([...ids(647), "LEASE_NOT_FOUND"]);
    expect(sent.map(({ context }) => context)).to.deep.equal([
      ...ids(lone).map((id) => `caller ${id}`),
      ...Array(10).fill("client"),
    ]);
    expect(sent.every(({ isKeepAlive }) => isKeepAlive)).to.equal(true);
  });

  it("leave in the same event-loop iteration unless they are a crowd, also after one", async () => {
    for (const _ of ["before", "after"]) {
      sent = [];
      const results = ids(lone).map(renew);
      await new Promise((resolve) => process.nextTick(resolve));
      expect(sent).to.have.length(lone);
      await renewAll(ids(100));
      await Promise.all(results);
    }
  });

  it("fill whole batches while a crowd continues", async () => {
    await renewAll(ids(64), 150);
    sent = [];
    await renewAll(ids(64), 150);
    expect(sent).to.have.length(1);
  });

  it("share no batch with a write, and wait for none", async () => {
    const serve = onAlone;
    onAlone = (request) => (request.method === "PUT" ? silence : serve)(request);
    for (const key of ids(3)) client.put(key, "v").catch(() => undefined);
    expect(await renewAll(ids(12))).to.deep.equal(ids(12));
    expect(batches().flatMap(headsOf).join()).to.include("keepalive").and.not.include("PUT");
  });

  it("take a few requests a second at a slow node, and cancel none", async () => {
    diskMs = 1_500;
    const results = [];
    for (const step of ids(40)) {
      results.push(...ids(5).map((id) => renew(`${step}_${id}`)));
      await pass(50);
    }
    await pass(4_000);
    expect(await Promise.all(results)).not.to.include("TIMEOUT");
    expect(sent.length).to.be.within(8, lone + 25);
    expect(sent.filter(({ cancellation }) => cancellation.reason !== undefined)).to.have.length(0);
  });

  const failures: Record<string, Respond> = {
    "an older node": () => page(400, '{"code":"BAD_REQUEST","outcome":"not-applied"}'),
    "a node without memory for bodies": () => page(503, '{"code":"OVERLOADED","outcome":"not-applied"}'),
    "a proxy that closes the connection": () => Promise.reject(new TransportError("socket hang up", true)),
    ...Object.fromEntries(
      [200, 302, 403, 404, 405, 429, 502].map((status) => [`a page ${status}`, () => page(status)]),
    ),
  };
  for (const [name, failure] of Object.entries(failures))
    it(`go alone after ${name}, in their callers' contexts, and try a batch again later`, async () => {
      onBatch = failure;
      for (const _ of ["rejected", "paused"]) expect(await renewAll(ids(12))).to.deep.equal(ids(12));
      expect(batches()).to.have.length(1);
      for (const { path, context } of sent.filter((each) => each.path !== "/batch"))
        expect(context).to.equal(`caller ${path.split("/")[2]}`);
      onBatch = serveBatch;
      clock.tick(10_000);
      sent = [];
      await renewAll(ids(12));
      expect(sent).to.have.length(lone + 1);
    });

  it("are renewed by their hedges behind a proxy that starts to hold batches", async () => {
    await renewAll(ids(12));
    onBatch = silence;
    for (const _ of ["first", "second"]) expect(await renewAll(ids(12), 1_500)).to.deep.equal(ids(12));
  });

  it("stay in batches after one lost connection, and after an outage", async () => {
    await renewAll(ids(12));
    for (const wasSent of [true, false, false]) {
      onBatch = () => {
        onBatch = serveBatch;
        return Promise.reject(new TransportError("reset", wasSent));
      };
      expect(await renewAll(ids(12))).to.deep.equal(ids(12));
    }
    sent = [];
    await renewAll(ids(12));
    expect(sent).to.have.length(lone + 1);
  });

  it("all get a hedge at once when their connections are silent, although there are more than may be in flight", async () => {
    await renewAll(ids(12));
    const serve = onAlone;
    [onAlone, onBatch] = [silence, silence];
    const results = ids(500).map(renew);
    await pass(500);
    [onAlone, onBatch] = [serve, serveBatch];
    let renewed = 0;
    for (const result of results) void result.then(() => renewed++);
    await pass(1_300);
    expect(renewed).to.equal(500);
  });
});
