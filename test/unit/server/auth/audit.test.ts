import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { leakIn, secrets } from "../../../support/secrets.ts";
import { RawConnection, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken } from "../../../support/server/tokens.ts";
import { untilTrue } from "../../../support/until.ts";

describe("http: the audit log", () => {
  const useFakeClock = fakeClocks();
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "required" });
    node.markFresh();
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  const messages = (): readonly string[] => node.logged.map(({ message }) => message);

  it("has each saved backup, and no other read", async () => {
    const admin = addToken(node, "root", { admin: true });
    await sendRequest(node.port, "HEAD", "/snapshot", admin);
    await sendRequest(node.port, "GET", "/token", admin);
    await sendRequest(node.port, "GET", "/snapshot?tokens", admin);
    expect(messages()).to.deep.equal(["GET /snapshot of a backup was answered with 200"]);
    expect(node.logged[0]?.fields).to.include({ by: "token root", revision: 0, withTokens: true, complete: true });
  });

  it("has a new token's permissions, with its prefixes as quoted text", async () => {
    const body = JSON.stringify({ name: "ci", read: ['a","b\n'], write: [{ prefixBase64: "/w==" }], observe: true });
    await sendRequest(node.port, "POST", "/token", { ...addToken(node, "root", { admin: true }), body });
    expect(node.logged[0]?.fields).to.include({
      read: String.raw`["a\",\"b\n"]`,
      write: '[{"prefixBase64":"/w=="}]',
      observe: true,
      admin: false,
      expiresAt: null,
    });
  });

  it("names the member of each member route", async () => {
    const admin = addToken(node, "root", { admin: true });
    const n2 = { id: "n2", httpAddr: "127.0.0.1:8092", raftAddr: "127.0.0.1:9092" };
    await sendRequest(node.port, "POST", "/remove", { ...admin, body: '{"id":"n9"}' });
    await sendRequest(node.port, "POST", "/cluster/transfer", { ...admin, body: '{"to":"n1"}' });
    await sendRequest(node.port, "POST", "/join", { ...admin, body: JSON.stringify(n2) });
    expect(messages()).to.deep.equal([
      'POST /remove of member "n9" was answered with 404',
      'POST /cluster/transfer of member "n1" was answered with 200',
      'POST /join of member "n2" was answered with 200',
    ]);
    expect(node.logged[2]?.fields).to.include({ httpAddr: n2.httpAddr, raftAddr: n2.raftAddr });
  });

  it("has a change whose client left before the response", async () => {
    addToken(node, "root", { admin: true });
    node.onMessage = ({ kind }) => kind === "propose";
    const connection = new RawConnection(node.port);
    connection.socket.write(
      "DELETE /token/ci HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer secret-root\r\n\r\n",
    );
    await untilTrue("it is proposed", () => node.sentToRaft.some(({ kind }) => kind === "propose"));
    connection.reset();
    await untilTrue("it is logged", () => node.logged.length > 0);
    expect(messages()).to.deep.equal(['DELETE /token/ci of token "ci" lost its connection']);
  });

  it("has ten denials of each status in a window, then the count of the others", async () => {
    const clock = useFakeClock();
    const reader = addToken(node, "reader", { read: ["a/"] });
    for (let sent = 0; sent < 13; sent++) await sendRequest(node.port, "GET", "/key/a?level=stale");
    await sendRequest(node.port, "POST", "/compact", reader);
    clock.tick(10_000);
    await sendRequest(node.port, "PUT", "/key/b");
    expect(messages()).to.deep.equal([
      ...Array.from({ length: 10 }, () => "GET /key/… was denied with 401"),
      "POST /compact was denied with 403",
      "3 more requests were denied with 401",
      "PUT /key/… was denied with 401",
    ]);
    expect(node.logged[10]?.fields).to.deep.equal({ by: "token reader", from: "127.0.0.1" });
  });

  it("has no part of a secret at the end of a long path", async () => {
    await sendRequest(node.port, "GET", `/key/${"k".repeat(160)}balsa_${"S".repeat(43)}/a`);
    expect(messages().join()).to.include("balsa_…").and.not.include("SS");
    await sendRequest(node.port, "GET", `/key/${"k".repeat(170)}/${secrets.body.given.slice(-44)}/a`);
    expect(leakIn(messages().join(), secrets.body)).to.equal(undefined);
  });
});
