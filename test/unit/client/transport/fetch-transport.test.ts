/**
 * @module
 * Requests over fetch: their URLs, what counts as sent, and truncated responses.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaClient as NodeClient } from "../../../../src/client/balsa-client.ts";
import { BalsaClient } from "../../../../src/client/fetch-client.ts";
import {
  type FakeNode,
  problem,
  type Respond,
  startFakeNode,
  unusedEndpoint,
} from "../../../support/client/fake-node.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";
import { warningsDuring } from "../../../support/warnings.ts";

describe("the transport over fetch", () => {
  const open: { close(): unknown }[] = [];

  async function start(respond: Respond): Promise<{ readonly node: FakeNode; readonly client: BalsaClient }> {
    const node = await startFakeNode(respond);
    const client = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 1_000, repeatWrites: false });
    open.push(client, node);
    return { node, client };
  }

  const acceptPut: Respond = (_, response) => {
    response.writeHead(204, { etag: '"7"', "balsa-revision": "9" }).end();
  };

  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });

  it("requests every key that a URL can name, and no other", async () => {
    const { node, client } = await start(acceptPut);
    for (const key of ["a/b", "a/../b", "../", "x/.", "a?b=c#d", "%2e"]) await client.put(key, "", { ttl: "2s" });
    const keys = node.requests.map(({ path }) =>
      decodeURIComponent(path.replace("/key/", "").replace("?ttl=2000ms", "")),
    );
    expect(keys).to.deep.equal(["a/b", "a/../b", "../", "x/.", "a?b=c#d", "%2e"]);
    for (const key of [".", ".."]) {
      const rejected = await client.put(key, "1").catch((cause: unknown) => cause);
      expect(rejected).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    }
    expect(node.requests).to.have.length(6);
  });

  /** Serves the watches of the key `a`, and responds to nothing else. */
  const serveWatches: Respond = ({ path }, response) => {
    if (path.startsWith("/watch?key=a&")) response.writeHead(200, { "balsa-revision": "9" }).write("id: 9\n\n");
  };

  /** A client that takes its platform for a browser. */
  function inBrowser({ endpoint }: FakeNode, timeoutMs = 1_000): BalsaClient {
    const real = process;
    Object.assign(globalThis, { process: { env: {}, versions: {} } });
    try {
      const client = new BalsaClient({ endpoints: [endpoint], timeoutMs });
      open.push(client);
      return client;
    } finally {
      Object.assign(globalThis, { process: real });
    }
  }

  it("mentions open streams in a browser's timeout only while a host has six, from any client", async () => {
    const { node } = await start(serveWatches);
    const [client, second] = [inBrowser(node), inBrowser(node)];
    const elsewhere = inBrowser((await start(serveWatches)).node);
    const overNode = new NodeClient({ endpoints: [node.endpoint] });
    open.push(overNode);
    const timeoutOf = async (one: BalsaClient) => String(await failureOf(one.get("a", { timeoutMs: 50 })));
    for (let at = 0; at < 5; at++) await client.watch({ key: "a" }).started;
    await overNode.watch({ key: "a" }).started;
    expect(await timeoutOf(client)).not.to.contain("watch");
    await second.watch({ key: "a" }).started;
    expect(await timeoutOf(client)).to.match(/no response within \d+ ms; watches .* six connections/);
    for (const other of [elsewhere, overNode]) expect(await timeoutOf(other)).not.to.contain("watch");
    second.close();
    expect(await timeoutOf(client)).not.to.contain("watch");
  });

  it("holds seven streams on Node.js, and blames them for no missing response", async () => {
    const { node, client } = await start(serveWatches);
    await using impatient = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 50 });
    const warnings = await warningsDuring(async () => {
      for (let at = 0; at < 7; at++) await client.watch({ key: "a" }).started;
      await failureOf(impatient.watch({ key: "b" }, { patienceMs: 1 }).next());
    });
    expect(warnings.join()).not.to.contain("six connections");
    expect(String(await failureOf(impatient.get("a")))).to.match(/no response within \d+ ms(?!; watches)/);
  });

  it("warns a browser of a seventh watch that gets no response", async () => {
    const { node } = await start(serveWatches);
    const [client, impatient] = [inBrowser(node), inBrowser(node, 50)];
    for (let at = 0; at < 6; at++) await client.watch({ key: "a" }).started;
    const warnings = await warningsDuring(() => failureOf(impatient.watch({ key: "b" }, { patienceMs: 1 }).next()));
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.match(/got no response; watches .* six connections/);
  });

  it("says that nothing was applied only when there was no connection", async () => {
    const nobody = new BalsaClient({ endpoints: [await unusedEndpoint()], timeoutMs: 100 });
    const unreachable = await nobody.put("a", "1").catch((cause: unknown) => cause);
    expect(unreachable).to.include({ code: "UNREACHABLE", outcome: "not-applied" });
    const { client } = await start((_, response) => response.destroy());
    const broken = await client.put("a", "1").catch((cause: unknown) => cause);
    expect(broken).to.include({ code: "CONNECTION_LOST", outcome: "unknown" });
    const silent = await start(() => undefined);
    const late = await silent.client.put("a", "1", { timeoutMs: 50 }).catch((cause: unknown) => cause);
    expect(late).to.include({ code: "TIMEOUT", outcome: "unknown" });
  });

  it("reports a node's errors, and aborts requests in flight when it is closed", async () => {
    const { client } = await start((_, response) => problem(response, 507, "STORAGE_FULL", "not-applied"));
    expect(await client.put("a", "1").catch((cause: unknown) => cause)).to.include({ code: "STORAGE_FULL" });
    const silent = await start(() => undefined);
    const pending = silent.client.get("a").catch((cause: unknown) => cause);
    await untilTrue("a request", () => silent.node.requests.length > 0);
    silent.client.close();
    expect(await pending).to.include({ code: "CONNECTION_LOST" });
  });

  it("sends a token, and leaves certificates to the platform", async () => {
    const { node } = await start(acceptPut);
    const client = new BalsaClient({ endpoints: [node.endpoint], token: "secret" });
    await client.put("a", "1");
    expect(node.requests[0]?.headers.authorization).to.equal("Bearer secret");
    const tls = { ca: "-----BEGIN CERTIFICATE-----" };
    expect(() => new BalsaClient({ endpoints: [node.endpoint], tls })).to.throw(
      RangeError,
      "tls works in Node.js only",
    );
  });

  it("reports that fetch is missing", async () => {
    const { client } = await start(acceptPut);
    const { fetch } = globalThis;
    Reflect.deleteProperty(globalThis, "fetch");
    try {
      expect(String(await client.put("a", "1").catch((cause: unknown) => cause))).to.contain("there is no fetch here");
    } finally {
      globalThis.fetch = fetch;
    }
  });
});
