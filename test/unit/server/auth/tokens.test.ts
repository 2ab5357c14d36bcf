import { createHash } from "node:crypto";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { problemOf, RawConnection, type Reply, type SendOptions, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken, revokeToken } from "../../../support/server/tokens.ts";
import { untilTrue } from "../../../support/until.ts";

function bodyOf(reply: Reply): Record<string, unknown> {
  return JSON.parse(String(reply.body));
}

function bearer(secret: unknown): SendOptions {
  return { headers: { authorization: `Bearer ${String(secret)}` } };
}

describe("http: tokens", () => {
  const useFakeClock = fakeClocks();
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "accepted" });
    node.markFresh(-3_600_000);
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  function create(body: object, sender: SendOptions = {}): Promise<Reply> {
    return sendRequest(node.port, "POST", "/token", { ...sender, body: JSON.stringify(body) });
  }

  it("are created, shown once, listed without their secret, and revoked", async () => {
    const made = await create({ name: "ci", read: ["config/"], write: ["jobs/"], ttl: "90d" });
    expect([made.status, made.headers.location, made.headers["cache-control"]]).to.deep.equal([
      201,
      "/token/ci",
      "no-store",
    ]);
    const { token, ...described } = bodyOf(made);
    expect(token).to.match(/^balsa_[\w-]{43}$/);
    expect(described).to.deep.include({
      name: "ci",
      read: ["config/"],
      write: ["jobs/"],
      observe: false,
      admin: false,
    });
    const daysLeft = (Date.parse(String(described["expiresAt"])) - Date.now()) / 86_400_000;
    expect(daysLeft).to.be.within(89.9, 90);
    const list = await sendRequest(node.port, "GET", "/token");
    expect(bodyOf(list)).to.deep.equal({ tokens: [described] });

    expect((await sendRequest(node.port, "GET", "/key/config/a", bearer(token))).status).to.equal(404);
    expect(problemOf(await sendRequest(node.port, "GET", "/key/jobs/a", bearer(token))).code).to.equal("FORBIDDEN");
    const basic = Buffer.from(`anybody:${String(token)}`).toString("base64");
    const byPassword = await sendRequest(node.port, "GET", "/key/config/a", {
      headers: { authorization: `Basic ${basic}` },
    });
    expect(byPassword.status).to.equal(404);

    expect(problemOf(await create({ name: "ci" }))).to.include({ status: 409, code: "TOKEN_EXISTS" });
    expect((await sendRequest(node.port, "DELETE", "/token/ci")).status).to.equal(204);
    expect(problemOf(await sendRequest(node.port, "DELETE", "/token/ci"))).to.include({
      status: 404,
      code: "TOKEN_NOT_FOUND",
    });
    const rejected = await sendRequest(node.port, "GET", "/key/config/a", bearer(token));
    expect(problemOf(rejected).code).to.equal("UNAUTHENTICATED");
    expect(rejected.headers["www-authenticate"]).to.equal('Bearer realm="balsa"');
  });

  it("are in no log line, and each change is logged with its caller, action, address and result", async () => {
    const admin = addToken(node, "root", { admin: true });
    const made = await create({ name: "ci", admin: true }, admin);
    const secret = String(bodyOf(made)["token"]);
    await sendRequest(node.port, "DELETE", "/token/ci", bearer(secret));
    const lines = node.logged.map(({ message, fields }) => [message, fields["by"], fields["from"]]);
    expect(lines).to.deep.equal([
      ['POST /token of token "ci" was answered with 201', "token root", "127.0.0.1"],
      ['DELETE /token/ci of token "ci" was answered with 204', "token ci", "127.0.0.1"],
    ]);
    const hash = createHash("sha256").update(secret).digest("hex");
    const logged = JSON.stringify([node.logged, bodyOf(await sendRequest(node.port, "GET", "/status"))]);
    expect(logged).not.to.include(secret.slice(6, 20));
    expect(logged).not.to.include(hash.slice(0, 12));
  });

  it("are in no log line and no error, even when the secret is given as the name", async () => {
    const secret = String(bodyOf(await create({ name: "ci", admin: true }))["token"]);
    const revoked = await sendRequest(node.port, "DELETE", `/token/${secret}`);
    const named = await create({ name: secret });
    expect([revoked.status, named.status]).to.deep.equal([404, 400]);
    expect(String(revoked.body)).to.include("balsa_…");
    const logged = JSON.stringify([node.logged, String(revoked.body), String(named.body)]);
    expect(logged).to.include("DELETE /token/balsa_…");
    expect(logged).not.to.include(secret);
  });

  it("that have expired free their names and, after a day, their capacity", async () => {
    const now = Date.now();
    addToken(node, "night", { read: ["a/"] }, now - 1_000);
    addToken(node, "old", { read: ["a/"] }, now - 25 * 3_600_000);
    addToken(node, "recent", { read: ["a/"] }, now - 23 * 3_600_000);
    addToken(node, "valid", { read: ["a/"] }, now + 60_000);
    expect((await create({ name: "valid" })).status).to.equal(409);
    expect((await create({ name: "night", read: ["b/"] })).status).to.equal(201);
    const list = bodyOf(await sendRequest(node.port, "GET", "/token"))["tokens"] as readonly {
      readonly name: string;
    }[];
    expect(list.map(({ name }) => name)).to.deep.equal(["night", "recent", "valid"]);
  });

  it("that were just created on another node are known here on first use", async () => {
    const [secret, held] = [{ headers: { authorization: "Bearer secret-new" } }, [] as number[]];
    node.onMessage = (message) => message.kind === "readIndex" && held.push(message.readId) > 0;
    const writing = sendRequest(node.port, "PUT", "/key/a/1", { ...secret, body: "v" });
    await untilTrue("a request held", () => held.length > 0);
    addToken(node, "new", { write: ["a/"] });
    node.onMessage = () => false;
    for (const readId of held) node.grantRead(readId);
    expect((await writing).status).to.equal(204);
  });

  it("that a node without a leader does not know may be known to others", async () => {
    node.leaderId = null;
    node.sendLeadership();
    const headers = { authorization: "Bearer unknown", "balsa-timeout": "50ms" };
    expect(problemOf(await sendRequest(node.port, "GET", "/key/a", { headers }))).to.include({
      status: 503,
      code: "NO_LEADER",
    });
  });

  for (const body of [
    {},
    { name: "" },
    { name: "a\nb" },
    { name: "a", ttl: "10ms" },
    { name: "a", read: "p/" },
    { name: "a", admin: "yes" },
    { name: "a", rights: [] },
    { name: "a", read: [1] },
  ]) {
    it(`are rejected with the body ${JSON.stringify(body)}`, async () => {
      expect(problemOf(await create(body))).to.include({ status: 400, code: "BAD_REQUEST" });
    });
  }

  it("that are invalid get 401 without waiting for a timer, however often they are sent", async () => {
    useFakeClock();
    const connection = new RawConnection(node.port);
    for (let sent = 1; sent <= 8; sent++) {
      connection.socket.write("GET /key/a HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer revoked\r\n\r\n");
      await connection.until("HTTP/1.1 401", sent);
    }
    connection.socket.destroy();
  });

  it("that are revoked end their watches without waiting for a timer", async () => {
    useFakeClock();
    addToken(node, "reader", { read: ["a/"] });
    const connection = new RawConnection(node.port);
    const fields = "Host: localhost\r\nAuthorization: Bearer secret-reader\r\n";
    connection.socket.write(`GET /watch?prefix=a/ HTTP/1.1\r\n${fields}\r\n`);
    await connection.until("event: progress");
    revokeToken(node, "reader");
    await connection.closed();
  });
});

describe("http: a cluster that has just been restored with its tokens", () => {
  it("accepts writes with a token once every member supports them", async () => {
    const node = await FakeNode.start({ tokens: "required" });
    try {
      node.configuration = { ...node.configuration, level: 1 };
      node.sendLeadership();
      const writer = addToken(node, "writer", { write: ["a/"] });
      const early = sendRequest(node.port, "PUT", "/key/a/1", { ...writer, body: "v" });
      // This completes after the write has started to wait.
      await sendRequest(node.port, "PUT", "/key/b/1", { ...writer, body: "v" });
      expect(node.sentToRaft.filter(({ kind }) => kind === "propose")).to.deep.equal([]);
      node.configuration = { ...node.configuration, level: 18 };
      node.sendLeadership();
      expect((await early).status).to.equal(204);
    } finally {
      await node.stop();
    }
  });
});

describe("http: a node that requires tokens", () => {
  it("stops when there is no token, and starts when all admin tokens have expired", async () => {
    const node = await FakeNode.start({ tokens: "required" });
    try {
      node.markFresh();
      await sendRequest(node.port, "GET", "/readyz");
      expect(node.failures.map(String).join()).to.include("balsa token create NAME --admin");
      node.failures.length = 0;
      addToken(node, "ops", { admin: true }, Date.now() - 1);
      expect((await sendRequest(node.port, "GET", "/readyz")).status).to.equal(200);
      expect(node.failures).to.deep.equal([]);
      expect(node.logged.map(({ level: kind }) => kind)).to.deep.equal(["warn"]);
    } finally {
      await node.stop();
    }
  });
});

describe("http: without tokens turned on", () => {
  it("Authorization is ignored", async () => {
    const node = await FakeNode.start({});
    try {
      expect((await sendRequest(node.port, "PUT", "/key/a", { ...bearer("anything"), body: "v" })).status).to.equal(
        204,
      );
      expect((await sendRequest(node.port, "GET", "/status", bearer("anything"))).status).to.equal(200);
    } finally {
      await node.stop();
    }
  });
});
