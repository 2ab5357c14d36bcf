import { expect } from "chai";
import { describe, it } from "mocha";
import { applyChange, validateChange } from "../../../../src/raft/members/configuration.ts";
import { changeRejection } from "../../../../src/raft/members/membership.ts";
import { freeSlot, type MemberView, nextPolicyAction, type PolicyView } from "../../../../src/raft/members/policy.ts";
import type { ConfigurationChange, ConfigurationStep } from "../../../../src/raft/types.ts";
import { configurationFromWire, configurationToWire } from "../../../../src/storage/format/configuration.ts";
import { CoreCluster } from "../../../support/core-cluster.ts";
import { configurationOf, memberOf } from "../../../support/core-node.ts";

const dropAfterMs = 30_000;

const traits: Readonly<Record<string, Partial<MemberView>>> = {
  learner: { isVoter: false },
  permanent: { isVoter: false, standing: "learner" },
  leaving: { standing: "leaving" },
  behind: { isCaughtUp: false },
  doubtful: { contact: "doubtful", isCaughtUp: false },
  silent: { contact: "silent", isCaughtUp: false, silentMs: 1_000 },
  expired: { contact: "silent", isCaughtUp: false, silentMs: dropAfterMs },
  hasReplaced: { hasReplaced: true },
  atB: { raftAddr: "b" },
};

/** Members are live voters, unless they have traits, as in `c:silent:leaving`. `a` leads. */
function viewOf(expected: number, text: string, standbysMax = 0): PolicyView {
  const members = text.split(" ").map((word): MemberView => {
    const [id = "", ...names] = word.split(":");
    const live = { isVoter: true, standing: "voter", contact: "live", silentMs: 0, isCaughtUp: true };
    return Object.assign({ id, raftAddr: id, hasReplaced: false, ...live }, ...names.map((name) => traits[name]));
  });
  return { policy: { expect: expected, dropAfterMs }, standbysMax, leaderId: "a", members };
}

describe("the policy with two standbys", () => {
  const actionOf = (members: string): string | null => {
    const action = nextPolicyAction(viewOf(3, members, 2));
    return action && `${action.kind} ${action.nodeId}`;
  };

  it("keeps two learners beside five voters, and drops a third", () => {
    expect(actionOf("a b c d e m:learner n:learner")).to.equal(null);
    expect(actionOf("a b c d e m:learner n:learner o:learner")).to.equal("drop m");
  });

  it("has a standby replace a voter that is leaving or silent", () => {
    expect(actionOf("a b c d e:leaving m:learner")).to.equal("drop e");
    expect(actionOf("a b c d:silent e m:learner")).to.equal("drop d");
    expect(actionOf("a b c d m:learner:leaving n:learner")).to.equal("promote n");
  });

  it("has seven slots, of which a leaving standby holds none", () => {
    expect(freeSlot(viewOf(3, "a b c d e m:learner", 2))).to.equal("free");
    expect(freeSlot(viewOf(3, "a b c d e m:learner n:learner", 2))).to.equal("none");
    expect(freeSlot(viewOf(3, "a b c d e m:learner:leaving n:learner", 2))).to.equal("free");
  });
});

describe("the policy of a managed cluster", () => {
  const cases: readonly (readonly [title: string, expected: number, members: string, action: string | null])[] = [
    ["promotes a learner that has caught up", 3, "a b c n:learner", "promote n"],
    ["waits for a learner that is behind", 3, "a b c:silent n:learner:behind", null],
    ["removes a silent voter before it promotes", 3, "a b c:silent n:learner", "drop c"],
    ["waits to see whether a voter is silent", 3, "a b c:doubtful n:learner", null],
    ["completes a replacement before the next", 5, "a b c d:silent m:learner n:learner", "promote m"],
    ["replaces one voter for each newcomer", 3, "a b c d:silent m:learner n:learner:hasReplaced", "promote n"],
    ["replaces the voter whose address the newcomer has", 5, "a b:silent c:expired d e n:learner:atB", "drop b"],
    ["otherwise replaces the voter that is silent longest", 5, "a b:silent c:expired d e n:learner", "drop c"],
    ["promotes before a voter leaves", 3, "a b c:leaving n:learner", "promote n"],
    ["drops a leaving voter first if five vote", 5, "a b c d e:leaving n:learner", "drop e"],
    ["drops a learner whose slot was taken back", 3, "a b c d e n:learner", "drop n"],
    ["keeps a leaving voter that expect needs", 3, "a b c:leaving", null],
    ["keeps an expired voter that expect needs", 3, "a b c:expired", null],
    ["keeps a silent voter until dropAfter", 3, "a b c d:silent", null],
    ["drops a voter after dropAfter", 3, "a b c d:expired", "drop d"],
    ["drops the leader last", 3, "a:leaving b:leaving c d", "drop b"],
    ["drops a leaving voter that has stopped first", 3, "a b:leaving c:leaving:silent d", "drop c"],
    ["transfers leadership before the leader leaves", 3, "a:leaving b:behind c d", "transfer c"],
    ["keeps a leaving voter that the live quorum needs", 3, "a b:leaving c d:doubtful e:doubtful", null],
    ["drops a silent voter early if that lets another leave", 3, "a b:leaving c d:silent e:silent", "drop d"],
    ["drops a leaving learner", 3, "a b c n:learner:leaving", "drop n"],
    ["drops an expired learner", 3, "a b c n:learner:expired", "drop n"],
    ["leaves permanent learners alone", 3, "a b c m:permanent n:permanent:expired", null],
  ];
  for (const [title, expected, members, wanted] of cases) {
    it(title, () => {
      const action = nextPolicyAction(viewOf(expected, members));
      expect(action === null ? null : `${action.kind} ${action.nodeId}`).to.equal(wanted);
    });
  }

  it("has a slot for each member that is missing, silent or leaving", () => {
    const slots = ["e:permanent", "e:silent", "e:leaving", "e", "e:learner:behind", "e:doubtful"].map((fifth) =>
      freeSlot(viewOf(3, `a b c d ${fifth}`)),
    );
    expect(slots).to.deep.equal(["free", "free", "free", "none", "none", "unknown"]);
  });
});

describe("the configuration of a managed cluster", () => {
  const policy = { expect: 3, dropAfterMs };
  const ids = ["a", "b", "c", "d", "e"];
  const managed = { ...configurationOf(ids), level: 6, policy };
  const changeOf = (...steps: ConfigurationStep[]): ConfigurationChange => ({ steps, transition: "auto" });

  it("round-trips on the wire", () => {
    const leaving = { ...managed, members: { ...managed.members, a: memberOf("a", "leaving") } };
    for (const configuration of [managed, leaving, { ...managed, revoked: ["z"] }])
      expect(configurationFromWire(configurationToWire(configuration))).to.deep.equal(configuration);
  });

  it("cannot be founded again", () => {
    const founding = { ...changeOf({ kind: "addVoter", nodeId: "x", member: memberOf("x") }), level: 6, policy };
    expect(applyChange(managed, founding)).to.equal(managed);
  });

  it("is the only kind with leaving members, which older releases cannot read", () => {
    const leave = changeOf({ kind: "update", nodeId: "a", member: memberOf("a", "leaving") });
    expect(validateChange(managed, leave)).to.equal(null);
    expect(validateChange(configurationOf(ids), leave)).to.equal("invalidConfiguration");
  });

  it("admits no sixth voter by any proposal", () => {
    const { state } = new CoreCluster(ids, { clusterVersionMax: 6 }, managed).elect("a");
    const add = (kind: "addVoter" | "addLearner", standing: "voter" | "learner") =>
      changeRejection(state, changeOf({ kind, nodeId: "n", member: memberOf("n", standing) }));
    expect(add("addLearner", "voter")).to.equal("noFreeSlot");
    expect(add("addVoter", "voter")).to.equal("invalidConfiguration");
    expect(add("addLearner", "learner")).to.equal(null);
  });
});
