import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken } from "../../../support/server/tokens.ts";
import { until } from "../../../support/until.ts";

describe("the readiness of a node that requires tokens", () => {
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "required", stateAgeMsMax: 60_000 });
    node.markFresh();
  });
  afterEach(() => node.stop());

  async function probe(): Promise<number> {
    const response = await fetch(`http://127.0.0.1:${node.port}/readyz`);
    await response.text();
    return response.status;
  }

  it("waits for the first tokens that the store has applied, but for no later change", async () => {
    node.counters.set("metadataIndex", 1);
    expect([await probe(), node.failures]).to.deep.equal([503, []]);
    addToken(node, "first", { admin: true });
    await until("it is ready", async () => (await probe()) === 200 || undefined);
    node.counters.set("metadataIndex", 2);
    expect([await probe(), node.failures]).to.deep.equal([200, []]);
  });

  it("stops the node if the cluster has no token", async () => {
    expect(await probe()).not.to.equal(200);
    expect(String(node.failures)).to.include("tokens are required, and there is none");
  });
});
