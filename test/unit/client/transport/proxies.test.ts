/**
 * @module
 * Endpoints behind a reverse proxy, over both transports: path prefixes, credentials, and the proxy's own errors.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import type { ClientOptions } from "../../../../src/client/check/client-options.ts";
import { BalsaClient as FetchClient } from "../../../../src/client/fetch-client.ts";
import type { StoreClient } from "../../../../src/client/store-client.ts";
import { type FakeNode, problem, type Respond, respondJson, startFakeNode } from "../../../support/client/fake-node.ts";

const accept: Respond = ({ method, path }, response) => {
  if (path.endsWith("/status")) return respondJson(response, 200, {});
  response.writeHead(method === "GET" ? 200 : 204, { etag: '"7"', "balsa-revision": "9" }).end();
};

/** A node with `--tokens accepted` that has no tokens. */
const acceptAnonymous: Respond = (request, response) => {
  if (request.headers.authorization === undefined) accept(request, response);
  else problem(response, 401, "UNAUTHENTICATED", "not-applied");
};

function page(status: number): Respond {
  return (_, response) => response.writeHead(status, { "content-type": "text/html" }).end(`<h1>${status}</h1>`);
}

const failureOf = (call: Promise<unknown>): Promise<unknown> => call.catch((cause: unknown) => cause);
const pathsAt = ({ requests }: FakeNode): string[] => requests.map(({ path }) => path);
const authorizationsAt = ({ requests }: FakeNode): unknown[] => requests.map(({ headers }) => headers.authorization);

for (const [transport, Client] of [["node:http", BalsaClient] as const, ["fetch", FetchClient] as const]) {
  describe(`a client behind a proxy, over ${transport}`, () => {
    const open: { close(): unknown }[] = [];

    async function start(respond: Respond): Promise<FakeNode> {
      const node = await startFakeNode(respond);
      open.push(node);
      return node;
    }

    function clientOf(endpoints: readonly string[], options: Partial<ClientOptions> = {}): StoreClient {
      const client = new Client({ endpoints, roundsMax: 1, repeatWrites: false, ...options });
      open.push(client);
      return client;
    }

    afterEach(async () => {
      await Promise.all(open.splice(0).map((one) => one.close()));
    });

    it("sends every request below the endpoint's path", async () => {
      const proxy = await start(accept);
      for (const end of ["/eu/staging", "/eu/staging/"]) {
        const client = clientOf([`${proxy.endpoint.replace("http://", "")}${end}`], { token: "secret" });
        await client.put("a", "1");
        await client.status(new URL(`${proxy.endpoint}${end}`));
        await using watch = client.watch({ key: "a" });
        await watch.started;
      }
      const paths = ["/eu/staging/key/a", "/eu/staging/status", "/eu/staging/watch?key=a&max-age=10000ms"];
      expect([...new Set(pathsAt(proxy))]).to.deep.equal(paths);
      for (const { headers } of proxy.requests) expect(headers.authorization).to.equal("Bearer secret");
    });

    it("keeps the prefix before a key with dot segments", async () => {
      const proxy = await start(accept);
      await clientOf([`${proxy.endpoint}/staging`]).put("a/../b", "1");
      expect(pathsAt(proxy).map(decodeURIComponent)).to.deep.equal(["/staging/key/a/../b"]);
    });

    it("sends no key whose dot segments lead out of the prefix", async () => {
      const proxy = await start(accept);
      const client = clientOf([`${proxy.endpoint}/staging`]);
      for (const key of ["../../prod/key/a", "a//./../../../prod/key/a"])
        expect(await failureOf(client.put(key, "1"))).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
      expect(proxy.requests).to.have.length(0);
      await clientOf([proxy.endpoint]).put("../../a", "1");
      expect(pathsAt(proxy).map(decodeURIComponent)).to.deep.equal(["/key/../../a"]);
    });

    it("does not mistake the key route for a prefix, which would rename every key", async () => {
      const node = await start(accept);
      for (const path of ["/key", "/key/", "/staging/key/", "/monkey"])
        await clientOf([`${node.endpoint}${path}`]).put("a", "1");
      expect(pathsAt(node)).to.deep.equal(["/key/a", "/key/a", "/staging/key/a", "/monkey/key/a"]);
      expect(() => clientOf([`${node.endpoint}/key/a`])).to.throw(RangeError, "remove /key");
    });

    it("sends its token to no other path of the proxy", async () => {
      const proxy = await start(accept);
      await clientOf([`${proxy.endpoint}/staging`], { token: "secret" }).status(new URL(proxy.endpoint));
      expect(proxy.requests[0]?.headers).not.to.have.property("authorization");
    });

    it("follows a redirect to another endpoint, with that endpoint's credentials", async () => {
      const proxy = await start((requested, response) => {
        if (requested.path.startsWith("/n2/")) return accept(requested, response);
        response.writeHead(307, { location: "/n2/key/a" }).end();
      });
      await clientOf([`${proxy.endpoint}/n1`, `${proxy.endpoint.replace("//", "//u:p@")}/n2`]).put("a", "1");
      expect(proxy.requests.map(({ path, headers }) => [path, headers.authorization])).to.deep.equal([
        ["/n1/key/a", undefined],
        ["/n2/key/a", `Basic ${btoa("u:p")}`],
      ]);
    });

    it("follows a redirect only if it keeps the key and the options", async () => {
      for (const [key, location, isFollowed] of [
        ["/config/port", "/key/config/port", false],
        ["a/../b", "/key/b", false],
        ["a%2Fb", "/key/a%2Fb", false],
        ["a#b", "/key/a#b", false],
        ["a?b", "/key/a?b", false],
        ["a\\b", "/key/a\\b", false],
        ["a", "/key/a/", false],
        ["a", "/key/a?ttl=1s", false],
        [Uint8Array.of(0xff), "/key/%FE", false],
        [Uint8Array.of(0xff), "/key/%ff", true],
        ["a.b/", "/key/a.b/", true],
      ] as const) {
        let requests = 0;
        const proxy = await start((requested, response) => {
          if (requests++ > 0) return accept(requested, response);
          response.writeHead(307, { location }).end();
        });
        const result = await clientOf([proxy.endpoint])
          .put(key, "1")
          .then(() => "stored", String);
        expect(result, location).to.contain(isFollowed ? "stored" : "changes the key");
        expect(pathsAt(proxy).slice(1)).to.deep.equal(isFollowed ? [location] : []);
      }
    });

    it("follows no redirect that leaves the prefix", async () => {
      for (const location of ["/key/a", "/staging2/key/a"]) {
        const proxy = await start((_, response) => response.writeHead(307, { location }).end());
        const failure = await failureOf(clientOf([`${proxy.endpoint}/staging`]).put("a", "1"));
        expect(String(failure)).to.contain("none of the endpoints");
        expect(pathsAt(proxy)).to.deep.equal(["/staging/key/a"]);
      }
    });

    it("sends user:password@ as Basic authentication, and shows it in no error", async () => {
      const proxy = await start(page(502));
      const failure = await failureOf(clientOf([`${proxy.endpoint.replace("//", "//ops:p%40ß%@")}/x`]).get("a"));
      expect(proxy.requests[0]?.headers.authorization).to.equal(`Basic ${Buffer.from("ops:p@ß%").toString("base64")}`);
      expect(failure).to.include({
        message: `get("a"): ${proxy.endpoint}/x: a proxy responded 502 in place of the node; if other calls work, the proxy has to allow GET /key/`,
      });
    });

    it("assumes https for a password without a scheme, except on loopback", () => {
      const { endpoints } = clientOf(["u:p@db.example:8091", "u:p@localhost:8091/x", "db.example/a@b"]);
      expect(endpoints.map(({ protocol }) => protocol)).to.deep.equal(["https:", "http:", "http:"]);
    });

    it("ignores a query and a fragment, and shows them in no error", async () => {
      const proxy = await start(page(502));
      const failure = await failureOf(clientOf([`${proxy.endpoint}/x?pass=hunter2#staging`]).put("a", "1"));
      expect(pathsAt(proxy)).to.deep.equal(["/x/key/a"]);
      expect(String(failure)).to.contain(`${proxy.endpoint}/x: a proxy responded 502`);
    });

    it("sends a token instead of user:password@", async () => {
      const node = await start(accept);
      await clientOf([node.endpoint.replace("//", "//ops:hunter2@")], { token: "secret" }).put("a", "1");
      expect(authorizationsAt(node)).to.deep.equal(["Bearer secret"]);
    });

    it("stops sending a password that a node rejects, if the node serves callers without one", async () => {
      const node = await start(acceptAnonymous);
      const client = clientOf([node.endpoint.replace("//", "//u:p@")]);
      await client.put("a", "1");
      await client.put("b", "1");
      expect(authorizationsAt(node)).to.deep.equal([`Basic ${btoa("u:p")}`, undefined, undefined]);
    });

    it("keeps sending a password that is a token, or that a proxy rejects", async () => {
      for (const [password, respond] of [["balsa_revoked", acceptAnonymous] as const, ["p", page(401)] as const]) {
        const server = await start(respond);
        const failure = await failureOf(clientOf([server.endpoint.replace("//", `//u:${password}@`)]).put("a", "1"));
        expect(failure).to.include({ code: "UNAUTHENTICATED", outcome: "not-applied" });
        expect(authorizationsAt(server)).to.deep.equal([`Basic ${btoa(`u:${password}`)}`]);
      }
    });

    for (const status of [404, 408, 425, 429, 499, 500, 502, 503, 504, 521, 530]) {
      it(`repeats reads and named writes at the next endpoint after a ${status}`, async () => {
        const [proxy, node] = [await start(page(status)), await start(accept)];
        const endpoints = [proxy.endpoint, node.endpoint];
        expect(await clientOf(endpoints).get("a")).to.include({ modRevision: 7 });
        await clientOf(endpoints).put("a", "1", { idempotencyKey: "one" });
        for (const { requests } of [proxy, node]) expect(requests[1]?.headers["idempotency-key"]).to.equal("one");
      });

      it(`leaves the outcome of another write unknown after a ${status}, and moves on`, async () => {
        const [proxy, node] = [await start(page(status)), await start(accept)];
        const client = clientOf([proxy.endpoint, node.endpoint]);
        const code = status === 504 ? "TIMEOUT" : "CONNECTION_LOST";
        expect(await failureOf(client.put("a", "1"))).to.include({ code, outcome: "unknown" });
        await client.put("b", "1");
        expect([pathsAt(proxy), pathsAt(node)]).to.deep.equal([["/key/a"], ["/key/b"]]);
      });
    }

    it("stays in doubt when the next endpoint rejects the write", async () => {
      const proxy = await start(page(503));
      const node = await start((_, response) => problem(response, 503, "NO_LEADER", "not-applied"));
      const put = clientOf([proxy.endpoint, node.endpoint]).put("a", "1", { idempotencyKey: "one" });
      expect(await failureOf(put)).to.include({ outcome: "unknown" });
      expect(node.requests).to.have.length(1);
    });

    it("does not mistake a node's own 502 for a proxy's", async () => {
      const node = await start((_, response) => problem(response, 502, "SOURCE_FAILED", "not-applied"));
      expect(await failureOf(clientOf([node.endpoint]).cache("g").get("a"))).to.include({ code: "SOURCE_FAILED" });
    });

    it("reads the revision from an ETag that a compressing proxy has changed", async () => {
      for (const etag of ['W/"7"', '"7-gzip"', 'W/"7-zstd"']) {
        const proxy = await start((_, response) => response.writeHead(200, { etag, "balsa-revision": "9" }).end());
        expect(await clientOf([proxy.endpoint]).get("a")).to.include({ modRevision: 7 });
      }
    });

    it("keeps the reason of a gateway's rejection", async () => {
      const gateway = await start((_, response) => respondJson(response, 403, { detail: "not from this network" }));
      const failure = await failureOf(clientOf([gateway.endpoint]).get("a"));
      expect(failure).to.include({
        code: "FORBIDDEN",
        message: 'get("a"): not from this network; if other calls work, the proxy has to allow GET /key/',
      });
    });

    it("reports a 413 as VALUE_TOO_LARGE", async () => {
      const failure = await failureOf(clientOf([(await start(page(413))).endpoint]).put("a", "1"));
      expect(failure).to.include({ code: "VALUE_TOO_LARGE", outcome: "not-applied" });
    });
  });
}
