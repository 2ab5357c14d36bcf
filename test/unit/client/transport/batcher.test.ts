/**
 * @module
 * Which requests the client sends together, and what each learns when its batch fails.
 */

import { PassThrough } from "node:stream";
import { setImmediate as nextIteration } from "node:timers/promises";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { batchType, encodeFrames, FrameReader } from "../../../../src/base/batch/frames.ts";
import { Batcher } from "../../../../src/client/transport/batcher.ts";
import {
  Cancellation,
  TransportError,
  type TransportRequest,
  type TransportResponse,
} from "../../../../src/client/transport/transport.ts";

/** An HTTP request that the batcher has sent. */
interface Sent extends TransportRequest {
  respond(status: number, headers?: Record<string, string>, body?: string): PassThrough;
  fail(error: Error): void;
}

const endpoint = new URL("http://node.test");
const nodeError = '{"code":"BAD_REQUEST","outcome":"not-applied"}';
const batchHeaders = { "content-type": batchType };
const transaction = { method: "POST", path: "/txn", headers: { "balsa-session": "s" } } as const;

function frame(index: number, status: number): Buffer {
  return encodeFrames([{ head: `${index}\n${status}\nETag\n"${index}"`, body: Buffer.alloc(0) }]);
}

function outcomeOf(response: Promise<TransportResponse>): Promise<number | string> {
  return response.then(
    ({ status }) => status,
    (error: TransportError) => (error.sent ? "sent" : "unsent"),
  );
}

describe("the client's batches", () => {
  let sent: Sent[];
  let batcher: Batcher;

  const put = (key: string, changes: Partial<TransportRequest> = {}): Promise<TransportResponse> => {
    const request = { method: "PUT", endpoint, path: `/key/${key}`, headers: {}, background: false } as const;
    return batcher.request({ ...request, cancellation: new Cancellation(), ...changes });
  };
  const paths = (): string[] => sent.map(({ path }) => path);
  const sizes = (): number[] => sent.map(({ body }) => [...new FrameReader().read(body ?? Buffer.alloc(0))].length);

  /** Leaves one request in flight, so that later ones are not alone. */
  async function start(headers: Record<string, string> = { "balsa-batch": "1" }, probed = 400): Promise<void> {
    void put("first");
    const second = put("second");
    expect(sent.map((request) => request.headers["balsa-batch"])).to.deep.equal([undefined, "1"]);
    sent[1]?.respond(204, headers);
    await second;
    expect(sizes().slice(2)).to.deep.equal("balsa-batch" in headers ? [0] : []);
    sent[2]?.respond(probed, {}, probed === 400 ? nodeError : "");
    await nextIteration();
    sent = [];
  }

  async function sendTwo(first: Partial<TransportRequest> = {}): Promise<[Sent, Promise<number | string>[]]> {
    await start();
    const outcomes = [put("a", first), put("b")].map(outcomeOf);
    await nextIteration();
    expect(paths()).to.deep.equal(["/batch"]);
    return [sent.pop() as Sent, outcomes];
  }

  beforeEach(() => {
    sent = [];
    batcher = new Batcher(
      (request) =>
        new Promise((resolve, fail) => {
          const respond: Sent["respond"] = (status, headers = {}, body = "") => {
            const chunks = new PassThrough();
            const whole = (): Promise<Uint8Array> => Promise.resolve(Buffer.from(body));
            resolve({ status, headers: new Map(Object.entries(headers)), chunks, whole });
            return chunks;
          };
          sent.push({ ...request, respond, fail });
        }),
    );
  });

  it("are not sent to a node that has not shown support", async () => {
    await start({});
    for (const key of ["a", "b"]) void put(key);
    expect(paths()).to.deep.equal(["/key/a", "/key/b"]);
  });

  for (const status of [200, 302, 403, 404, 405, 429])
    it(`are not sent through a proxy that responds ${status} to an empty one`, async () => {
      await start(undefined, status);
      for (const key of ["a", "b"]) void put(key);
      expect(paths()).to.deep.equal(["/key/a", "/key/b"]);
    });

  it("leave before a later request that is sent alone", async () => {
    await start();
    for (const key of ["a", "b"]) void put(key);
    void put("large", { body: Buffer.alloc(40_000) });
    expect(paths()).to.deep.equal(["/batch", "/key/large"]);
  });

  it("do not delay a lone request", async () => {
    const both = [put("first"), put("second")];
    for (const request of sent.splice(0)) request.respond(204, { "balsa-batch": "1" });
    await Promise.all(both);
    sent.pop()?.respond(400, {}, nodeError);
    await nextIteration();
    void put("a");
    expect(paths()).to.deep.equal(["/key/a"]);
  });

  it("are sent although a test runner has replaced setImmediate", async () => {
    await start();
    const real = setImmediate;
    Object.assign(globalThis, { setImmediate: () => undefined });
    for (const key of ["a", "b"]) void put(key);
    Object.assign(globalThis, { setImmediate: real });
    await nextIteration();
    expect(paths()).to.deep.equal(["/batch"]);
  });

  it("exclude requests that wait, are large, run in the background, or have another route or header", async () => {
    await start();
    const excluded = [
      { waits: true },
      { body: Buffer.alloc(32 * 1024 + 1) },
      { background: true },
      { path: "/watch" },
      { path: `/key/${"k".repeat(2048)}` },
      { headers: { range: "bytes=0-1" } },
      { ...transaction, headers: {} },
    ];
    for (const changes of excluded) void put("a", changes);
    expect(sent).to.have.length(excluded.length);
  });

  it("are limited in requests and bytes, and have one token each", async () => {
    await start();
    for (let count = 0; count < 66; count++) void put("a");
    for (let count = 0; count < 10; count++)
      void put("a", { body: Buffer.alloc(32 * 1024), headers: { authorization: "t" } });
    await nextIteration();
    expect(sizes()).to.deep.equal([64, 2, 7, 3]);
    expect(sent.map(({ headers }) => headers["authorization"])).to.deep.equal([undefined, undefined, "t", "t"]);
  });

  it("deliver each response as it arrives, however the bytes are split", async () => {
    const [batch, [a, b]] = await sendTwo();
    const body = batch.respond(200, batchHeaders);
    for (const byte of frame(1, 412)) {
      body.write(Buffer.of(byte));
      await nextIteration();
    }
    expect(await b).to.equal(412);
    body.end(frame(0, 204));
    expect(await a).to.equal(204);
  });

  for (const status of [403, 404, 413])
    it(`fall back to single requests after a ${status}`, async () => {
      const [batch, outcomes] = await sendTwo();
      batch.respond(status, {}, status === 404 ? nodeError : "");
      await nextIteration();
      for (const request of sent) request.respond(204, { "balsa-batch": "1" });
      expect(await Promise.all(outcomes)).to.deep.equal([204, 204]);
      for (const key of ["c", "d"]) void put(key);
      expect(paths()).to.deep.equal(["/key/a", "/key/b", "/key/c", "/key/d"]);
    });

  it("still carry keys after a node has rejected a transaction, which then goes alone", async () => {
    const [batch, outcomes] = await sendTwo(transaction);
    batch.respond(400, {}, nodeError);
    await nextIteration();
    expect(paths()).to.deep.equal(["/txn", "/key/b"]);
    for (const request of sent.splice(0)) request.respond(200);
    expect(await Promise.all(outcomes)).to.deep.equal([200, 200]);
    for (const changes of [transaction, transaction, {}, {}]) void put("c", changes);
    await nextIteration();
    expect(paths()).to.deep.equal(["/txn", "/txn", "/batch"]);
  });

  it("leave a transaction in doubt if its response ends after a part", async () => {
    const [batch, outcomes] = await sendTwo(transaction);
    batch.respond(200, batchHeaders).end(Buffer.concat([frame(0, 100), frame(1, 204)]));
    expect(await Promise.all(outcomes)).to.deep.equal(["sent", 204]);
    expect(sent).to.deep.equal([]);
  });

  const failures: readonly (readonly [string, (batch: Sent) => unknown, readonly (number | string)[]])[] = [
    ["no connection", (batch) => batch.fail(new TransportError("refused", false)), ["unsent", "unsent"]],
    ["a lost connection", (batch) => batch.fail(new TransportError("reset", true)), ["sent", "sent"]],
    ["a proxy's 502", (batch) => batch.respond(502), [502, 502]],
    ["a proxy's 404", (batch) => batch.respond(404), [404, 404]],
    ["a proxy's 429", (batch) => batch.respond(429), [429, 429]],
    ["a proxy's 400", (batch) => batch.respond(400), ["sent", "sent"]],
    ["a 204", (batch) => batch.respond(204), ["sent", "sent"]],
    ["a 200 of another type", (batch) => batch.respond(200), ["sent", "sent"]],
    ["a missing frame", (batch) => batch.respond(200, batchHeaders).end(frame(0, 204)), [204, "sent"]],
    ["a foreign frame", (batch) => batch.respond(200, batchHeaders).end(frame(2, 204)), ["sent", "sent"]],
  ];
  for (const [name, fail, expected] of failures)
    it(`repeat nothing after ${name}`, async () => {
      const [batch, outcomes] = await sendTwo();
      fail(batch);
      expect(await Promise.all(outcomes)).to.deep.equal(expected);
      expect(sent).to.deep.equal([]);
    });

  it("cancel one request without the others, and end once none is awaited", async () => {
    const cancellation = new Cancellation();
    const [batch, [a, b]] = await sendTwo({ cancellation });
    cancellation.end(new Error("timed out"));
    expect(await a).to.equal("sent");
    expect(batch.cancellation.reason).to.equal(undefined);
    batch.respond(200, batchHeaders).write(frame(1, 204));
    expect(await b).to.equal(204);
    await nextIteration();
    expect(batch.cancellation.reason).to.be.an("error");
  });

  it("send nothing that was cancelled or closed in time", async () => {
    await start();
    const cancellation = new Cancellation();
    const outcomes = [put("a", { cancellation }), put("b"), put("c")].map(outcomeOf);
    cancellation.end(new Error("aborted"));
    batcher.close();
    await nextIteration();
    expect(await Promise.all(outcomes)).to.deep.equal(["unsent", "unsent", "unsent"]);
    expect(sent).to.deep.equal([]);
  });
});
