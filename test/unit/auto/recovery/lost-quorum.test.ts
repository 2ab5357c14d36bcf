import { expect } from "chai";
import { decide } from "../../../../src/auto/decide/decide.ts";
import { Departure, type DepartureView } from "../../../../src/auto/decide/departure.ts";
import type { HostedNodeView, Poll } from "../../../../src/auto/decide/types.ts";
import { addressesOf, at, hosting, member, ours, recordOf } from "../fixtures.ts";

const five = [1, 2, 3, 4, 5];
const standby = { state: "standby", hasLeader: false, isCaughtUp: false } as const;
/** A standby that has not noticed the loss of its leader. */
const stale = { ...standby, hasLeader: true } as const;

describe("an instance of a cluster that has lost its quorum", () => {
  function waitOf(
    n: number,
    voters: readonly number[],
    view: Partial<HostedNodeView>,
    others: readonly Poll[],
  ): string {
    const { node } = hosting(n, voters, view).status;
    const action = decide(at(n, others, { record: recordOf(n, member), leaderlessMs: 60_000, node }));
    return action.kind === "run" ? String(action.waitsFor?.reason) : expect.fail(action.kind);
  }

  it("names balsa recover as a learner, also beside one that still names its last leader", () => {
    expect(waitOf(6, five, standby, [hosting(7, five, stale)])).to.include("balsa recover");
    expect(waitOf(6, [], { ...standby, state: "joining" }, [])).to.include("balsa recover");
    expect(waitOf(6, five, standby, [hosting(1, five)])).to.include("has a leader, but this node has none yet");
  });

  it("names balsa recover as a voter whose list has only the voters that remain", () => {
    const leaderless = { hasLeader: false };
    expect(waitOf(1, [1, 2, 3, 4], leaderless, [hosting(2, five, leaderless)])).to.include("balsa recover");
    expect(waitOf(1, [1, 2, 3], leaderless, [hosting(2, five, leaderless)])).not.to.include("balsa recover");
  });

  it("does not wait for its removal because a learner still knows its last leader", () => {
    const obstacleOf = (n: number, own: Pick<DepartureView, "state" | "hasLeader">, polls: readonly Poll[]) => {
      const members = five.map((each) => {
        return { id: `n${each}`, ...addressesOf(each), role: "voter", healthy: false, leaving: false } as const;
      });
      const node = { name: "app", expect: 3, nodeId: `n${n}`, clusterId: ours, electionTimeoutMs: 1_000 } as const;
      const departure = new Departure({ ...node, usesDns: true, polls });
      return departure.obstacle({ ...own, clusterVersion: 15, members }, polls)?.reason;
    };
    const reason = "the cluster has no leader";
    expect(obstacleOf(6, standby, [])).to.equal(reason);
    expect(obstacleOf(1, { state: "voter", hasLeader: false }, [hosting(6, five, stale)])).to.equal(reason);
    expect(obstacleOf(6, standby, [hosting(1, five)])).to.equal(undefined);
  });
});
