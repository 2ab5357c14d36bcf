import { expect } from "chai";
import { decide, instanceStatusOf } from "../../../src/auto/decide/decide.ts";
import { outdatedRecordIn } from "../../../src/auto/decide/format.ts";
import type { Situation } from "../../../src/auto/decide/types.ts";
import { versionError } from "../../../src/auto/decide/versions.ts";
import { at, hosting, member, ours, outdated, peer, recordOf, settled } from "./fixtures.ts";

function reasonOf(situation: Situation): string {
  const action = decide(situation);
  return action.kind === "wait" ? action.reason : expect.fail(JSON.stringify(action));
}

describe("a listed instance that is too old", () => {
  it("is recognized by its highest cluster version, or by the lack of one", () => {
    const record = recordOf(2, member);
    expect(outdatedRecordIn({ ...record, clusterVersionMax: 16 })).to.eql(record);
    expect(outdatedRecordIn({ ...record })).to.eql(record);
    expect(outdatedRecordIn({ ...record, clusterVersionMax: 18 })).to.equal(null);
    expect(() => outdatedRecordIn({ status: "ok" })).to.throw(RangeError);
  });

  it("prevents a founding", () => {
    const situation = at(1, [peer(2), peer(3), outdated(4)]);
    expect(reasonOf(situation)).to.equal("3 of 4 peers answer; app-4:8091 runs a Balsa that is too old");
    expect(instanceStatusOf(situation).candidates).to.equal(null);
  });

  it("keeps a newcomer from being ready, and from founding an empty cluster after it has gone", () => {
    const action = decide(at(1, [outdated(4, member)]));
    if (action.kind !== "write") return expect.fail(action.kind);
    const { record } = action;
    expect(record.stage).to.eql(settled);
    expect(reasonOf(at(1, [outdated(4, member)], { record }))).to.match(/app-4:8091 runs a Balsa that is too old$/);
    expect(reasonOf(at(1, [peer(2), peer(3)], { record }))).to.include("the cluster has no leader");
  });

  it("is not followed into a cluster that was given up, or that has another name", () => {
    const record = { ...recordOf(1), forgot: ours };
    expect(reasonOf(at(1, [outdated(4, member)], { record }))).to.include("too old");
    const other = { ...outdated(4), outdated: { ...recordOf(4, member), name: "other" } };
    expect(reasonOf(at(1, [other]))).to.include("too old");
  });

  it("is logged as an error that says what to do, with or without a cluster", () => {
    const advice = /^the Balsa at app-4:8091 is too old .* Stop this deploy.* by way of Balsa 0\.15/;
    expect(versionError(at(1, [outdated(4)]))).to.match(advice);
    expect(versionError(at(1, [hosting(2, [2]), outdated(4, member)], { record: recordOf(1, member) }))).to.match(
      advice,
    );
  });
});
