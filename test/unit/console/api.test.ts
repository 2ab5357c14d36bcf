import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { Api, balsaCodeOf } from "../../../src/console/api/api.ts";
import { connectionOf, loadConnection } from "../../../src/console/api/connection.ts";
import { loadIdentity, mayRead, mayWrite } from "../../../src/console/api/identity.ts";
import { FakeNode } from "../../support/server/fake-node.ts";

describe("the console's requests", () => {
  let node: FakeNode | undefined;

  async function connect(tokens: "off" | "required", token?: string): Promise<Api> {
    node = await FakeNode.start({ tokens });
    return new Api(`http://127.0.0.1:${node.port}`, token);
  }

  afterEach(() => node?.stop());

  it("find that a node without tokens allows everything", async () => {
    const identity = await loadIdentity(await connect("off"));
    expect(identity).to.include({ name: null, mode: "off", admin: true, observe: true });
    expect([mayRead(identity, "a"), mayWrite(identity, Uint8Array.of(0xff))]).to.deep.equal([true, true]);
    const narrow = { ...identity, read: [Buffer.from("app/")] };
    expect(["app/a", "app/", "app", ""].map((key) => mayRead(narrow, key))).to.deep.equal([true, true, false, false]);
  });

  it("ask for a sign-in where a token is required", async () => {
    const api = await connect("required");
    expect(await loadIdentity(api).catch(balsaCodeOf)).to.equal("UNAUTHENTICATED");
    expect(await api.get("/status").catch(balsaCodeOf)).to.equal("UNAUTHENTICATED");
  });

  it("report a node that has stopped as lost, with an unknown outcome", async () => {
    const api = await connect("off");
    await node?.stop();
    node = undefined;
    expect(await api.json("POST", "/txn").catch((error: unknown) => error)).to.include({ outcome: "unknown" });
    expect((await loadConnection(api, new AbortController().signal)).state).to.equal("lost");
  });
});

describe("the console's connection state", () => {
  it("tells a missing leader from a node that is behind", () => {
    const behind = { name: "applied", detail: "is behind" };
    expect(connectionOf({ ready: true }).state).to.equal("ready");
    expect(connectionOf({ ready: false, checks: [behind] })).to.deep.equal({ state: "not-ready", detail: "is behind" });
    expect(connectionOf({ ready: false, checks: [behind, { name: "leader", detail: "" }] }).state).to.equal(
      "no-quorum",
    );
  });
});
