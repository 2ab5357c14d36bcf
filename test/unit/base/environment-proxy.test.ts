/**
 * @module
 * Which requests use the proxy of the environment. The proxy is a mock that responds itself.
 */

import { setGlobalProxyFromEnv } from "node:http";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { s3ConfigOf, s3VariablesOf } from "../../../scripts/stage/s3-server.ts";
import { urlStore } from "../../../src/auto/backups/s3/url-store.ts";
import { proxyNoteOf } from "../../../src/base/http/environment-proxy.ts";
import { plainCalls } from "../../support/cluster/plain-calls.ts";
import { problemOf } from "../../support/server/client.ts";
import { collect } from "../../support/streams.ts";
import { failureOf } from "../../support/until.ts";
import type { MockServer } from "../server/cache/mock-server.ts";
import { CacheCluster } from "../server/cache/support.ts";

describe("the proxy of the environment", () => {
  const original = { ...process.env };
  let cluster: CacheCluster;
  let proxy: MockServer;
  let target: MockServer;
  let restore: (() => void) | undefined;

  function useProxy(NO_PROXY = ""): void {
    const url = `http://ada:hunter2@${proxy.host}`;
    restore = setGlobalProxyFromEnv({ HTTP_PROXY: url, HTTPS_PROXY: url, NO_PROXY });
  }

  function listBucket(scheme = "http"): Promise<string[]> {
    Object.assign(process.env, s3VariablesOf(s3ConfigOf(`${scheme}://${target.host}`, "owner")), {
      AWS_MAX_ATTEMPTS: "1",
    });
    return collect(urlStore("s3://acme").list(new AbortController().signal));
  }

  function listOnly(server: MockServer, key: string): void {
    server.handler = (_, response) =>
      response.end(`<ListBucketResult><Contents><Key>${key}</Key></Contents></ListBucketResult>`);
  }

  beforeEach(async () => {
    cluster = new CacheCluster();
    [proxy, target] = [await cluster.addOrigin(), await cluster.addOrigin()];
    listOnly(proxy, "proxied");
    listOnly(target, "direct");
  });

  afterEach(async () => {
    restore?.();
    restore = undefined;
    for (const name of Object.keys(process.env).filter((each) => each.startsWith("AWS_"))) delete process.env[name];
    Object.assign(process.env, original);
    await cluster.close();
  });

  it("carries the requests to a bucket, and is named in their errors without its password", async () => {
    useProxy();
    expect(await listBucket()).to.deep.equal(["proxied"]);
    proxy.end();
    for (const scheme of ["http", "https"])
      expect(String(await failureOf(listBucket(scheme))))
        .to.include(`through the proxy http://${proxy.host},`)
        .and.not.include("hunter2");
    expect(target.requestedPaths).to.deep.equal([]);
  });

  it("is found if only plain HTTP has one", async () => {
    restore = setGlobalProxyFromEnv({ HTTP_PROXY: `http://${proxy.host}` });
    expect(await listBucket()).to.deep.equal(["proxied"]);
  });

  it("is skipped for a host in NO_PROXY", async () => {
    useProxy("127.0.0.1");
    expect(await listBucket()).to.deep.equal(["direct"]);
  });

  it("carries the requests to a cache's origin, and none to a node", async () => {
    useProxy();
    const owner = await cluster.addNode({ cacheOrigins: [target.url] });
    const other = await cluster.addNode({ cacheOrigins: [target.url] });
    cluster.documents.put("g", { source: { origin: { url: target.url } } });
    const key = cluster.keyOf(owner.id);
    expect(await other.text(`g/${key}`)).to.include("proxied");
    await plainCalls.request("GET", target.host, "/status", undefined, { timeoutMs: 5_000 });
    expect([proxy.requestedPaths, target.requestedPaths]).to.deep.equal([[target.url + key], ["/status"]]);

    proxy.handler = (_, response) => response.writeHead(407).end();
    expect(problemOf(await owner.get("g/denied")).detail).to.include(`407 (through the proxy http://${proxy.host},`);
  });

  it("is named only for a protocol that has one", () => {
    const env = { HTTP_PROXY: "socks5://a:1", HTTPS_PROXY: "http://b:2", https_proxy: "http://c:3" };
    expect(proxyNoteOf(env, "https:")).to.include("http://c:3");
    expect([proxyNoteOf(env, "http:"), proxyNoteOf(undefined, "https:")]).to.deep.equal([undefined, undefined]);
  });
});
