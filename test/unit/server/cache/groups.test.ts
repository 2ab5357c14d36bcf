/**
 * @module
 * Creating, reading, updating and deleting cache groups.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { problemOf, type Reply, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

describe("http: /cache", () => {
  let node: FakeNode;

  const put = (name: string, body: unknown): Promise<Reply> =>
    sendRequest(node.port, "PUT", `/cache/${name}`, { body: typeof body === "string" ? body : JSON.stringify(body) });
  const json = async (path: string): Promise<Record<string, unknown>> =>
    JSON.parse((await sendRequest(node.port, "GET", path)).body.toString()) as Record<string, unknown>;

  beforeEach(async () => {
    const cacheOrigins = ["http://127.0.0.1:9/files/"];
    const programCaches = [{ name: "own", bytesMax: 1_000, staleMs: 0, timeoutMs: 5_000 }];
    node = await FakeNode.start({ cacheOrigins, programCaches });
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  it("creates, updates and deletes a group, each with immediate effect", async () => {
    const source = { store: { prefix: "p/" } };
    const made = await put("g", { source });
    expect([made.status, made.headers.location]).to.deep.equal([201, "/cache/g"]);
    await sendRequest(node.port, "PUT", "/key/p/a", { body: "1" });
    expect((await sendRequest(node.port, "GET", "/_geecache/g/a")).body.toString()).to.equal("1");
    expect(await json("/cache/g")).to.include({ name: "g", bytesMax: 64 * 1024 * 1024, hits: 0, misses: 1, loads: 1 });
    expect((await put("g", { source, bytesMax: 10, ttl: "30s" })).status).to.equal(204);
    expect(await json("/cache/g")).to.deep.include({ bytesMax: 10, ttl: "30s", source, misses: 1 });
    expect((await sendRequest(node.port, "DELETE", "/cache/g")).status).to.equal(204);
    expect(problemOf(await sendRequest(node.port, "GET", "/_geecache/g/a")).detail).to.equal("no such group: g");
    expect(node.view.revision()).to.equal(1);
  });

  it("takes durations as Go prints them, and stores them as every release reads them", async () => {
    const body = JSON.stringify({ source: { store: { prefix: "p/" } }, ttl: "1m0s", timeout: "1.5s" });
    const made = await sendRequest(node.port, "PUT", "/cache/g", { body, headers: { "balsa-timeout": "1m0s" } });
    expect(made.status).to.equal(201);
    expect(await json("/cache/g")).to.include({ ttl: "60s", timeout: "1500ms" });
  });

  it("lists all groups in order", async () => {
    for (const name of ["z", "b"]) await put(name, { source: { store: { prefixBase64: "/w==" } } });
    const { groups } = await json("/cache");
    expect(groups).to.have.length(3);
    expect((groups as { name: string }[]).map(({ name }) => name)).to.deep.equal(["b", "own", "z"]);
    expect(await json("/cache/b")).to.deep.include({ source: { store: { prefixBase64: "/w==" } } });
  });

  it("reports a group that does not exist", async () => {
    for (const method of ["GET", "DELETE"]) {
      const problem = problemOf(await sendRequest(node.port, method, "/cache/g"));
      expect([problem.status, problem.code, problem.detail]).to.deep.equal([404, "NO_SUCH_GROUP", "no such group: g"]);
    }
  });

  it("accepts only origins that the node allows, in any spelling", async () => {
    const statusOf = async (url: string): Promise<number> => (await put("g", { source: { origin: { url } } })).status;
    expect(await statusOf("http://127.0.0.1:9/files/")).to.equal(201);
    expect(await statusOf("HTTP://127.0.0.1:9/other/../files/sub/")).to.equal(204);
    for (const url of ["http://127.0.0.1:9/", "http://127.0.0.1:9/files/../", "http://127.0.0.1/files/"])
      expect(await statusOf(url), url).to.equal(403);
    for (const url of [
      "http://127.0.0.1:9/files",
      "http://127.0.0.1:9/files/%2e%2e%2fx/",
      "http://127.0.0.1:9/files/?x=/",
      "http://u:p@127.0.0.1:9/files/",
      "ftp://127.0.0.1:9/files/",
      "",
    ])
      expect(await statusOf(url), url).to.equal(400);
  });

  it("rejects invalid settings, and names them", async () => {
    const source = { store: { prefix: "" } };
    for (const [body, logged] of [
      ["", "JSON"],
      [{}, "source"],
      [{ source: {} }, "source"],
      [{ source: { store: {}, origin: {} } }, "source"],
      [{ source: { store: {} } }, "prefix"],
      [{ source, bytesMax: 0 }, "bytesMax"],
      [{ source, bytesMax: "1" }, "bytesMax"],
      [{ source, ttl: "0s" }, "ttl"],
      [{ source, ttl: 30 }, "ttl"],
      [{ source, timeout: "61s" }, "timeout"],
      [{ source, staleWhileRevalidate: "1s" }, "ttl"],
      [{ source, followCacheControl: "yes" }, "followCacheControl"],
      [{ source, tll: "1s" }, "tll"],
    ] as const) {
      const problem = problemOf(await put("g", body));
      expect([problem.status, problem.code], JSON.stringify(body)).to.deep.equal([400, "BAD_REQUEST"]);
      expect(problem.detail).to.include(logged);
    }
  });

  it("accepts names that are one path segment", async () => {
    const source = { store: { prefix: "" } };
    expect((await put("n%C3%B6", { source })).status).to.equal(201);
    expect(await json("/cache/n%C3%B6")).to.include({ name: "nö" });
    for (const name of ["a%2Fb", "%2E%2E", "%00", "%ff", "x".repeat(65)])
      expect((await put(name, { source })).status, name).to.equal(400);
  });

  it("does not change groups that the embedding program defines", async () => {
    expect(await json("/cache/own")).to.deep.include({ bytesMax: 1_000, source: { function: {} } });
    expect((await put("own", { source: { store: { prefix: "" } } })).status).to.equal(400);
    expect((await sendRequest(node.port, "DELETE", "/cache/own")).status).to.equal(400);
  });

  it("lists the allowed methods", async () => {
    for (const [path, allowed] of [
      ["/cache", "GET, HEAD"],
      ["/cache/g", "GET, HEAD, PUT, DELETE"],
      ["/_geecache/g/a", "GET, HEAD, DELETE"],
    ] as const) {
      const { status, headers } = await sendRequest(node.port, "POST", path);
      expect([status, headers.allow]).to.deep.equal([405, allowed]);
    }
  });

  it("keeps the options for origin headers", async () => {
    const source = { origin: { url: "http://127.0.0.1:9/files/" } };
    const options = { followCacheControl: true, passContentType: true };
    expect((await put("g", { source, ...options })).status).to.equal(201);
    expect(await json("/cache/g")).to.include(options);
  });

  it("counts in the metrics", async () => {
    await put("g", { source: { store: { prefix: "" } } });
    await sendRequest(node.port, "GET", "/_geecache/g/a");
    const { body } = await sendRequest(node.port, "GET", "/metrics");
    expect(body.toString()).to.include('balsa_cache_misses_total{group="g"} 1');
  });
});
