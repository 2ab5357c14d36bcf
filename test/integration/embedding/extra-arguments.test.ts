/**
 * @module
 * No method of an embedded node or cluster drops an argument.
 */

import { describe, it } from "mocha";
import { startCluster } from "../../../src/index.ts";
import { expectGuards } from "../../support/client/extra-arguments.ts";

describe("the methods of an embedded node and cluster", () => {
  it("reject extra arguments", async () => {
    await using cluster = await startCluster({ nodes: 1 });
    await expectGuards(cluster.node("n1"), { ready: "warns", crash: 1, stall: 2, setCuts: 1, close: "ends" });
    await cluster.restart("n1");
    // `cut` checks its link before the other arguments.
    const cut = cluster.cut.bind(cluster) as (...given: unknown[]) => Promise<void>;
    cluster.cut = (_link, ...extras) => cut({ from: "n1", to: "n1" }, ...extras);
    await expectGuards(cluster, {
      ...({
        node: 1,
        leader: "warns",
        remove: 1,
        transfer: 1,
        restart: 1,
        cut: 1,
        heal: "warns",
        add: "warns",
      } as const),
      partition: "standard",
      close: "ends",
    });
  });
});
