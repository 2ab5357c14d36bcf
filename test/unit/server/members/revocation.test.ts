import { expect } from "chai";
import { describe, it } from "mocha";
import { decideMemberChange, type MemberDecision } from "../../../../src/actors/ingress/members/decision.ts";
import type { MemberChange } from "../../../../src/actors/ingress/request.ts";
import { revocationClusterVersion } from "../../../../src/raft/members/configuration.ts";
import { type Configuration, emptyConfiguration } from "../../../../src/raft/types.ts";
import { memberAt } from "../../../support/server/fake-node.ts";
import { leadership } from "../../../support/server/stepper.ts";

const configuration: Configuration = {
  ...emptyConfiguration,
  voters: ["n1"],
  learners: ["n2"],
  members: { n1: memberAt(8091), n2: memberAt(8092, "learner") },
  level: revocationClusterVersion,
  revoked: ["n3"],
};

function decisionOf(change: MemberChange, { accepted = false } = {}): MemberDecision {
  const led = { ...leadership(1, "n1"), configuration };
  return decideMemberChange(change, { leadership: led, progress: null, accepted, silent: [], unreachableMsMax: 0 });
}

describe("a change of members and certificates", () => {
  it("revokes a removed id, unless the node removes itself", () => {
    const removal = { kind: "remove", nodeId: "n2" } as const;
    const revoking = { kind: "propose", step: { ...removal, revokes: true } };
    const keeping = { kind: "propose", step: removal };
    expect(decisionOf(removal)).to.deep.equal(revoking);
    expect(decisionOf({ ...removal, caller: "n1" })).to.deep.equal(revoking);
    expect(decisionOf({ ...removal, caller: "n2" })).to.deep.equal(keeping);
  });

  it("does not add a node again whose join was waiting when it was removed", () => {
    const join = { kind: "join", member: { ...memberAt(8093), nodeId: "n3", joinsAs: "voter" } } as const;
    expect(decisionOf({ ...join, caller: "n3" })).to.include({ kind: "refused", code: "UNAUTHENTICATED" });
    expect(decisionOf({ ...join, caller: "n3" }, { accepted: true })).to.include({ kind: "refused", code: "TIMEOUT" });
    expect(decisionOf(join)).to.include({ kind: "propose" });
  });
});
