/**
 * @module
 * `POST /batch` at a node, and the client's calls through it.
 */

import { Readable } from "node:stream";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import { encodeFrames, type Frame, FrameReader } from "../../../../src/base/batch/frames.ts";
import { itemIn } from "../../../../src/client/api/transaction.ts";
import { BalsaClient } from "../../../../src/client/index.ts";
import { Batcher } from "../../../../src/client/transport/batcher.ts";
import { NodeTransport } from "../../../../src/client/transport/node-transport.ts";
import { type Transport, TransportError } from "../../../../src/client/transport/transport.ts";
import { type SendOptions, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken } from "../../../support/server/tokens.ts";
import { untilTrue } from "../../../support/until.ts";

function batchOf(...heads: string[]): Buffer {
  return encodeFrames(heads.map((head) => ({ head, body: Buffer.from(head.startsWith("PUT") ? "v" : "") })));
}

function transactionFrame(...operations: object[]): Frame {
  return { head: "POST\n/txn", body: Buffer.from(JSON.stringify({ then: operations })) };
}

async function versionOf(client: BalsaClient, key: string): Promise<number | undefined> {
  return itemIn((await client.txn({ then: [{ get: { key } }] })).results?.[0])?.version;
}

describe("POST /batch", () => {
  let node: FakeNode;
  let client: BalsaClient | undefined;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "accepted" });
    node.markFresh(-3_600_000);
  });

  afterEach(async () => {
    client?.close();
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  /** The index and the status of each response, in order of arrival. */
  async function run(body: Buffer, options: SendOptions = {}): Promise<string[]> {
    const reply = await sendRequest(node.port, "POST", "/batch", { ...options, body });
    expect(reply.status).to.equal(200);
    return [...new FrameReader().read(reply.body)].map(({ head }) => head.split("\n", 2).join(" "));
  }

  it("checks the permission and the condition of each request", async () => {
    const token = addToken(node, "writer", { write: ["a/"] });
    const heads = ["PUT\n/key/a/1", "PUT\n/key/b", "GET\n/key/a/1", 'PUT\n/key/a/2\nif-match\n"9"'];
    const responses = await run(batchOf(...heads, "POST\n/increment/a/3", "DELETE\n/key/b"), token);
    expect(responses).to.have.members(["0 204", "1 403", "2 403", "3 412", "4 403", "5 403"]);
  });

  it("checks the permissions and the body of each transaction", async () => {
    const token = addToken(node, "writer", { write: ["a/"] });
    const operations = [
      { put: { key: "a/1", value: "v" } },
      { put: { key: "b", value: "v" } },
      { get: { key: "b" } },
      {},
    ];
    const responses = await run(encodeFrames(operations.map((each) => transactionFrame(each))), token);
    expect(responses).to.have.members(["0 200", "1 403", "2 403", "3 400"]);
  });

  it("sends a transaction's large response in parts, which a small response overtakes", async () => {
    await sendRequest(node.port, "PUT", "/key/large", { body: "x".repeat(100_000) });
    const write = { put: { key: "a", value: "v" } };
    const responses = await run(
      encodeFrames([transactionFrame(write, { get: { key: "large" } }), transactionFrame(write)]),
    );
    expect(responses.filter((each) => each !== "1 200")).to.deep.equal(["0 100", "0 100", "0 100", "0 200"]);
    expect(responses.indexOf("1 200")).to.be.within(0, 3);
  });

  it("renews leases, each with its own result", async () => {
    const { id } = JSON.parse(
      (await sendRequest(node.port, "POST", "/lease", { body: '{"ttl":"9s"}' })).body.toString(),
    );
    const responses = await run(batchOf(...[id, "99999", "x"].map((each) => `POST\n/lease/${each}/keepalive`)));
    expect(responses).to.have.members(["0 200", "1 404", "2 404"]);
  });

  it("rejects an idempotency key on the batch itself, which would protect no request", async () => {
    const options = { body: batchOf("POST\n/increment/a"), headers: { "idempotency-key": "once" } };
    expect((await sendRequest(node.port, "POST", "/batch", options)).status).to.equal(400);
  });

  it("responds to each request when it is ready, or at its own timeout", async () => {
    const waiting = "GET\n/key/a\nbalsa-min-revision\n99\nbalsa-timeout\n50ms";
    const [first, second] = await run(batchOf(waiting, "GET\n/key/a\nbalsa-timeout\nnever"));
    expect(first).to.equal("1 400");
    expect(second).to.match(/^0 50[34]$/);
  });

  it("applies nothing of a malformed batch, or of one from another site", async () => {
    const put = "PUT\n/key/a";
    const bodies = [
      Buffer.alloc(0),
      batchOf(put, put).subarray(0, -1),
      batchOf(...Array.from({ length: 65 }, () => put)),
      ...["POST\n/batch", "GET\n/watch", "HEAD\n/key/a", `GET\n/key/${"k".repeat(2048)}`].map((bad) =>
        batchOf(put, bad),
      ),
      ...["authorization\nBearer x", "host\nh", "accept", "accept\na\naccept\nb"].map((bad) =>
        batchOf(put, `${put}\n${bad}`),
      ),
    ];
    for (const body of bodies) expect((await sendRequest(node.port, "POST", "/batch", { body })).status).to.equal(400);
    const foreign = { body: batchOf(put), headers: { origin: "http://other.test" } };
    expect((await sendRequest(node.port, "POST", "/batch", foreign)).status).to.equal(403);
    expect(node.sentToRaft.filter(({ kind }) => kind === "propose")).to.deep.equal([]);
  });

  it("rejects damaged frames, or responds to each", async () => {
    const random = new Random(36);
    for (let round = 0; round < 150; round++) {
      const body = batchOf("PUT\n/key/a?ttl=9s\nif-match\n*", "GET\n/key/a", "POST\n/increment/n?by=2");
      for (let left = 1 + random.below(2); left > 0; left--) body[random.below(body.length)] = random.below(128);
      const reply = await sendRequest(node.port, "POST", "/batch", { body });
      expect(reply.status).to.be.oneOf([200, 400]);
      if (reply.status === 400) continue;
      const statuses = [...new FrameReader().read(reply.body)].map(({ head }) => head.split("\n")[1]);
      expect(statuses)
        .to.have.length([...new FrameReader().read(body)].length)
        .and.not.to.include("500");
    }
  });

  /** A client that has learned of batches. `onBatch` is called once the node has handled one. */
  async function connect(onBatch: () => void): Promise<BalsaClient> {
    const inner = new NodeTransport();
    let isProbed = false;
    const batcher = new Batcher(async (request) => {
      const response = await inner.request({ ...request, waits: true });
      if (request.path !== "/batch") return response;
      const body = await response.whole(1e6);
      if (isProbed) onBatch();
      isProbed = true;
      return {
        status: response.status,
        headers: response.headers,
        whole: () => Promise.resolve(body),
        chunks: Readable.from([body]),
      };
    });
    const transport: Transport = {
      protocols: inner.protocols,
      request: (request) => batcher.request(request),
      close: () => inner.close(),
    };
    client = new BalsaClient({ endpoints: [`http://127.0.0.1:${node.port}`] }, transport);
    await Promise.all([client.get("a"), client.get("a")]);
    await untilTrue("the empty batch has a response", () => isProbed);
    return client;
  }

  it("applies each write of a lost batch once", async () => {
    let batches = 0;
    const lossy = await connect(() => {
      if (++batches === 1) throw new TransportError("reset", true);
    });
    const counts = await Promise.all(Array.from({ length: 6 }, () => lossy.increment("n")));
    expect(batches).to.equal(1);
    expect(counts).to.have.members([1, 2, 3, 4, 5, 6]);
  });

  it("applies each transaction of a lost batch once", async () => {
    let batches = 0;
    const lossy = await connect(() => {
      if (++batches === 1) throw new TransportError("reset", true);
    });
    await Promise.all(Array.from({ length: 6 }, () => lossy.txn({ then: [{ put: { key: "n", value: "v" } }] })));
    expect(batches).to.equal(1);
    expect(await versionOf(lossy, "n")).to.equal(6);
  });

  it("returns the large results of transactions in their batch", async () => {
    let batches = 0;
    const writer = await connect(() => batches++);
    const values = [Buffer.of(1), Buffer.alloc(150_000, 200), Buffer.alloc(70_000, 65), Buffer.of(2)];
    for (const [at, value] of values.entries()) await writer.put(`k${at}`, value);
    const found = await Promise.all(
      values.map((_, at) => writer.txn({ then: [{ get: { key: `k${at}` } }, { put: { key: "n", value: "v" } }] })),
    );
    expect(found.map(({ results }) => Buffer.from(itemIn(results?.[0])?.value ?? []))).to.deep.equal(values);
    expect(batches).to.equal(1);
    expect(await versionOf(writer, "n")).to.equal(4);
  });

  it("returns small values in the batch, and a large one alone", async () => {
    let batches = 0;
    const reader = await connect(() => batches++);
    const [small, large] = [Buffer.of(0, 10, 255), Buffer.alloc(40_000, 200)];
    await reader.put("small", small);
    await reader.put("large", large);
    const found = await Promise.all(["none", "small", "large", "none"].map((key) => reader.get(key)));
    expect(found.map((item) => item?.value)).to.deep.equal([undefined, small, large, undefined]);
    expect(batches).to.equal(1);
  });
});
