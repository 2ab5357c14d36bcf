import { expect } from "chai";
import { describe, it } from "mocha";
import { CoreCluster } from "../../../support/core-cluster.ts";

/** A settled cluster that `a` leads, and the ticks from now on at which `a` sends heartbeats to `b`. */
function observed(): { readonly cluster: CoreCluster; readonly ticksOf: (ticks: number) => number[] } {
  const cluster = new CoreCluster(["a", "b", "c"], { idleHeartbeatTicks: 3 });
  cluster.elect("a");
  cluster.tick(3);
  const ticksOf = (ticks: number): number[] => {
    const { shouldDrop } = cluster;
    const sent: number[] = [];
    for (let tick = 1; tick <= ticks; tick += 1) {
      cluster.shouldDrop = (message) => {
        if (message.kind === "heartbeatRequest" && message.to === "b") sent.push(tick);
        return shouldDrop(message);
      };
      cluster.tick(1, ["a"]);
    }
    cluster.shouldDrop = shouldDrop;
    return sent;
  };
  return { cluster, ticksOf };
}

describe("heartbeats", () => {
  it("are less frequent while they carry nothing new", () => {
    const { ticksOf } = observed();
    expect(ticksOf(9)).to.deep.equal([3, 6, 9]);
  });

  it("are sent at the full rate from a missed response until the next response", () => {
    const { cluster, ticksOf } = observed();
    cluster.shouldDrop = ({ from }) => from === "c";
    expect(ticksOf(7)).to.deep.equal([3, 4, 5, 6, 7]);
    cluster.heal();
    expect(ticksOf(6)).to.deep.equal([1, 4]);
  });

  it("are sent with the next tick after a lost message or a connection reset, since the follower would soon campaign", () => {
    for (const kind of ["peerUnreachable", "peerDisconnected"] as const) {
      const { cluster, ticksOf } = observed();
      cluster.node("a").step({ kind, peer: "b" });
      expect(ticksOf(4), kind).to.deep.equal([1, 4]);
    }
  });

  it("carry a new commit index with the next tick", () => {
    const { cluster, ticksOf } = observed();
    cluster.shouldDrop = ({ kind, to }) => kind === "appendEntriesRequest" && to === "c";
    cluster.propose("a", "x");
    cluster.settle();
    expect(ticksOf(2)).to.deep.equal([1, 2]);
  });

  it("confirm a read at once", () => {
    const { cluster, ticksOf } = observed();
    cluster.node("a").step({ kind: "readIndex", readId: 1 });
    expect(ticksOf(4)).to.deep.equal([1, 4]);
    expect(cluster.node("a").granted.map(({ readId }) => readId)).to.deep.equal([1]);
  });
});
