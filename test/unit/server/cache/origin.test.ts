/**
 * @module
 * Cache groups over an HTTP origin, at one node.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { problemOf, sendRequest } from "../../../support/server/client.ts";
import { manualOptions } from "../../../support/server/manual-backend.ts";
import { until, untilTrue } from "../../../support/until.ts";
import type { MockServer } from "./mock-server.ts";
import { CacheCluster, type CacheNode } from "./support.ts";

describe("http: a cache group over an origin", () => {
  const fakeClock = fakeClocks();
  let cluster: CacheCluster;
  let node: CacheNode;
  let origin: MockServer;
  let source: { readonly origin: { readonly url: string } };

  beforeEach(async () => {
    cluster = new CacheCluster();
    origin = await cluster.addOrigin();
    source = { origin: { url: `${origin.url}files/` } };
    node = await cluster.addNode({ cacheOrigins: [source.origin.url] });
    cluster.documents.put("g", { source });
  });

  afterEach(() => cluster.close());

  it("serves the value, from memory after the first load", async () => {
    const { status, headers, body } = await node.get("g/a/b");
    expect([status, headers["content-type"], body.toString()]).to.deep.equal([
      200,
      "application/octet-stream",
      "value of /files/a/b",
    ]);
    expect(await node.text("g/a/b")).to.equal("value of /files/a/b");
    expect(origin.requestedPaths).to.deep.equal(["/files/a/b"]);
    expect(await node.counts("g")).to.include({ hits: 1, misses: 1, loads: 1, entries: 1, bytes: 3 + 19 });
  });

  it("responds to HEAD without the value", async () => {
    const { status, headers, body } = await sendRequest(node.port, "HEAD", "/_geecache/g/a");
    expect([status, headers["content-length"], body.length]).to.deep.equal([200, "17", 0]);
  });

  it("escapes every byte of the key but unreserved ones and slashes", async () => {
    await node.get("g/%00%ff%20a%25%3f%23b~_.-/%2F;=&c%5c..");
    expect(origin.requestedPaths).to.deep.equal(["/files/%00%FF%20a%25%3F%23b~_.-//%3B%3D%26c%5C.."]);
  });

  for (const key of ["..", ".", "a/../b", "%2e%2e/secret", "a/%2E", "./a"]) {
    it(`never requests ${key}`, async () => {
      expect(problemOf(await node.get(`g/${key}`)).code).to.equal("KEY_NOT_FOUND");
      expect(origin.requestedPaths).to.deep.equal([]);
    });
  }

  it("briefly caches that a key does not exist", async () => {
    origin.handler = (_, response) => response.writeHead(404).end("no");
    const reply = await node.get("g/a");
    expect([reply.status, problemOf(reply).code]).to.deep.equal([404, "KEY_NOT_FOUND"]);
    expect((await node.get("g/a")).status).to.equal(404);
    expect(origin.requestedPaths).to.have.length(1);
  });

  for (const status of [301, 302, 307, 401, 500, 503]) {
    it(`treats ${status} as a source failure, and follows no redirect`, async () => {
      origin.handler = (_, response) =>
        response.writeHead(status, { location: `${origin.url}files/other` }).end("elsewhere");
      const problem = problemOf(await node.get("g/a"));
      expect([problem.status, problem.code]).to.deep.equal([502, "SOURCE_FAILED"]);
      expect(origin.requestedPaths).to.deep.equal(["/files/a"]);
    });
  }

  it("limits an origin to the group's timeout", async () => {
    cluster.documents.put("g", { source, timeout: "200ms" });
    origin.hold();
    const problem = problemOf(await node.get("g/a"));
    expect([problem.status, problem.code]).to.deep.equal([504, "TIMEOUT"]);
  });

  it("applies the same timeout to an origin that trickles its response", async () => {
    cluster.documents.put("g", { source, timeout: "200ms" });
    const clock = fakeClock();
    const held = origin.hold();
    const sockets: Socket[] = [];
    const onSocket = (message: unknown): void => void sockets.push((message as { readonly socket: Socket }).socket);
    subscribe("net.client.socket", onSocket);
    const reply = node.get("g/a");
    const response = await until("a load", () => held[0]).finally(() => unsubscribe("net.client.socket", onSocket));
    const toOrigin = sockets.find(({ localPort }) => localPort === response.socket?.remotePort);
    for (let passedMs = 0; passedMs < 200; passedMs += 50) {
      const bytesRead = toOrigin?.bytesRead;
      response.write("x");
      await untilTrue("a piece at the node", () => toOrigin?.bytesRead !== bytesRead);
      clock.tick(50);
    }
    expect(problemOf(await reply).code).to.equal("TIMEOUT");
  });

  it("rejects a response above the value size limit, with or without Content-Length", async () => {
    const large = Buffer.alloc(manualOptions.valueBytesMax + 1);
    origin.handler = (_, response) => response.end(large);
    expect(problemOf(await node.get("g/a")).code).to.equal("SOURCE_FAILED");
    origin.handler = (_, response) => {
      response.write(large.subarray(1));
      response.end("x");
    };
    const { code, detail } = problemOf(await node.get("g/b"));
    expect([code, detail]).to.deep.equal(["SOURCE_FAILED", "the origin's response is larger than a value may be"]);
  });

  it("rejects a response that switches protocols", async () => {
    origin.handler = ({ socket }) =>
      socket.end("HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n");
    expect(problemOf(await node.get("g/a")).code).to.equal("SOURCE_FAILED");
  });

  it("rejects a truncated response", async () => {
    origin.handler = (request, response) => {
      response.writeHead(200, { "content-length": 10 }).write("half", () => request.socket.destroy());
    };
    expect(problemOf(await node.get("g/a")).code).to.equal("SOURCE_FAILED");
  });

  it("requests only origins that the node allows", async () => {
    cluster.documents.put("g", { source: { origin: { url: `${origin.url}other/` } } });
    const problem = problemOf(await node.get("g/a"));
    expect([problem.status, problem.code]).to.deep.equal([403, "FORBIDDEN"]);
    expect(origin.requestedPaths).to.deep.equal([]);
  });

  it("serves a value above the size limit without caching it", async () => {
    cluster.documents.put("g", { bytesMax: 10, source });
    expect(await node.text("g/a")).to.equal("value of /files/a");
    expect(await node.counts("g")).to.include({ entries: 0, bytes: 0, evictions: 0 });
  });

  it("loads an uncached key once for all concurrent requests", async () => {
    const held = origin.hold();
    const replies = Array.from({ length: 50 }, () => node.text("g/a"));
    while ((await node.counts("g")).misses < 50 || held.length === 0)
      expect(origin.requestedPaths.length).to.be.below(2);
    held[0]?.end("one");
    expect(new Set(await Promise.all(replies))).to.deep.equal(new Set(["one"]));
    expect(await node.counts("g")).to.include({ hits: 0, misses: 50, loads: 1, deduplicatedLoads: 49 });
  });

  it("ends a request at its own timeout", async () => {
    const held = origin.hold();
    const deferrable = node.text("g/a");
    expect(problemOf(await node.get("g/a", { "balsa-timeout": "20ms" })).code).to.equal("TIMEOUT");
    (await until("a load", () => held[0])).end("late");
    expect(await deferrable).to.equal("late");
  });

  it("reloads an invalidated key", async () => {
    await node.get("g/a");
    expect((await node.forget("g/a")).status).to.equal(204);
    await node.get("g/a");
    expect(origin.requestedPaths).to.have.length(2);
  });

  it("is emptied when the group changes, keeps its counters, and is removed with the group", async () => {
    await node.get("g/a");
    cluster.documents.put("g", { ttl: "1m", source });
    expect(await node.counts("g")).to.include({ loads: 1, entries: 0, ttl: "1m" });
    cluster.documents.put("g", null);
    expect(problemOf(await node.get("g/a")).detail).to.equal("no such group: g");
  });
});
