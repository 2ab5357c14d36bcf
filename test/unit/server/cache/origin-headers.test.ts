/**
 * @module
 * What cache groups do with an origin's headers, encodings and certificate: at a key's owner, and at another node.
 */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import type { OutgoingHttpHeaders } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { makeCa, makeNodeCertificate } from "../../../support/certificates.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { problemOf } from "../../../support/server/client.ts";
import { manualOptions } from "../../../support/server/manual-backend.ts";
import { untilTrue } from "../../../support/until.ts";
import type { MockServer } from "./mock-server.ts";
import { CacheCluster, type CacheNode } from "./support.ts";

describe("http: the responses of a cache group's origin", () => {
  const fakeClock = fakeClocks();
  const { valueBytesMax } = manualOptions;
  let cluster: CacheCluster;
  let origin: MockServer;
  let owner: CacheNode;
  let other: CacheNode;
  let path: string;

  /** Creates the group. Without a body, the origin's values count up from 1. */
  function serve(options: object, headers: OutgoingHttpHeaders, body?: Uint8Array | string, status = 200): void {
    cluster.documents.put("g", { ...options, source: { origin: { url: origin.url } } });
    let loads = 0;
    origin.handler = (_, response) => {
      // The real clock must not add to the age.
      response.sendDate = false;
      response.writeHead(status, headers).end(body ?? String(++loads));
    };
  }

  async function texts(...nodes: readonly CacheNode[]): Promise<string> {
    const all: string[] = [];
    for (const node of nodes) all.push(await node.text(path));
    return all.join(" ");
  }

  beforeEach(async () => {
    cluster = new CacheCluster();
    origin = await cluster.addOrigin();
    owner = await cluster.addNode({ cacheOrigins: [origin.url] });
    other = await cluster.addNode({ cacheOrigins: [origin.url] });
    path = `g/${cluster.keyOf(owner.id)}`;
  });

  afterEach(() => cluster.close());

  it("are requested with a User-Agent", async () => {
    serve({}, {});
    origin.handler = ({ headers }, response) => response.end(headers["user-agent"]);
    expect(await owner.text(path)).to.equal("balsa");
  });

  it("are decoded from gzip, up to the size of a value", async () => {
    const incompressible = randomBytes(valueBytesMax);
    for (const coding of ["gzip", "X-Gzip", "gzip, identity"]) {
      serve({}, { "content-encoding": coding }, gzipSync(incompressible));
      const { body, headers } = await other.get(path);
      expect([body, headers["content-encoding"]], coding).to.deep.equal([incompressible, undefined]);
    }
    serve({}, { "content-encoding": "UTF-8" }, "plain");
    expect(await other.text(path)).to.equal("plain");
  });

  it("fail with their cause when they cannot be decoded", async () => {
    for (const [coding, body, cause] of [
      ["gzip", gzipSync(Buffer.alloc(valueBytesMax + 1)), "larger than a value may be"],
      ["gzip", gzipSync("cut short").subarray(0, -4), "not valid gzip"],
      ["br", "x", 'the encoding "br"'],
    ] as const) {
      serve({}, { "content-encoding": coding }, body);
      const { code, detail } = problemOf(await other.get(path));
      expect(code).to.equal("SOURCE_FAILED");
      expect(detail).to.include(cause);
    }
  });

  it("fail with the certificate as the cause when it is not trusted", async () => {
    const { cert, key } = makeNodeCertificate(makeCa(), "origin");
    const server = createServer({ cert, key }, (_, response) => response.end("1")).listen(0, "127.0.0.1");
    try {
      await once(server, "listening");
      const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
      const node = await cluster.addNode({ cacheOrigins: [url] });
      cluster.documents.put("g", { source: { origin: { url } } });
      const { detail } = problemOf(await node.get(`g/${cluster.keyOf(node.id)}`));
      expect(detail).to.match(/certificate was rejected \(UNABLE_TO_VERIFY_LEAF_SIGNATURE\).*NODE_EXTRA_CA_CERTS/);
    } finally {
      server.close();
    }
  });

  for (const [status, directive] of [
    [200, "no-store"],
    [200, "max-age=60, Private"],
    [404, "private"],
  ] as const)
    it(`are never shared, even by concurrent requests: ${status} with ${directive}`, async () => {
      serve({ ttl: "1h" }, { "cache-control": directive }, undefined, status);
      const { handler } = origin;
      const held = origin.hold();
      const replies = [owner, owner, other, other].map((node) => node.get(path));
      await untilTrue("the first load", () => held.length === 1);
      const waiting = async (node: CacheNode): Promise<number> => (await node.counts("g")).deduplicatedLoads;
      while ((await waiting(owner)) + (await waiting(other)) < 3) expect(held).to.have.length(1);
      origin.handler = handler;
      held[0]?.writeHead(status, { "cache-control": directive }).end("first");
      for (const { headers } of await Promise.all(replies))
        expect(headers["cache-control"]).to.equal(status === 200 ? "no-store" : "no-cache");
      await texts(owner, other, other);
      expect(origin.requestedPaths).to.have.length(7);
    });

  it("lose the rest of Cache-Control, and Content-Type, by default", async () => {
    serve({}, { "cache-control": "no-cache, max-age=0, x-private", "content-type": "text/html" });
    expect(await texts(owner, owner, other)).to.equal("1 1 1");
    const { headers } = await other.get(path);
    expect(headers).to.include({ "content-type": "application/octet-stream", "cache-control": "no-cache" });
    expect(headers.age).to.equal(undefined);
  });

  it("keep their type with passContentType, in a sandbox, at the owner and in hot copies", async () => {
    serve({ passContentType: true }, { "content-type": "text/html; charset=utf-8", "set-cookie": "a=1" });
    for (const node of [other, other, other, owner]) {
      const { headers } = await node.get(path);
      expect(headers).to.include({
        "content-type": "text/html; charset=utf-8",
        "x-content-type-options": "nosniff",
        "content-security-policy": "sandbox",
      });
      expect(headers["set-cookie"]).to.equal(undefined);
    }
    expect(await other.counts("g")).to.include({ hits: 1, loads: 0 });
  });

  it("are plain bytes with passContentType if their type is missing or invalid", async () => {
    for (const headers of [{}, { "content-type": "html" }, { "content-type": `text/${"x".repeat(300)}` }]) {
      serve({ passContentType: true }, headers);
      expect((await other.get(path)).headers["content-type"]).to.equal("application/octet-stream");
    }
  });

  describe("with followCacheControl", () => {
    const follow = { followCacheControl: true };

    it("are not cached anywhere if they forbid it", async () => {
      for (const [directive, sent] of [
        ["no-store", "no-store"],
        ["private, max-age=60", "no-store"],
        ["no-cache", "no-cache"],
      ]) {
        serve({ ...follow, ttl: "1h" }, { "cache-control": directive });
        expect(await texts(owner, owner, other, other, other), directive).to.equal("1 2 3 4 5");
        expect((await other.get(path)).headers["cache-control"]).to.equal(sent);
      }
    });

    it("are not remembered as missing if they forbid it", async () => {
      serve(follow, { "cache-control": "no-store" }, "", 404);
      expect(await texts(owner, other, other, other)).to.equal("404 404 404 404");
      expect(origin.requestedPaths).to.have.length(4);
    });

    it("expire at the owner and in hot copies at the same time, and state their age", async () => {
      const clock = fakeClock();
      serve(follow, { "cache-control": "max-age=60", age: "50" });
      expect(await texts(owner)).to.equal("1");
      clock.tick(9_000);
      expect(await texts(other, other)).to.equal("1 1");
      expect((await other.get(path)).headers.age).to.equal("59");
      expect(await other.counts("g")).to.include({ hits: 1 });
      clock.tick(1_000);
      expect(await texts(other, owner)).to.equal("2 2");
    });

    it("are cached no longer than ttl, which also applies if they state no lifetime", async () => {
      const clock = fakeClock();
      for (const headers of [{ "cache-control": "max-age=60" }, {}]) {
        serve({ ...follow, ttl: "2s" }, headers);
        expect(await texts(owner, owner)).to.equal("1 1");
        clock.tick(2_000);
        expect(await texts(owner)).to.equal("2");
      }
    });

    it("are served stale only if they allow it", async () => {
      const clock = fakeClock();
      for (const [directives, expected] of [
        ["max-age=1, must-revalidate", "2"],
        ["max-age=1, stale-while-revalidate=1", "2"],
        ["max-age=1", "1"],
      ]) {
        serve({ ...follow, staleWhileRevalidate: "1m" }, { "cache-control": directives });
        await owner.get(path);
        clock.tick(2_000);
        expect(await texts(owner), directives).to.equal(expected);
      }
    });

    for (const [directive, values] of [
      ["private", 6],
      ["max-age=60", 1],
    ] as const) {
      it(`give six concurrent requests ${values} value(s) if they are ${directive}`, async () => {
        serve(follow, { "cache-control": directive });
        const { handler } = origin;
        const held = origin.hold();
        const replies = [owner, owner, owner, other, other, other].map((node) => node.text(path));
        await untilTrue("the first load", () => held.length === 1);
        const waiting = async (node: CacheNode): Promise<number> => (await node.counts("g")).deduplicatedLoads;
        while ((await waiting(owner)) + (await waiting(other)) < 5) expect(held).to.have.length(1);
        origin.handler = handler;
        held[0]?.writeHead(200, { "cache-control": directive }).end("first");
        expect(new Set(await Promise.all(replies)).size).to.equal(values);
      });
    }
  });
});
