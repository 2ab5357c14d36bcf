import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { machineLimits } from "../../../../../src/kv/limits.ts";
import { emptyConfiguration } from "../../../../../src/raft/types.ts";
import { problemOf, type Reply, type SendOptions, sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";

function inSession(session: string, extra: SendOptions = {}): SendOptions {
  return { ...extra, headers: { ...extra.headers, "balsa-session": session } };
}

function comparable({ status, headers, body }: Reply): unknown {
  return [status, headers.etag, headers["balsa-revision"], headers["balsa-deleted"], String(body)];
}

describe("http: write sessions", () => {
  let node: FakeNode;
  let id: string;

  beforeEach(async () => {
    node = await FakeNode.start({ corsOrigins: ["https://app.example"] });
    const opened = await sendRequest(node.port, "POST", "/session", inSession("new"));
    expect(opened.status).to.equal(201);
    id = JSON.parse(String(opened.body)).id;
    expect(id).to.match(/^[\w-]{16}$/);
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  const writes: readonly (readonly [method: string, target: string, ask?: SendOptions])[] = [
    ["PUT", "/key/a", { body: "1" }],
    ["DELETE", "/key/a"],
    ["POST", "/key", { body: '{"a":"1"}' }],
    ["DELETE", "/keys?prefix=a"],
    ["POST", "/txn", { body: '{"then":[{"put":{"key":"a","value":"1"}}]}' }],
    ["POST", "/lease", { body: '{"ttl":"30s"}' }],
  ];
  for (const [method, target, extra = {}] of writes) {
    it(`executes ${method} ${target} once, and replays its response after other writes`, async () => {
      await sendRequest(node.port, "PUT", "/key/a", { body: "0" });
      const write = inSession(`${id}; number=1; awaited=1`, extra);
      const first = await sendRequest(node.port, method, target, write);
      expect(first.status).to.be.within(200, 204);
      const revision = node.view.revision();
      await sendRequest(node.port, "PUT", "/key/between", inSession(`${id}; number=2; awaited=1`, { body: "x" }));
      expect(comparable(await sendRequest(node.port, method, target, write))).to.deep.equal(comparable(first));
      expect(node.view.revision()).to.equal(revision + 1);
    });
  }

  it("rejects a number that is not awaited any more, and says that an earlier request may have been executed", async () => {
    await sendRequest(node.port, "PUT", "/key/a", inSession(`${id}; number=3; awaited=3`, { body: "1" }));
    const late = await sendRequest(node.port, "PUT", "/key/a", inSession(`${id}; number=2; awaited=1`, { body: "1" }));
    expect(problemOf(late)).to.include({ code: "SESSION_EXPIRED", status: 410, outcome: "unknown" });
    const unknown = await sendRequest(
      node.port,
      "PUT",
      "/key/a",
      inSession("AAAAAAAAAAAAAAAA; number=1; awaited=1", { body: "1" }),
    );
    expect(problemOf(unknown)).to.include({ code: "SESSION_EXPIRED", status: 410, outcome: "unknown" });
    expect(node.view.revision()).to.equal(1);
  });

  it("reports success for a write conditional on one of several revisions, however much its session holds", async () => {
    node.view.limits = { ...machineLimits, windowBytesMax: 1 };
    await sendRequest(node.port, "PUT", "/key/a", { body: "0" });
    const put = inSession(`${id}; number=1; awaited=1`, { headers: { "if-match": '"1", "7"' }, body: "1" });
    const first = await sendRequest(node.port, "PUT", "/key/a?ttl=30s", put);
    expect(first).to.deep.include({ status: 204 });
    expect(first.headers["balsa-lease"]).to.match(/^\d+$/);
    const second = await sendRequest(node.port, "PUT", "/key/a?ttl=30s", put);
    expect(comparable(second)).to.deep.equal(comparable(first));
    expect(second.headers["balsa-lease"]).to.equal(first.headers["balsa-lease"]);
  });

  it("rejects a number that was sent with another request", async () => {
    await sendRequest(node.port, "PUT", "/key/a", inSession(`${id};number=1;awaited=1`, { body: "1" }));
    const other = await sendRequest(node.port, "PUT", "/key/a", inSession(`${id};number=1;awaited=1`, { body: "2" }));
    expect(problemOf(other)).to.include({ code: "IDEMPOTENCY_MISMATCH", status: 422, outcome: "not-applied" });
    expect(problemOf(other).detail).to.contain("this number of the session");
  });

  it("rejects an invalid session position, and changes nothing", async () => {
    const wrong = [
      "",
      id,
      `${id}; number=1`,
      `${id}; awaited=1; number=1`,
      `${id}; number=0; awaited=0`,
      `${id}; number=1; awaited=2`,
      `${id}; number=4097; awaited=1`,
      `${id}; number=1000000000000000; awaited=1000000000000000`,
      `${id}; number=9007199254740991; awaited=9007199254740991`,
      `${id}; number=9007199254740992; awaited=9007199254740992`,
      `${id}x; number=1; awaited=1`,
    ];
    for (const session of wrong) {
      const reply = await sendRequest(node.port, "PUT", "/key/a", inSession(session, { body: "1" }));
      expect(problemOf(reply), session).to.include({ code: "BAD_REQUEST", status: 400 });
    }
    const both = inSession(`${id}; number=1; awaited=1`, { headers: { "idempotency-key": "k" }, body: "1" });
    expect((await sendRequest(node.port, "PUT", "/key/a", both)).status).to.equal(400);
    expect((await sendRequest(node.port, "POST", "/session", inSession(`${id}; number=1; awaited=1`))).status).to.equal(
      400,
    );
    expect((await sendRequest(node.port, "POST", "/session")).status).to.equal(400);
    expect((await sendRequest(node.port, "PUT", "/key/a", inSession("new", { body: "1" }))).status).to.equal(400);
    expect((await sendRequest(node.port, "POST", "/remove", inSession(`${id}; number=1; awaited=1`))).status).to.equal(
      400,
    );
    expect(node.view.revision()).to.equal(0);
  });

  it("returns the same session to a retry under an Idempotency-Key", async () => {
    const keyed = inSession("new", { headers: { "idempotency-key": "open" } });
    const [one, other] = [
      await sendRequest(node.port, "POST", "/session", keyed),
      await sendRequest(node.port, "POST", "/session", keyed),
    ];
    expect(String(one.body)).to.equal(String(other.body));
    expect(String(one.body)).not.to.contain(id);
  });

  it("rejects new sessions with 503 and Retry-After at capacity", async () => {
    node.view.limits = { ...machineLimits, writeSessionsBytesMax: 1 };
    const reply = await sendRequest(node.port, "POST", "/session", inSession("new"));
    expect(problemOf(reply)).to.include({ code: "OVERLOADED", status: 503, outcome: "not-applied" });
    expect(reply.headers["retry-after"]).to.equal("1");
  });

  it("is available to pages of an allowed origin", async () => {
    const headers = { origin: "https://app.example", "access-control-request-method": "PUT" };
    const { headers: allowed } = await sendRequest(node.port, "OPTIONS", "/key/a", { headers });
    expect(allowed["access-control-allow-headers"]).to.contain("Balsa-Session");
  });

  it("sends clients to another node while this one has yet to learn of the cluster", async () => {
    node.configuration = emptyConfiguration;
    node.sendLeadership();
    const opening = await sendRequest(node.port, "POST", "/session", inSession("new"));
    expect(problemOf(opening)).to.include({ code: "TOO_STALE", status: 503 });
  });
});
