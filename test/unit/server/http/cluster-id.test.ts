import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { problemOf, sendRequest } from "../../../support/server/client.ts";
import { FakeNode, memberAt } from "../../../support/server/fake-node.ts";
import { addToken } from "../../../support/server/tokens.ts";

describe("http: Balsa-Cluster-Id", () => {
  let node: FakeNode;

  afterEach(() => node.stop());

  it("is in responses of the fast path, of node:http, of streams and of errors", async () => {
    node = await FakeNode.start();
    // With `keep-alive`, requests for a key take the fast path.
    for (const connection of ["keep-alive", "close"]) {
      for (const [method, path, status] of [
        ["PUT", "/key/a", 204],
        ["GET", "/key/a", 200],
        ["GET", "/key/none", 404],
        ["GET", "/key/a?level=wrong", 400],
        ["HEAD", "/watch?key=a", 200],
        ["GET", "/status", 200],
        ["GET", "/nothing", 404],
      ] as const) {
        const reply = await sendRequest(node.port, method, path, { headers: { connection } });
        expect([reply.status, reply.headers["balsa-cluster-id"]], path).to.deep.equal([status, "c1"]);
      }
    }
  });

  it("in a request rejects it at another cluster, before anything is proposed", async () => {
    node = await FakeNode.start();
    const reply = await sendRequest(node.port, "PUT", "/key/a", { headers: { "balsa-cluster-id": "c0" } });
    expect(problemOf(reply)).to.include({ status: 410, code: "COMPACTED", outcome: "not-applied" });
    expect(reply.headers["balsa-cluster-id"]).to.equal("c1");
    expect(node.sentToRaft.map(({ kind }) => kind)).not.to.include("propose");
    expect((await sendRequest(node.port, "PUT", "/key/a", { headers: { "balsa-cluster-id": "c1" } })).status).to.equal(
      204,
    );
  });

  it("is withheld until its peers have joined by a bootstrap node that may just have lost its directory", async () => {
    node = await FakeNode.start({ peersAwaited: 2 }, (fake) => {
      fake.configuration = { ...fake.configuration, voters: ["n1"], members: { n1: memberAt(8091) } };
    });
    const named = { headers: { "balsa-cluster-id": "c0" } };
    const rejected = await sendRequest(node.port, "PUT", "/key/a", named);
    expect(problemOf(rejected)).to.include({ status: 503, code: "NO_LEADER", outcome: "not-applied" });
    for (const reply of [rejected, await sendRequest(node.port, "GET", "/status")])
      expect(reply.headers).not.to.have.property("balsa-cluster-id");

    const held = sendRequest(node.port, "PUT", "/key/a");
    const members = { n1: memberAt(8091), n2: memberAt(8092) };
    node.configuration = { ...node.configuration, voters: ["n1", "n2"], members };
    node.sendLeadership();
    expect((await held).headers["balsa-cluster-id"]).to.equal("c1");
    expect((await sendRequest(node.port, "PUT", "/key/a", named)).status).to.equal(410);
  });

  it("can be read and sent by an allowed origin", async () => {
    const origin = "https://app.example";
    node = await FakeNode.start({ corsOrigins: [origin] });
    const reply = await sendRequest(node.port, "GET", "/key/a", { headers: { origin } });
    expect(reply.headers["access-control-expose-headers"])
      .to.include("Balsa-Cluster-Id")
      .and.include("Balsa-Cluster-Version")
      .and.include("Date");
    const headers = { origin, "access-control-request-method": "PUT" };
    const preflight = await sendRequest(node.port, "OPTIONS", "/key/a", { headers });
    expect(preflight.headers["access-control-allow-headers"]?.split(", ")).to.include.members([
      "Balsa-Cluster-Id",
      "traceparent",
      "tracestate",
      "Cache-Control",
    ]);
  });

  it("is only for authenticated callers where tokens are required", async () => {
    node = await FakeNode.start({ tokens: "required", hasProgram: true });
    const reader = addToken(node, "reader", { read: [""] });
    expect((await sendRequest(node.port, "GET", "/key/a", reader)).headers["balsa-cluster-id"]).to.equal("c1");
    const other = { "balsa-cluster-id": "c0" };
    expect(
      (await sendRequest(node.port, "GET", "/key/a", { headers: { ...reader.headers, ...other } })).status,
    ).to.equal(410);
    for (const [path, status] of Object.entries({ "/key/a": 401, "/livez": 200, "/nothing": 404 })) {
      const reply = await sendRequest(node.port, "GET", path, { headers: other });
      expect([reply.status, reply.headers["balsa-cluster-id"]], path).to.deep.equal([status, undefined]);
    }
  });
});
