/**
 * @module
 * A proxy that the app sets in code, which threads do not inherit by themselves. The proxy is a mock that responds itself.
 */

import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { describe, it } from "mocha";
import { Child } from "../../../scripts/stage/child.ts";
import { s3ConfigOf, s3VariablesOf } from "../../../scripts/stage/s3-server.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

const emptyListing = "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>";

/** Serves as an empty bucket, and as a cache's origin. */
async function listen(requests: string[]): Promise<Server> {
  const server = createServer((request, response) => {
    requests.push(`${request.method} ${request.url}`);
    const isListing = request.url?.includes("list-type") === true;
    if (request.method === "GET" && !isListing) response.statusCode = 404;
    request.resume().on("end", () => response.end(isListing ? emptyListing : ""));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server;
}

function urlOf(server: Server): string {
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe("an app that sets its proxy in code", () => {
  it("uses it for a cache's origin, and for the final backup at its exit", async () => {
    const proxied: string[] = [];
    const direct: string[] = [];
    await using proxy = await listen(proxied);
    await using target = await listen(direct);
    const url = `${urlOf(target)}/pages/`;
    const backups = { directory: "s3://acme/shop" };
    const options = { name: "shop", data: temporaryDirectory(), cacheOrigins: [url], backups };
    const code = `import(${JSON.stringify(import.meta.resolve("balsa"))}).then(async ({ auto }) => {
      Object.assign(process.env, ${JSON.stringify(s3VariablesOf(s3ConfigOf(urlOf(target), "owner")))});
      require("node:http").setGlobalProxyFromEnv({ HTTP_PROXY: "${urlOf(proxy)}" });
      const { client } = await auto(${JSON.stringify(options)});
      await client.caches.put("pages", { source: { origin: { url: "${url}" } } });
      await client.cache("pages").get("a");
      await client.put("order", "paid");
      process.exit(0);
    });`;
    const { code: exitCode, stderr } = await new Child(process.execPath, ["--eval", code], { timeoutMs: 50_000 })
      .exited;
    expect([exitCode, direct], stderr).to.deep.equal([0, []]);
    expect(proxied).to.include(`GET ${url}a`);
    expect(proxied.join("\n")).to.match(/^PUT .*final/m);
  });
});
