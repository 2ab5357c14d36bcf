/**
 * @module
 * Authorization bypasses that other stores have had. Each is blocked at both checks: when a request arrives, and when
 * it is applied.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { Propose } from "../../../../src/actors/protocol/ingress-raft.ts";
import { problemOf, RawConnection, type SendOptions, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken, revokeToken } from "../../../support/server/tokens.ts";
import { untilTrue } from "../../../support/until.ts";

describe("authorization bypasses", () => {
  let node: FakeNode;
  let admin: SendOptions;
  let mine: SendOptions;
  let other: SendOptions;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "required" });
    node.markFresh(-3_600_000);
    admin = addToken(node, "admin", { admin: true });
    mine = addToken(node, "mine", { read: ["a/"], write: ["a/"] });
    other = addToken(node, "other", { read: ["b/"], write: ["b/"] });
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  function send(
    sender: SendOptions,
    method: string,
    target: string,
    extra: SendOptions = {},
  ): ReturnType<typeof sendRequest> {
    return sendRequest(node.port, method, target, { ...extra, headers: { ...extra.headers, ...sender.headers } });
  }

  it("an error names the missing permission", async () => {
    const writer = addToken(node, "writer", { write: ["a/"] });
    const body = JSON.stringify({ then: [{ put: { key: "b/1", value: "v" } }, { get: { key: "b/1" } }] });
    const details = await Promise.all([
      send(writer, "GET", "/key/a/1"),
      send(writer, "PUT", "/key/b/1", { body: "v" }),
      send(writer, "POST", "/txn", { body }),
      send(writer, "GET", "/status"),
      send(writer, "GET", "/token"),
    ]);
    expect(details.map((reply) => problemOf(reply).detail)).to.deep.equal([
      'the token "writer" lacks read permission for the key "a/1"',
      'the token "writer" lacks write permission for the key "b/1"',
      'the token "writer" lacks write permission for the key "b/1"',
      'the token "writer" lacks the observe permission',
      'the token "writer" lacks the admin permission',
    ]);
  });

  async function leaseOf(sender: SendOptions): Promise<string> {
    return JSON.parse(String((await send(sender, "POST", "/lease", { body: '{"ttl":"1h"}' })).body)).id;
  }

  it("a lease that holds other tokens' keys cannot be revoked, renewed, attached to or read", async () => {
    const lease = await leaseOf(other);
    expect((await send(other, "PUT", `/key/b/1?lease=${lease}`, { body: "v" })).status).to.equal(204);
    const attach = JSON.stringify({ then: [{ txn: { then: [{ put: { key: "a/1", value: "v", lease } }] } }] });
    const tried = [
      await send(mine, "DELETE", `/lease/${lease}`),
      await send(mine, "POST", `/lease/${lease}/keepalive`),
      await send(mine, "PUT", `/key/a/1?lease=${lease}`, { body: "v" }),
      await send(mine, "POST", "/txn", { body: attach }),
      await send(mine, "GET", `/lease/${lease}`),
      await send(mine, "GET", "/lease"),
    ];
    expect(tried.map(({ status }) => status)).to.deep.equal([403, 403, 403, 403, 403, 403]);
    expect((await send(other, "GET", "/key/b/1")).status).to.equal(200);
    expect((await send(other, "DELETE", `/lease/${lease}`)).status).to.equal(204);
  });

  it("one token's Idempotency-Key does not reveal its response to another token", async () => {
    const headers = { "idempotency-key": "k" };
    const body = JSON.stringify({ then: [{ put: { key: "a/1", value: "v" } }] });
    expect((await send(mine, "POST", "/txn", { headers, body })).status).to.equal(200);
    expect((await send(other, "POST", "/txn", { headers, body })).status).to.equal(403);
    // Each token has its own namespace of idempotency keys.
    const own = await send(other, "PUT", "/key/b/1", { headers, body: "v" });
    expect(own.status).to.equal(204);
  });

  it("a retry gets the first response, even if its token has since lost the permission", async () => {
    const lease = await leaseOf(mine);
    const first: SendOptions = { headers: { "idempotency-key": "k" }, body: "v" };
    expect((await send(mine, "PUT", `/key/a/1?lease=${lease}`, first)).status).to.equal(204);
    expect((await send(admin, "PUT", `/key/b/1?lease=${lease}`, { body: "v" })).status).to.equal(204);
    expect((await send(mine, "PUT", `/key/a/2?lease=${lease}`, { body: "v" })).status).to.equal(403);
    const repeated = await send(mine, "PUT", `/key/a/1?lease=${lease}`, first);
    expect([repeated.status, repeated.headers.etag]).to.deep.equal([204, '"1"']);
  });

  it("a sequence number in another token's session is a separate request", async () => {
    const opened = await send(mine, "POST", "/session", { headers: { "balsa-session": "new" } });
    const headers = { "balsa-session": `${JSON.parse(String(opened.body)).id}; number=1; awaited=1` };
    const body = JSON.stringify({ then: [{ put: { key: "a/1", value: "v" } }] });
    expect((await send(mine, "POST", "/txn", { headers, body })).status).to.equal(200);
    const repeated = await send(admin, "POST", "/txn", { headers, body });
    expect(problemOf(repeated).code).to.equal("IDEMPOTENCY_MISMATCH");
  });

  it("a cursor from another token's listing grants no access", async () => {
    for (const key of ["b/1", "b/2"]) await send(other, "PUT", `/key/${key}`, { body: "v" });
    const page = await send(other, "GET", "/keys?prefix=b/&limit=1");
    const { cursor } = JSON.parse(String(page.body));
    expect((await send(mine, "GET", `/keys?cursor=${cursor}`)).status).to.equal(403);
    expect((await send(other, "GET", `/keys?cursor=${cursor}`)).status).to.equal(200);
  });

  it("?redirect is authorized before it redirects", async () => {
    node.leaderId = "n2";
    node.sendLeadership();
    expect((await send(mine, "PUT", "/key/b/1?redirect", { body: "v" })).status).to.equal(403);
    expect((await send(mine, "GET", "/key/b/1?redirect")).status).to.equal(403);
    expect((await send(mine, "GET", "/key/a/1?redirect")).status).to.equal(307);
  });

  it("a write whose token is revoked in flight is not applied", async () => {
    const held: Propose[] = [];
    node.onMessage = (message) => message.kind === "propose" && held.push(message) > 0;
    const writing = send(mine, "PUT", "/key/a/1", { body: "v" });
    await untilTrue("a request held", () => held.length > 0);
    revokeToken(node, "mine");
    node.onMessage = () => false;
    for (const message of held) node.acceptAndApply(message);
    expect(problemOf(await writing)).to.include({ code: "UNAUTHENTICATED", outcome: "not-applied" });
    expect((await send(admin, "GET", "/key/a/1")).status).to.equal(404);
  });

  it("a read whose token is revoked while it waits is not served", async () => {
    const held: number[] = [];
    node.onMessage = (message) => message.kind === "readIndex" && held.push(message.readId) > 0;
    const reading = send(mine, "GET", "/key/a/1");
    const listing = send(mine, "GET", "/keys?prefix=a/");
    await untilTrue("a request held", () => held.length > 0);
    revokeToken(node, "mine");
    node.onMessage = (message) => {
      if (message.kind === "readIndex") node.grantRead(message.readId);
      return message.kind === "readIndex";
    };
    for (const readId of held) node.grantRead(readId);
    expect([(await reading).status, (await listing).status]).to.deep.equal([401, 401]);
  });

  it("a token that was revoked while this node was cut off cannot change members", async () => {
    const held: number[] = [];
    node.onMessage = (message) => message.kind === "readIndex" && held.push(message.readId) > 0;
    const tried = [
      send(admin, "DELETE", "/cluster/members/n3"),
      send(admin, "POST", "/cluster/transfer", { body: '{"to":"n2"}' }),
    ];
    await untilTrue("a request held", () => held.length > 0);
    revokeToken(node, "admin");
    node.onMessage = (message) => {
      if (message.kind === "readIndex") node.grantRead(message.readId);
      return message.kind === "readIndex";
    };
    for (const readId of held) node.grantRead(readId);
    for (const reply of tried) expect(problemOf(await reply).code).to.equal("UNAUTHENTICATED");
    const requested = new Set(node.sentToRaft.map(({ kind }) => kind));
    expect(requested).not.to.include("proposeConfiguration").and.not.to.include("transferLeadership");
  });

  it("a watch ends when its token is revoked or expires", async () => {
    const brief = addToken(node, "brief", { read: ["a/"] }, Date.now() + 1_500);
    for (const [sender, end] of [
      [mine, () => revokeToken(node, "mine")],
      [brief, () => undefined],
    ] as const) {
      const connection = new RawConnection(node.port);
      const token = String(sender.headers?.["authorization"]);
      connection.socket.write(`GET /watch?prefix=a/ HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${token}\r\n\r\n`);
      await connection.until("text/event-stream");
      end();
      await connection.closed();
      expect((await send(sender, "GET", "/key/a/1")).status).to.equal(401);
    }
  });

  it("a node without leader contact for a second serves no stale read with a token", async () => {
    const targets = ["/key/a/1?level=stale", "/keys?prefix=a/&level=stale", "/watch?prefix=a/&since=0"];
    for (const target of targets) expect((await send(mine, "HEAD", target)).status, target).to.be.oneOf([200, 404]);
    node.markFresh(1_001);
    for (const target of targets) expect((await send(mine, "HEAD", target)).status, target).to.equal(503);
    expect(problemOf(await send(mine, "GET", "/key/a/1?level=stale")).code).to.equal("NO_LEADER");
  });
});
