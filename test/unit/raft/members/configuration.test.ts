import { expect } from "chai";
import { describe, it } from "mocha";
import {
  applyChange,
  enterJoint,
  isRevoked,
  leaveJoint,
  memberIds,
  revocationClusterVersion,
  revokedMax,
  simpleChange,
  tryChange,
  validateChange,
} from "../../../../src/raft/members/configuration.ts";
import {
  type Configuration,
  type ConfigurationStep,
  emptyConfiguration,
  type Member,
} from "../../../../src/raft/types.ts";
import { configurationOf, memberOf } from "../../../support/core-node.ts";

const add = (nodeId: string): ConfigurationStep => ({ kind: "addVoter", nodeId, member: memberOf(nodeId) });
const learn = (nodeId: string): ConfigurationStep => ({ kind: "addLearner", nodeId, member: memberOf(nodeId) });
const remove = (nodeId: string): ConfigurationStep => ({ kind: "remove", nodeId });
const abc = configurationOf(["a", "b", "c"]);

function after(configuration: Configuration, ...steps: readonly ConfigurationStep[]): Configuration {
  const outcome = simpleChange(configuration, steps);
  if (outcome.kind === "refused") throw new Error(outcome.detail);
  return outcome.configuration;
}

describe("configuration", () => {
  it("a simple change adds, removes, demotes or promotes one voter", () => {
    expect(after(abc, add("d")).voters).to.deep.equal(["a", "b", "c", "d"]);
    expect(after(abc, remove("b"))).to.deep.equal(configurationOf(["a", "c"]));
    expect(after(abc, learn("b"))).to.deep.equal(configurationOf(["a", "c"], ["b"]));
    expect(after(configurationOf(["a"], ["b"]), add("b"))).to.deep.equal(configurationOf(["a", "b"]));
  });

  it("a removed node is in no list: neither a learner, nor a voter that was to become one", () => {
    expect(after(configurationOf(["a"], ["b"]), remove("b"))).to.deep.equal(configurationOf(["a"]));
    const steps = [learn("a"), remove("a"), add("d")];
    const joint = applyChange(abc, { steps, transition: "jointExplicit" });
    expect(joint).to.deep.include({ learners: [], learnersNext: [], votersOutgoing: ["a", "b", "c"] });
    expect(joint.members["a"], "it still counts in the outgoing half").to.not.equal(undefined);
    expect(leaveJoint(joint)).to.deep.equal({ kind: "changed", configuration: configurationOf(["b", "c", "d"]) });
  });

  it("lists stay sorted, and members are exactly those that the lists name", () => {
    const grown = after(after(abc, learn("0")), add("Z"));
    expect(grown.voters).to.deep.equal(["Z", "a", "b", "c"]);
    expect(Object.keys(grown.members).sort()).to.deep.equal(memberIds(grown));
  });

  it("rejects two voters at once, the last voter's removal, and what a joint configuration does not allow", () => {
    expect(simpleChange(abc, [add("d"), remove("a")])).to.include({ kind: "refused", reason: "invalidConfiguration" });
    expect(simpleChange(configurationOf(["a"]), [remove("a")])).to.include({ kind: "refused", reason: "lastVoter" });
    const joint = applyChange(abc, { steps: [add("d"), remove("a")], transition: "jointExplicit" });
    expect(simpleChange(joint, [add("e")])).to.include({ kind: "refused" });
    expect(enterJoint(joint, { steps: [add("e")], autoLeave: true })).to.include({ kind: "refused" });
    expect(leaveJoint(abc)).to.include({ kind: "refused" });
  });

  it("a joint configuration keeps the former voters, and lists demoted ones as future learners", () => {
    const joint = applyChange(abc, { steps: [learn("a"), remove("b"), add("d")], transition: "jointImplicit" });
    expect(joint).to.deep.include({
      voters: ["c", "d"],
      votersOutgoing: ["a", "b", "c"],
      learners: [],
      learnersNext: ["a"],
      autoLeave: true,
    });
    expect(memberIds(joint)).to.deep.equal(["a", "b", "c", "d"]);
    expect(applyChange(joint, { steps: [], transition: "auto" })).to.deep.equal(configurationOf(["c", "d"], ["a"]));
  });

  it("several steps automatically go through a joint configuration, and a single step does not", () => {
    expect(applyChange(abc, { steps: [add("d"), add("e")], transition: "auto" }).votersOutgoing).to.deep.equal(
      abc.voters,
    );
    expect(applyChange(abc, { steps: [add("d")], transition: "auto" }).votersOutgoing).to.deep.equal([]);
  });

  it("a committed change for an unknown id changes nothing; a proposed one is rejected", () => {
    expect(applyChange(abc, { steps: [remove("x")], transition: "auto" })).to.deep.equal(abc);
    expect(validateChange(abc, { steps: [remove("x")], transition: "auto" })).to.equal("invalidConfiguration");
    expect(validateChange(abc, { steps: [remove("a")], transition: "auto" })).to.equal(null);
    expect(validateChange(configurationOf(["a"]), { steps: [remove("a")], transition: "auto" })).to.equal("lastVoter");
  });

  it("an invalid change leaves the configuration as it was", () => {
    expect(applyChange(abc, { steps: [], transition: "auto" })).to.equal(abc);
    expect(tryChange(abc, { steps: [], transition: "auto" })).to.include({ kind: "refused" });
  });

  it("an update changes addresses and nothing else, and a demoted voter is not promoted again", () => {
    const member = { ...memberOf("b"), httpAddr: "elsewhere:80" };
    const updated = after(abc, { kind: "update", nodeId: "b", member });
    expect(updated).to.deep.equal({ ...abc, members: { ...abc.members, b: member } });
    expect(after(abc, learn("b")).members.b?.standing).to.equal("learner");
  });
});

const member: Member = { httpAddr: "h:1", raftAddr: "h:2", incarnation: "", standing: "voter" };
const start: Configuration = {
  ...emptyConfiguration,
  voters: ["a", "b"],
  members: { a: member, b: member },
  level: revocationClusterVersion,
};

const revoke = (nodeId: string): ConfigurationStep => ({ kind: "remove", nodeId, revokes: true });

function afterSteps(steps: readonly ConfigurationStep[]): Configuration {
  return steps.reduce(
    (configuration, step) => applyChange(configuration, { steps: [step], transition: "auto" }),
    start,
  );
}

describe("the revoked ids of a configuration", () => {
  it("hold an id from its removal until it is added again", () => {
    expect(isRevoked(afterSteps([revoke("b"), learn("c"), { kind: "remove", nodeId: "c" }]), "b")).to.equal(true);
    expect(afterSteps([revoke("b"), learn("b")])).not.to.have.property("revoked");
  });

  it("do not hold an id whose removal does not revoke", () => {
    expect(afterSteps([{ kind: "remove", nodeId: "b" }])).not.to.have.property("revoked");
  });

  it("drop the oldest id beyond the limit", () => {
    const ids = Array.from({ length: revokedMax + 1 }, (_, at) => `n${at}`);
    expect(afterSteps(ids.flatMap((id) => [learn(id), revoke(id)])).revoked).to.deep.equal(ids.slice(1));
  });

  it("are not written before every member can read them", () => {
    const change = { steps: [revoke("b")], transition: "auto" } as const;
    expect(validateChange({ ...start, level: revocationClusterVersion - 1 }, change)).to.equal("invalidConfiguration");
    expect(validateChange(start, change)).to.equal(null);
  });
});
