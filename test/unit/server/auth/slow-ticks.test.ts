import { expect } from "chai";
import { describe, it } from "mocha";
import { monotonicMs } from "../../../../src/actors/runtime/clock.ts";
import { stateAgeMsMax } from "../../../../src/cluster/options/defaults.ts";
import { sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken } from "../../../support/server/tokens.ts";

describe("http: a node with a slow tick", () => {
  it("is ready and serves stale reads with a token until its state is ten ticks old", async () => {
    const tickMs = 1_000;
    const node = await FakeNode.start({ tokens: "accepted", stateAgeMsMax: stateAgeMsMax({ tickMs }) });
    try {
      const reader = addToken(node, "reader", { read: [""] });
      const statusesAfter = async (ticks: number): Promise<readonly number[]> => {
        node.counters.set("freshAtMs", Math.floor(monotonicMs() - ticks * tickMs));
        const replies = await Promise.all(
          ["/key/a?level=stale", "/readyz"].map((path) => sendRequest(node.port, "GET", path, reader)),
        );
        return replies.map(({ status }) => status);
      };
      expect(await statusesAfter(6)).to.deep.equal([404, 200]);
      expect(await statusesAfter(11)).to.deep.equal([503, 503]);
    } finally {
      await node.stop();
    }
  });
});
