import { expect } from "chai";
import { describe, it } from "mocha";
import { type Invoke, linearizable, putOperation, TestNode } from "./support.ts";

describe("service: a lease without its keys", () => {
  it("is shown only to tokens that may read them", async () => {
    const node = new TestNode({ tokens: "accepted" });
    node.addToken("reader", { read: ["a/"] });
    node.addToken("other", { read: ["b/"] });
    node.apply({ kind: "leaseGrant", ttlMs: 5000, leaseId: 7 });
    node.apply(putOperation("a/1", "v", 7));
    const get: Invoke = ({ leases }, call, send) =>
      leases.get(call, 7, { ...linearizable, omitsKeys: true }, (_, { keys }) => send(keys));
    expect(await node.run(get)).to.deep.equal({ value: [] });
    expect(await node.run(get, { token: "reader" })).to.deep.equal({ value: [] });
    expect(await node.run(get, { token: "other" })).to.deep.equal({ error: "FORBIDDEN" });
  });
});
