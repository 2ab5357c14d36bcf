import { expect } from "chai";
import { emptyRecord, type NodeView, type Poll } from "../../../../src/cluster/auto/decide/instance.ts";
import { leave } from "../../../../src/cluster/auto/leave.ts";
import type { Observation } from "../../../../src/cluster/join/managed-member.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";

const addresses = { httpAddr: "a:1", raftAddr: "a:2" };
const silent: Poll = { address: "a:1", failure: "refuses the connection" };

function newcomer(name: string, node: NodeView | null = null): Poll {
  const record = emptyRecord(name, "ab".repeat(16));
  return {
    address: "a:1",
    status: { ...record, ...addresses, expect: 3, candidates: null, wantsSlot: true, node },
  };
}

describe("a closing voter", () => {
  const useFakeClock = fakeClocks({ withNow: true });

  /** Runs on a fake clock. The leader never removes the node. Returns why it stays, and after how many seconds. */
  async function stayOf(
    voters: number,
    polls: (round: number) => readonly Poll[],
    hasLeader = true,
  ): Promise<{ reason: string | null; seconds: number; wasMarked: boolean }> {
    const clock = useFakeClock();
    const member = {
      httpAddr: "b:1",
      raftAddr: "b:2",
      role: "voter",
      healthy: true,
      leaving: false,
      holdsSlot: true,
    } as const;
    const members = Array.from({ length: voters }, (_, at) => ({ ...member, id: `n${at}` }));
    const observation: Observation = {
      state: "voter",
      hasLeader,
      toleratesLoss: true,
      freeSlots: 0,
      policy: null,
      members,
    };
    const state: { round: number; wasMarked: boolean; reason?: string | null } = { round: 0, wasMarked: false };
    const node = {
      id: "n0",
      clusterId: "c",
      observation,
      isRunning: true,
      observe: async () => undefined,
      leave: (signal: AbortSignal) => {
        state.wasMarked = true;
        return new Promise<boolean>((resolve) => signal.addEventListener("abort", () => resolve(false)));
      },
    };
    const startMs = performance.now();
    void leave({
      node,
      name: "shop",
      expect: 3,
      electionTimeoutMs: 1_000,
      poll: async () => polls(state.round++),
    }).then((reason) => {
      state.reason = reason;
    });
    while (state.reason === undefined) {
      clock.tick(100);
      await new Promise(setImmediate);
    }
    return {
      reason: state.reason,
      seconds: Math.round((performance.now() - startMs) / 1_000),
      wasMarked: state.wasMarked,
    };
  }

  it("stays at once if expect needs it, and only voters are listed", async () => {
    const reason = "expect is 3, and no other instance can take its place";
    expect(await stayOf(3, () => [silent, silent])).to.eql({ reason, seconds: 0, wasMarked: false });
  });

  it("does not take an instance of another name for a successor", async () => {
    expect(await stayOf(3, () => [silent, silent, newcomer("blog")])).to.include({ seconds: 2, wasMarked: false });
  });

  it("waits 20 s for a successor, which is silent while its node starts", async () => {
    const polls = (round: number): Poll[] => [silent, silent, round === 0 ? newcomer("shop") : silent];
    expect(await stayOf(3, polls)).to.eql({ reason: "it was not removed within 20 s", seconds: 20, wasMarked: true });
  });

  it("gives up after four election timeouts without a leader", async () => {
    expect(await stayOf(5, () => [], false)).to.include({ reason: "the cluster has no leader", seconds: 4 });
  });

  it("keeps waiting without a leader while a peer of its cluster has one", async () => {
    const node = { clusterId: "c", state: "voter", hasLeader: true, toleratesLoss: true, freeSlots: 0 } as const;
    expect(await stayOf(5, () => [newcomer("shop", node)], false)).to.include({ seconds: 20, wasMarked: true });
  });
});
