import { expect } from "chai";
import { describe, it } from "mocha";
import { changed, refusalOf } from "../../../../src/raft/members/configuration.ts";
import { isRevoked, revocationLevel, revokedMax } from "../../../../src/raft/members/revocation.ts";
import {
  type Configuration,
  type ConfigurationStep,
  emptyConfiguration,
  type Member,
} from "../../../../src/raft/types.ts";

const member: Member = { httpAddr: "h:1", raftAddr: "h:2", incarnation: "", standing: "voter" };
const start: Configuration = {
  ...emptyConfiguration,
  voters: ["a", "b"],
  members: { a: member, b: member },
  level: revocationLevel,
};

const add = (nodeId: string): ConfigurationStep => ({ kind: "addLearner", nodeId, member });
const revoke = (nodeId: string): ConfigurationStep => ({ kind: "remove", nodeId, revokes: true });

function after(steps: readonly ConfigurationStep[]): Configuration {
  return steps.reduce((configuration, step) => changed(configuration, { steps: [step], transition: "auto" }), start);
}

describe("the revoked ids of a configuration", () => {
  it("hold an id from its removal until it is added again", () => {
    expect(isRevoked(after([revoke("b"), add("c"), { kind: "remove", nodeId: "c" }]), "b")).to.equal(true);
    expect(after([revoke("b"), add("b")])).not.to.have.property("revoked");
  });

  it("do not hold an id whose removal does not revoke", () => {
    expect(after([{ kind: "remove", nodeId: "b" }])).not.to.have.property("revoked");
  });

  it("drop the oldest id beyond the limit", () => {
    const ids = Array.from({ length: revokedMax + 1 }, (_, at) => `n${at}`);
    expect(after(ids.flatMap((id) => [add(id), revoke(id)])).revoked).to.deep.equal(ids.slice(1));
  });

  it("are not written before every member can read them", () => {
    const change = { steps: [revoke("b")], transition: "auto" } as const;
    expect(refusalOf({ ...start, level: revocationLevel - 1 }, change)).to.equal("invalidConfiguration");
    expect(refusalOf(start, change)).to.equal(null);
  });
});
