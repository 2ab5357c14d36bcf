import { expect } from "chai";
import { afterEach, beforeEach, it } from "mocha";
import { normalizeAbsoluteForm } from "../../../../src/server/http/server.ts";
import { problemOf, type Reply, type SendOptions, sendRequest } from "../../../support/server/client.ts";
import { describeEachMode } from "../../../support/server/connection-modes.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

describeEachMode("http: a request target in absolute form", ({ isSecure }) => {
  it("is reduced to its path and query, with its authority as the Host", () => {
    const forms: readonly (readonly [target: string, url: string, host: string])[] = [
      ["http://127.0.0.1:8091/key/a", "/key/a", "127.0.0.1:8091"],
      ["HTTP://LocalHost/key/a%2Fb?level=stale", "/key/a%2Fb?level=stale", "LocalHost"],
      ["https://[::1]:8091/key/http://b", "/key/http://b", "[::1]:8091"],
      ["http://localhost", "/", "localhost"],
      ["http://localhost?x", "/?x", "localhost"],
      // Other forms stay unchanged.
      ["/key/http://b", "/key/http://b", "sent"],
      ["http://user:secret@localhost/key/a", "http://user:secret@localhost/key/a", "sent"],
      ["http:///key/a", "http:///key/a", "sent"],
      ["*", "*", "sent"],
    ];
    for (const [target, url, host] of forms) {
      const request = { url: target, headers: { host: "sent" }, httpVersionMinor: 1 };
      normalizeAbsoluteForm(request);
      expect([request.url, request.headers.host]).to.deep.equal([url, host]);
    }
  });

  describe("at a node", () => {
    let node: FakeNode;

    beforeEach(async () => {
      node = await FakeNode.start({ slowRequestMs: 1 });
    });

    afterEach(async () => {
      await node.stop();
      expect(node.failures).to.deep.equal([]);
    });

    function requestAs(method: string, path: string, requested: SendOptions = {}): Promise<Reply> {
      return sendRequest(node.port, method, `http://127.0.0.1:${node.port}${path}`, requested);
    }

    it("reads and writes as its path does, and is the same request under an Idempotency-Key", async () => {
      const headers = { "idempotency-key": "k1" };
      const first = await requestAs("PUT", "/key/a", { headers, body: "1" });
      expect([first.status, first.headers.etag]).to.deep.equal([204, '"1"']);
      const again = await sendRequest(node.port, "PUT", "/key/a", { headers, body: "1" });
      expect([again.status, again.headers.etag]).to.deep.equal([204, '"1"']);
      expect((await requestAs("GET", "/key/a")).body.toString()).to.equal("1");
    });

    it("is redirected to the path at the leader", async () => {
      node.leaderId = "n2";
      node.sendLeadership();
      const reply = await requestAs("GET", "/key/a?redirect");
      const location = `${isSecure ? "https" : "http"}://127.0.0.1:8092/key/a?redirect`;
      expect([reply.status, reply.headers.location]).to.deep.equal([307, location]);
    });

    it("is validated by its authority, whatever the Host header says", async () => {
      const headers = { host: "localhost" };
      const foreign = await sendRequest(node.port, "GET", "http://evil.example/key/a", { headers });
      expect(problemOf(foreign).code).to.equal("WRONG_HOST");
      const own = await sendRequest(node.port, "GET", "http://localhost/livez", { headers: { host: "evil.example" } });
      expect(own.status).to.equal(200);
    });

    it("is logged as a path for a slow request", async () => {
      node.onMessage = () => true;
      await requestAs("GET", "/key/slow", { headers: { "balsa-timeout": "60ms" } });
      expect(node.logged.map(({ fields }) => fields["target"])).to.deep.equal(["/key/…"]);
    });
  });
});
