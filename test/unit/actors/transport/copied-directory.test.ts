import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { connectionModes } from "./connection-modes.ts";
import { closeNodes, startNode } from "./harness.ts";

const fast = { limits: { backoffMinMs: 5, backoffMaxMs: 20 } } as const;

for (const way of connectionModes) {
  describe(`a process on a copy of a data directory, ${way.words}`, () => {
    way.use();
    afterEach(closeNodes);

    it("is rejected while another process is connected for that directory", async () => {
      const n1 = await startNode("n1", fast);
      const first = await startNode("n2", fast);
      first.connectTo(n1);
      await first.line("connected to peer n1");
      const copy = await startNode("n2", fast);
      copy.connectTo(n1);
      const { code, detail } = await copy.refused();
      expect(code).to.equal("wrongIncarnation");
      expect(detail).to.include(`n2 runs at 127.0.0.1:${first.port}`);
      await first.links.close();
      await copy.line("connected to peer n1");
    });
  });
}
