/**
 * @module
 * Arguments that look like mistakes but lose nothing.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaClient, type KeyRange, textOf } from "../../../../src/client/index.ts";
import { type FakeNode, respondJson, startFakeNode } from "../../../support/client/fake-node.ts";

describe("harmless arguments", () => {
  let node: FakeNode;
  let client: BalsaClient;

  async function begin(): Promise<void> {
    node = await startFakeNode(({ method, path }, response) => {
      if (path.startsWith("/keys")) return respondJson(response, 200, { revision: 4, items: [] });
      const headers = { etag: '"3"', "balsa-revision": "4", "balsa-deleted": "1" };
      response.writeHead(method === "GET" ? 200 : 204, headers).end();
    });
    client = new BalsaClient({ endpoints: [node.endpoint], repeatWrites: false });
  }

  const failureOf = (call: Promise<unknown>): Promise<unknown> => call.catch((cause: unknown) => cause);

  afterEach(async () => {
    client.close();
    await node.close();
  });

  it("a page may be spread beside since", async () => {
    await begin();
    const page = await client.listPage({ prefix: "a" });
    await using watch = client.watch({ prefix: "a" }, { ...page, since: page.revision });
    await watch.started;
    expect(node.requests[1]?.headers).to.include({ "last-event-id": "4" });
  });

  it("a result may be spread beside a condition, but no second condition", async () => {
    await begin();
    const result = await client.put("k", "v");
    const options = { ...result, condition: { modRevision: 2 } };
    await client.put("k", "v", options);
    await client.delete("k", options);
    for (const other of [{ ifMatch: 7 }, { condition: undefined }])
      expect(await failureOf(client.put("k", "v", { ...options, ...other }))).to.include({ code: "BAD_REQUEST" });
    expect(node.requests.map(({ headers }) => headers["if-match"])).to.deep.equal([undefined, '"2"', '"2"']);
  });

  it("a range that is open at both ends reads all keys, and deletes none", async () => {
    await begin();
    const range = { start: undefined, end: undefined } as unknown as KeyRange;
    expect(await client.listPage(range)).to.include({ revision: 4 });
    expect(await failureOf(client.deleteRange(range))).to.include({ code: "BAD_REQUEST" });
    expect(node.requests.map(({ path }) => path)).to.deep.equal(["/keys?values=true&level=linearizable"]);
  });
});

describe("textOf(undefined)", () => {
  it("throws, so that a missing key is not taken for an empty one", () => {
    expect(() => textOf(undefined as never)).to.throw(TypeError, "is a key missing");
  });
});
