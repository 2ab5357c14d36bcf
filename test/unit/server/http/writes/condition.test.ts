import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { problemOf, type Reply, type SendOptions, sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";

describe("http: If-Match on a write", () => {
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start();
    for (const body of ["1", "2", "3"]) await sendRequest(node.port, "PUT", "/key/a", { body });
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  const write = (ifMatch: string, method = "PUT", path = "/key/a", more: SendOptions["headers"] = {}): Promise<Reply> =>
    sendRequest(node.port, method, path, {
      headers: { "if-match": ifMatch, ...more },
      body: method === "PUT" ? "new" : "",
    });

  it("accepts a list, of which one tag must be the current one", async () => {
    const put = await write('"1", "3"');
    expect([put.status, put.headers.etag, put.headers["balsa-revision"]]).to.deep.equal([204, '"4"', "4"]);
    const rejected = await write('"1", "3"');
    expect(problemOf(rejected)).to.include({ code: "PRECONDITION_FAILED", detail: "the key is at revision 4" });
    expect([rejected.headers.etag, rejected.headers["balsa-revision"]]).to.deep.equal(['"4"', "4"]);
    expect((await sendRequest(node.port, "GET", "/key/a")).body.toString()).to.equal("new");
    const deleted = await write('"4","9"', "DELETE");
    expect([deleted.status, deleted.headers["balsa-deleted"]]).to.deep.equal([204, "1"]);
    const gone = await write('"4","9"', "DELETE");
    expect([gone.status, gone.headers.etag]).to.deep.equal([412, undefined]);
  });

  it("never matches foreign or weak tags", async () => {
    for (const tag of ['"abc"', 'W/"3"', '"0"', '"03"', '"3.0"', '""', '"99999999999999999999"', '"x", W/"3"']) {
      const reply = await write(tag);
      expect([tag, reply.status, reply.headers.etag]).to.deep.equal([tag, 412, '"3"']);
      expect([tag, (await write(tag, "PUT", "/key/none")).status]).to.deep.equal([tag, 412]);
    }
    expect((await write('"abc", W/"2", "3"')).status).to.equal(204);
  });

  it("ties the key to its lease with a list, too", async () => {
    const put = await write('"2", "3"', "PUT", "/key/a?ttl=1m");
    const lease = JSON.parse(
      (await sendRequest(node.port, "GET", `/lease/${String(put.headers["balsa-lease"])}`)).body.toString(),
    );
    expect(lease).to.deep.include({ ttlMs: 60_000, keys: ["a"] });
    expect(problemOf(await write('"4", "5"', "PUT", "/key/a?lease=999")).code).to.equal("LEASE_NOT_FOUND");
  });

  it("is applied once under an Idempotency-Key, whether or not the list matches", async () => {
    const once = { "idempotency-key": "k" };
    const responses = [await write('"2", "3"', "PUT", "/key/a", once), await write('"2", "3"', "PUT", "/key/a", once)];
    expect(responses.map(({ status, headers }) => [status, headers.etag])).to.deep.equal([
      [204, '"4"'],
      [204, '"4"'],
    ]);
    const long = `/key/${"k".repeat(4096)}`;
    await sendRequest(node.port, "PUT", long, { body: "1" });
    const rejections = [
      await write('"2", "3"', "PUT", long, { "idempotency-key": "l" }),
      await write('"2", "3"', "PUT", long, { "idempotency-key": "l" }),
    ];
    expect(rejections.map((reply) => problemOf(reply).code)).to.deep.equal([
      "PRECONDITION_FAILED",
      "PRECONDITION_FAILED",
    ]);
  });

  it("rejects more tags than one command compares", async () => {
    const tags = Array.from({ length: 129 }, (_, at) => `"${at + 1}"`);
    expect(problemOf(await write(tags.join(", "))).code).to.equal("BAD_REQUEST");
    expect((await write(tags.slice(1).join(", "))).status).to.equal(204);
  });

  it("is obeyed by reads of the key", async () => {
    const statuses = ['"3"', '"1", "3"', "*", '"1"', 'W/"3"'].map(async (tag) => (await write(tag, "GET")).status);
    expect(await Promise.all(statuses)).to.deep.equal([200, 200, 200, 412, 412]);
    expect((await write('"3"', "GET", "/key/none")).status).to.equal(404);
    for (const noTags of ["", "3", '"3']) expect((await write(noTags, "GET")).status).to.equal(400);
  });
});
