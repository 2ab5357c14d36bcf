import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import type { IngressConfig } from "../../../../src/actors/protocol/config.ts";
import { consoleDirectory } from "../../../../src/cluster/package-files.ts";
import { problemOf, type Reply, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

const browser = { accept: "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8" };

describe("serving the console", () => {
  let node: FakeNode;

  async function start(config: Partial<IngressConfig> = {}): Promise<void> {
    node = await FakeNode.start({ consoleDirectory: consoleDirectory(), ...config });
  }

  function get(path: string, headers: Record<string, string> = {}): Promise<Reply> {
    return sendRequest(node.port, "GET", path, { headers });
  }

  afterEach(() => node.stop());

  it("needs no token for the page and the files that it names, and reveals no cluster id", async () => {
    await start({ tokens: "required" });
    const page = await get("/ui");
    expect((await get("/ui/?from=bookmark")).body).to.deep.equal(page.body);
    const named = [...page.body.toString().matchAll(/(?:src|href)="([^"]*)"/g)].map(([, path = ""]) => path);
    const replies = [page, ...(await Promise.all(named.map((path) => get(path))))];
    expect(replies.map(({ status, headers }) => [status, headers["content-type"]])).to.deep.equal([
      [200, "text/html; charset=utf-8"],
      [200, "image/svg+xml"],
      [200, "text/css; charset=utf-8"],
      [200, "text/javascript; charset=utf-8"],
    ]);
    for (const { headers } of replies) expect(headers).not.to.have.property("balsa-cluster-id");
    expect((await get("/keys")).status).to.equal(401);
  });

  it("allows the page only its own files and node, and keeps stored values in the sandbox", async () => {
    await start();
    const policy = String((await get("/ui")).headers["content-security-policy"]).split("; ");
    expect(policy).to.include.members(["default-src 'none'", "frame-ancestors 'none'", "script-src 'self'"]);
    const sources = new Set(policy.flatMap((directive) => directive.split(" ").slice(1)));
    expect([...sources]).to.have.members(["'none'", "'self'", "'script'"]);
    await sendRequest(node.port, "PUT", "/key/ui", { body: "<h1>stored</h1>" });
    expect((await get("/key/ui", browser)).headers["content-security-policy"]).to.equal("sandbox");
  });

  it("redirects a browser from /, and no other client", async () => {
    await start();
    const { status, headers } = await get("/", browser);
    expect([status, headers.location]).to.deep.equal([302, "/ui"]);
    for (const accept of ["*/*", "application/json, text/plain, */*", "text/html;q=0, */*"])
      expect(problemOf(await get("/", { accept })).code, accept).to.equal("ROUTE_NOT_FOUND");
    expect((await get("/")).status).to.equal(404);
    expect(problemOf(await get("/")).detail).to.match(/ \/ui, .* \/status, /);
    expect((await sendRequest(node.port, "POST", "/", { headers: browser })).status).to.equal(404);
  });

  it("compresses for clients that accept it, and revalidates", async () => {
    await start();
    const script = readFileSync(join(consoleDirectory(), "console.js"));
    const { body, headers } = await get("/ui/console.js", { "accept-encoding": "gzip, br" });
    expect(headers).to.include({ "content-encoding": "gzip", "cache-control": "no-cache" });
    expect(gunzipSync(body).equals(script)).to.equal(true);
    expect((await get("/ui/console.js", { "accept-encoding": "gzip;q=0" })).body.equals(script)).to.equal(true);
    const condition = { "if-none-match": String(headers.etag) };
    expect((await get("/ui/console.js", condition)).status).to.equal(304);
    expect((await get("/ui/console.css", condition)).status).to.equal(200);
  });

  it("serves no other file, and no other method", async () => {
    await start();
    for (const path of ["/ui/other.js", "/ui/../../package.json", "/ui/%2e%2e/threads/main.cjs", "/uix"])
      expect(problemOf(await get(path)).code, path).to.equal("ROUTE_NOT_FOUND");
    const { status, headers } = await sendRequest(node.port, "PUT", "/ui");
    expect([status, headers.allow]).to.deep.equal([405, "GET, HEAD"]);
  });

  it("accepts the page's own requests and links from other sites, under the rules for Host and Origin", async () => {
    await start();
    const put = async (origin: string, site: string): Promise<number> =>
      (await sendRequest(node.port, "PUT", "/key/a", { headers: { origin, "sec-fetch-site": site } })).status;
    expect(await put(`http://127.0.0.1:${node.port}`, "same-origin")).to.equal(204);
    expect(await put("http://127.0.0.1:1", "same-site")).to.equal(403);
    expect((await get("/ui", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" })).status).to.equal(200);
    expect((await get("/ui", { host: "other.example" })).status).to.equal(421);
  });

  it("has no route when it is turned off", async () => {
    await start({ consoleDirectory: undefined });
    for (const path of ["/", "/ui", "/ui/console.js"])
      expect(problemOf(await get(path, browser)).code, path).to.equal("ROUTE_NOT_FOUND");
    expect(problemOf(await get("/")).detail)
      .to.include("/status")
      .and.not.include("/ui");
  });

  it("says so if the build lacks it", async () => {
    await start({ consoleDirectory: join(consoleDirectory(), "missing") });
    expect(problemOf(await get("/ui")).detail).to.include("npm run build");
    expect(node.failures).to.deep.equal([]);
  });
});
