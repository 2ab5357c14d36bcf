import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { problemOf, type Reply, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken, revokeToken } from "../../../support/server/tokens.ts";

const tokens = {
  admin: { admin: true },
  a: { write: ["a/", "shared/"] },
  b: { write: ["b/"] },
  narrow: { write: ["a/1"] },
  wide: { write: ["a", "b/"] },
};

describe("the owner of a lease", () => {
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "required" });
    node.markFresh();
    for (const [name, rights] of Object.entries(tokens)) addToken(node, name, rights);
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  function send(token: keyof typeof tokens, method: string, target: string, body = ""): Promise<Reply> {
    return sendRequest(node.port, method, target, { headers: { authorization: `Bearer secret-${token}` }, body });
  }

  async function grant(token: keyof typeof tokens): Promise<string> {
    return JSON.parse(String((await send(token, "POST", "/lease", '{"ttl":"1h"}')).body)).id;
  }

  async function attach(token: keyof typeof tokens, key: string, lease: string): Promise<number> {
    return (await send(token, "PUT", `/key/${key}?lease=${lease}`)).status;
  }

  it("keeps a token with other prefixes from an empty lease", async () => {
    const lease = await grant("a");
    const nested = JSON.stringify({ else: [{ txn: { then: [{ put: { key: "b/1", value: "", lease } }] } }] });
    for (const reply of [
      await send("b", "PUT", `/key/b/1?lease=${lease}`),
      await send("b", "POST", "/txn", nested),
      await send("b", "POST", `/lease/${lease}/keepalive`),
      await send("b", "DELETE", `/lease/${lease}`),
    ])
      expect(problemOf(reply)).to.include({ code: "FORBIDDEN", outcome: "not-applied" });
    expect([await attach("a", "a/1", lease), await attach("a", "shared/1", lease)]).to.deep.equal([204, 204]);
  });

  it("still holds after the lease was renewed, filled and emptied", async () => {
    const lease = await grant("a");
    await attach("a", "a/1", lease);
    await send("a", "POST", `/lease/${lease}/keepalive`);
    await send("a", "DELETE", "/key/a/1");
    expect((await send("b", "DELETE", `/lease/${lease}`)).status).to.equal(403);
  });

  for (const token of ["narrow", "wide"] as const) {
    it(`shares the lease with a ${token} token that overlaps, even after the creator was revoked`, async () => {
      const lease = await grant("a");
      revokeToken(node, "a");
      expect((await send(token, "POST", `/lease/${lease}/keepalive`)).status).to.equal(200);
      expect(await attach(token, "a/1", lease)).to.equal(204);
      expect((await send(token, "DELETE", `/lease/${lease}`)).status).to.equal(204);
    });
  }

  it("lets only an admin attach a key outside its prefixes", async () => {
    const lease = await grant("a");
    await attach("a", "a/1", lease);
    expect([await attach("wide", "b/1", lease), await attach("admin", "b/1", lease)]).to.deep.equal([403, 204]);
    expect((await send("wide", "POST", `/lease/${lease}/keepalive`)).status).to.equal(200);
  });

  it("is also recorded for the lease of a put with a ttl, alone or in a transaction", async () => {
    await send("a", "PUT", "/key/a/1?ttl=1h");
    await send("a", "POST", "/txn", JSON.stringify({ then: [{ put: { key: "a/2", value: "", ttl: "1h" } }] }));
    const { leases } = JSON.parse(String((await send("admin", "GET", "/lease")).body));
    expect(leases).to.have.length(2);
    for (const { id } of leases)
      expect([await attach("wide", "b/1", id), await attach("wide", "a/3", id)]).to.deep.equal([403, 204]);
  });

  it("restricts nothing when an admin created the lease", async () => {
    expect(await attach("b", "b/1", await grant("admin"))).to.equal(204);
  });

  it("is not recorded below cluster version 5", async () => {
    node.view.level = 4;
    const lease = await grant("a");
    node.view.level = 5;
    expect(await attach("b", "b/1", lease)).to.equal(204);
  });
});
