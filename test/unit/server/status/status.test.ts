import { expect } from "chai";
import { describe, it } from "mocha";
import type { NodeView } from "../../../../src/actors/ingress/context.ts";
import { memberFaults } from "../../../../src/actors/protocol/ingress-raft.ts";
import { voterAlarms } from "../../../../src/actors/protocol/status.ts";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { emptyConfiguration, type Member } from "../../../../src/raft/types.ts";
import { alarmFamily } from "../../../../src/server/status/metrics.ts";
import { checkReadiness, listAlarms } from "../../../../src/server/status/status.ts";
import { baseConfig } from "../../../support/server/fake-node.ts";

const member: Member = { httpAddr: "h:1", raftAddr: "h:2", incarnation: "", standing: "voter" };

const nowMs = 100_000;

function failing(
  memberIds: readonly string[],
  freshAtMs = nowMs - 100,
  voters = memberIds,
  leadership: Partial<NodeView["leadership"]> = {},
): readonly string[] {
  const counters = new SharedCounters(createCounterMemory());
  counters.set("freshAtMs", freshAtMs);
  counters.set("appliedIndex", 3);
  const node: NodeView = {
    nowMs: 0,
    appliedIndex: 3,
    revision: 0,
    appliedTerm: 1,
    readable: true,
    leadership: {
      kind: "leadershipChanged",
      role: "follower",
      term: 1,
      leaderId: "n2",
      configuration: {
        ...emptyConfiguration,
        voters,
        members: Object.fromEntries(memberIds.map((id) => [id, member])),
      },
      removed: false,
      ...leadership,
    },
    alarms: [],
    clockAlarm: null,
    health: [],
    roundTrips: [],
    space: { kind: "spaceChanged", refusing: false, short: [] },
  };
  return checkReadiness(baseConfig, counters, node, nowMs).flatMap(({ ok, name, detail }) =>
    ok ? [] : [`${name}: ${detail}`],
  );
}

describe("a voter's alarm", () => {
  it("says how many more failures stop the cluster, whatever its learners do", () => {
    const riskOf = (voters: number, down: number): string | undefined => {
      const members = Array.from({ length: voters + 1 }, (_, at) => {
        const fault = at < down ? ("unreachable" as const) : null;
        return { id: `n${at}`, isVoter: at < voters, fault, lagEntries: 0, lagBytes: 0 };
      });
      return /so ([^.]+)/.exec(voterAlarms(members, false)[0]?.detail ?? "")?.[1];
    };
    expect([riskOf(3, 1), riskOf(4, 1), riskOf(5, 1), riskOf(5, 2), riskOf(3, 2)]).to.deep.equal([
      "one more failure stops the cluster",
      "one more failure stops the cluster",
      "2 more failures stop the cluster",
      "one more failure stops the cluster",
      "the cluster has no healthy majority",
    ]);
  });
});

describe("ingress: readiness", () => {
  it("holds for a member that has caught up with a leader", () => {
    expect(failing(["n1", "n2"])).to.deep.equal([]);
  });

  it("fails for a node that is not among the members, saying so", () => {
    expect(failing(["n2", "n3"])).to.deep.equal(["member: n1 is not among the members"]);
  });

  it("says that a node was removed, also if a restart has left only its log", () => {
    const removal = (ids: string[], removed: boolean): string | undefined =>
      failing(ids, nowMs, ids, { leaderId: null, removed }).find((check) => check.startsWith("removed"));
    expect(removal(["n1", "n2"], true)).to.equal("removed: n1 was removed from the cluster");
    expect(removal(["n2"], false)).to.include("n1 was removed");
    expect([removal(["n1", "n2"], false), removal([], false)]).to.deep.equal([undefined, undefined]);
  });

  it("fails for a learner that is to become a voter", () => {
    expect(failing(["n1", "n2"], nowMs, ["n2"])).to.deep.equal([
      "member: n1 is a learner still, and is to be promoted",
    ]);
  });

  it("fails while no members are known, whatever a leader has confirmed", () => {
    expect(failing([])).to.deep.equal(["member: the members are not known yet"]);
  });

  it("fails for a node that no leader has recently confirmed to be up to date", () => {
    expect(failing(["n1"], 0)).to.deep.equal([
      "applied: applied up to 3, and no leader has confirmed yet that this is new",
    ]);
    expect(failing(["n1"], nowMs - 3_001)).to.deep.equal(["applied: applied up to 3, known to be at most 3001 ms old"]);
  });
});

describe("the metric of alarms", () => {
  const health = { isVoter: true, lagEntries: 1, lagBytes: 1 };
  const alarms = listAlarms(
    {
      leadership: {
        kind: "leadershipChanged",
        role: "leader",
        term: 1,
        leaderId: "n1",
        configuration: { ...emptyConfiguration, policy: { expect: 3, dropAfterMs: 30_000 } },
        removed: false,
      },
      alarms: [{ kind: "state-mismatch", nodes: ["n1", "n2"], index: 3 }],
      clockAlarm: { kind: "clock-skew", nodes: ["n1"], detail: "late" },
      space: { kind: "spaceChanged", refusing: false, short: [{ id: "n2", freeSpace: "none" }] },
      health: memberFaults.map((fault, at) => ({ ...health, id: `n${at + 2}`, fault })),
    },
    { alarm: "two", backupAlarm: "late" },
    [{ kind: "backup-lag", nodes: [], detail: "unsaved" }],
  );

  it("comes from alarms whose advice fits a managed cluster", () => {
    expect(alarms.find(({ kind }) => kind === "voter-unreachable")?.detail).to.include("start a new instance");
  });

  it("has a sample for each kind that the status can list, which is 1 only while it is listed", () => {
    expect(alarms).to.have.length(9);
    for (const raised of [[], ...alarms.map((alarm) => [alarm, alarm])]) {
      const expected = alarms.map(({ kind }) => ({ labels: { kind }, value: kind === raised[0]?.kind ? 1 : 0 }));
      expect(alarmFamily(raised).samples).to.have.deep.members(expected);
    }
  });
});
