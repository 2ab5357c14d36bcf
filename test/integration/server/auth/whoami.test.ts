/**
 * @module
 * `GET /whoami`, through the client.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaClient, type Identity } from "../../../../src/client/index.ts";
import { sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken } from "../../../support/server/tokens.ts";

const everything = { read: [""], write: [""], observe: true, admin: true, expiresAt: null };
const nothing = { read: [], write: [], observe: false, admin: false, expiresAt: null };

describe("whoami", () => {
  let node: FakeNode;

  async function start(tokens: Identity["tokens"]): Promise<void> {
    node = await FakeNode.start({ tokens });
  }

  async function whoami(authorization?: unknown): Promise<Identity> {
    const token = typeof authorization === "string" ? { token: authorization.replace("Bearer ", "") } : {};
    await using client = new BalsaClient({ endpoints: [`http://127.0.0.1:${node.port}`], ...token });
    return await client.tokens.whoami();
  }

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  for (const [tokens, permissions] of [
    ["off", everything],
    ["accepted", everything],
    ["required", nothing],
  ] as const)
    it(`describes a caller without a token in the mode ${tokens}`, async () => {
      await start(tokens);
      expect(await whoami()).to.deep.equal({ kind: "anonymous", name: null, tokens, ...permissions });
    });

  it("ignores a token while tokens are off", async () => {
    await start("off");
    expect(await whoami("any")).to.include({ kind: "anonymous", admin: true });
  });

  it("describes a token, with the permissions that admin implies", async () => {
    await start("required");
    const app = addToken(node, "app", { read: ["a/"], write: ["b/"] });
    const ops = addToken(node, "ops", { admin: true });
    const token = { kind: "token", tokens: "required" };
    const narrow = { ...token, ...nothing, name: "app", read: ["a/"], write: ["b/"] };
    expect(await whoami(app.headers?.["authorization"])).to.deep.equal(narrow);
    expect(await whoami(ops.headers?.["authorization"])).to.deep.equal({ ...token, ...everything, name: "ops" });
  });

  it("does not tell the cluster id to a caller without a required token", async () => {
    await start("required");
    const { status, headers } = await sendRequest(node.port, "GET", "/whoami");
    expect([status, Object.keys(headers).filter((name) => name.includes("cluster"))]).to.deep.equal([200, []]);
  });
});
