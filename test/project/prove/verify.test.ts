import { expect } from "chai";
import { describe, it } from "mocha";
import { valueOf } from "../../../scripts/stage/load/load-protocol.ts";
import { verify } from "../../../scripts/stage/load/verify.ts";
import { startFakeNode } from "../../support/client/fake-node.ts";

describe("the check of acknowledged writes", () => {
  it("counts a missing key and a wrong value as lost, but not a read without a response", async () => {
    let reads = 0;
    const node = await startFakeNode(({ path }, response) => {
      if (path.includes("k-0-1")) response.writeHead(404).end();
      else if (path.includes("k-0-2")) response.end("another value");
      else if (++reads === 1) response.destroy();
      else response.writeHead(reads === 2 ? 504 : 200).end(valueOf("k-0-0"));
    });
    try {
      const keys = { prefix: "k", writer: new Uint32Array(3), sequence: Uint32Array.of(0, 1, 2) };
      expect(await verify({ url: node.endpoint, ...keys })).to.include({ checked: 3, wrong: 2 });
    } finally {
      await node.close();
    }
  });
});
