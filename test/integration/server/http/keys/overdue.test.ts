/**
 * @module
 * Calls that name an overdue key, at a node whose leader never reaches that key by itself.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { encodeFrames, FrameReader } from "../../../../../src/base/batch/frames.ts";
import { BalsaClient } from "../../../../../src/client/index.ts";
import { type SendOptions, sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";
import { addToken } from "../../../../support/server/tokens.ts";

describe("an overdue key", () => {
  let node: FakeNode;
  let client: BalsaClient;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "accepted", leaseReads: true });
    node.markFresh(-3_600_000);
    client = new BalsaClient({ endpoints: [`http://127.0.0.1:${node.port}`] });
    expect(await statusOf("PUT", "/key/a?expires=2001-01-01T00:00:00Z", { body: "5" })).to.equal(204);
  });

  afterEach(async () => {
    client.close();
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  const statusOf = async (method: string, path: string, options?: SendOptions): Promise<number> =>
    (await sendRequest(node.port, method, path, options)).status;
  const requests = (): number => node.sentToRaft.filter(({ kind }) => kind === "expireRequest").length;
  const get = { get: { key: "a" } };
  const put = { put: { key: "b", value: "" } };
  const exists = { key: "a", target: "version", op: ">", operand: 0 } as const;
  const showsKey = (result: unknown): boolean => JSON.stringify(result).includes("2001-");

  async function getInBatch(): Promise<unknown> {
    const body = encodeFrames([{ head: "GET\n/key/a", body: Buffer.alloc(0) }]);
    const [frame] = new FrameReader().read((await sendRequest(node.port, "POST", "/batch", { body })).body);
    return frame?.head.split("\n")[1];
  }

  const calls: readonly (readonly [string, () => Promise<unknown>, unknown])[] = [
    ["a get", () => client.get("a"), undefined],
    ["a lease read", () => statusOf("GET", "/key/a?level=lease"), 404],
    ["HEAD", () => statusOf("HEAD", "/key/a"), 404],
    ["a batch", getInBatch, "404"],
    ["a token that only reads", () => statusOf("GET", "/key/a", addToken(node, "reader", { read: ["a"] })), 404],
    ["If-None-Match", () => statusOf("PUT", "/key/a", { body: "1", headers: { "if-none-match": "*" } }), 204],
    ["If-Match with several tags", () => statusOf("DELETE", "/key/a", { headers: { "if-match": '"1", "9"' } }), 412],
    ["a deletion", async () => (await client.delete("a")).deleted, 0],
    ["an increment", () => client.increment("a", 1), 1],
    ["keep-expiry", () => statusOf("PUT", "/key/a?keep-expiry", { body: "1" }).then(() => client.getText("a")), "1"],
    ["update", () => client.update<number>("a", (count = 0) => count + 1), 1],
    ["a compare", async () => (await client.txn({ if: [exists], then: [put] })).succeeded, false],
    ["a read-only transaction", () => client.txn({ then: [get] }).then(showsKey), false],
    ["a read-only compare", async () => (await client.txn({ if: [exists], then: [get] })).succeeded, false],
    ["a nested read", () => client.txn({ then: [{ txn: { then: [get] } }] }).then(showsKey), false],
    ["a nested transaction", () => client.txn({ then: [put, { txn: { then: [get] } }] }).then(showsKey), false],
  ];

  for (const [name, call, expected] of calls) {
    it(`is absent for ${name}`, async () => {
      expect([await call(), requests()]).to.deep.equal([expected, 1]);
    });
  }

  it("stays for a stale read and a past revision", async () => {
    const statuses = [await statusOf("GET", "/key/a?level=stale"), await statusOf("GET", "/key/a?revision=1")];
    expect([statuses, requests()]).to.deep.equal([[200, 200], 0]);
  });

  it("is served after one request if the leader declines", async () => {
    node.onMessage = (message) => {
      if (message.kind !== "expireRequest") return false;
      node.toIngress({ kind: "expireResponse", requestId: message.requestId, index: 0 });
      return true;
    };
    const found = [
      await client.getText("a"),
      showsKey(await client.txn({ then: [get] })),
      await client.increment("a", 1),
    ];
    expect([found, requests()]).to.deep.equal([["5", true, 6], 3]);
  });
});
