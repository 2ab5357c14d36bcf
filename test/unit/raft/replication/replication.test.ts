import { expect } from "chai";
import { describe, it } from "mocha";
import { CoreCluster } from "../../../support/core-cluster.ts";

/** Ten entries of 50 KB, half of what a tail may hold. */
function afterWrites(isolated: readonly string[]): CoreCluster {
  const cluster = new CoreCluster(["a", "b", "c"]);
  cluster.elect("a");
  cluster.isolate(...isolated);
  for (let write = 0; write < 10; write += 1) {
    cluster.propose("a", "x".repeat(50_000));
    cluster.settle();
  }
  return cluster;
}

function inMemory(cluster: CoreCluster, id: string): number {
  const { lastIndex, tailFirst } = cluster.node(id).state.log;
  return lastIndex + 1 - tailFirst;
}

describe("entries in memory", () => {
  it("are few when every member has them", () => {
    const cluster = afterWrites([]);
    expect(["a", "b", "c"].map((id) => inMemory(cluster, id))).to.deep.equal([2, 2, 2]);
  });

  it("stay for a follower that lags until it counts as silent; then it gets them from disk", () => {
    const cluster = afterWrites(["c"]);
    expect(inMemory(cluster, "a")).to.equal(10);
    cluster.tick(11, ["a", "b"]);
    expect(inMemory(cluster, "a")).to.equal(2);
    cluster.heal();
    cluster.tick(2);
    expect(cluster.node("c").commands).to.have.length(10);
  });
});
