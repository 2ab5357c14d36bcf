import { expect } from "chai";
import { describe, it } from "mocha";
import {
  accepted,
  applied,
  leadership,
  linearizable,
  raft,
  responsesOf,
  Stepper,
  stale,
  store,
} from "../../../support/server/stepper.ts";

const removed = raft({ ...leadership(1, "n2"), removed: true });

describe("ingress of a node that was removed", () => {
  it("rejects at once what it has not proposed, as certainly not applied", () => {
    const stepper = new Stepper();
    stepper.lead(1, null);
    stepper.step(stepper.put(), stepper.put());
    const { responses, toRaft } = stepper.step(removed);
    expect(responses.map(({ outcome }) => outcome)).to.deep.equal(
      [1, 2].map(() => ({
        kind: "refused",
        code: "NO_LEADER",
        detail: "this node was removed from the cluster: ask a member",
      })),
    );
    expect(toRaft).to.deep.equal([]);
    expect(responsesOf(stepper.step(stepper.put()))).to.deep.equal(["3 NO_LEADER"]);
    expect(stepper.ingress.pending).to.equal(0);
  });

  it("delivers results in flight, then reports an unknown outcome for its other proposals", () => {
    const stepper = new Stepper();
    stepper.lead(1, "n2");
    stepper.step(stepper.put(), stepper.put());
    stepper.step(accepted(1, 1));
    expect(responsesOf(stepper.step(removed))).to.deep.equal([]);
    expect(responsesOf(stepper.tickAt(50))).to.deep.equal([]);
    expect(responsesOf(stepper.step(store(applied(1, 1, 1))))).to.deep.equal(["1 applied"]);
    expect(responsesOf(stepper.tickAt(100)).concat(responsesOf(stepper.tickAt(150)))).to.deep.equal([]);
    expect(responsesOf(stepper.tickAt(200))).to.deep.equal(["2 LEADERSHIP_LOST"]);
    expect(stepper.ingress.inFlight).to.equal(0);
  });

  it("does not report not-applied for a write that a snapshot overtook", () => {
    const stepper = new Stepper();
    stepper.lead(1, "n2");
    stepper.step(stepper.put(1000, 1, "key"));
    stepper.step(accepted(1, 1));
    const overtaken = store({ kind: "generationReady", generation: 2, path: "/state/2", overtakenTerm: 1 });
    expect(responsesOf(stepper.step(overtaken, removed))).to.deep.equal(["1 LEADERSHIP_LOST"]);
    expect(stepper.ingress.pending).to.equal(0);
  });

  it("rejects reads that a leader would have to confirm, and no others", () => {
    const stepper = new Stepper();
    stepper.lead(1, "n2");
    stepper.step(stepper.request(linearizable), stepper.request(stale));
    expect(responsesOf(stepper.step(removed))).to.deep.equal(["1 NO_LEADER"]);
    expect(responsesOf(stepper.step(stepper.request(linearizable)))).to.deep.equal(["3 NO_LEADER"]);
    expect(stepper.ingress.pending).to.equal(1);
  });

  it("serves again as a member", () => {
    const stepper = new Stepper();
    stepper.lead(1, "n2");
    stepper.step(removed);
    stepper.step(raft(leadership(2, "n2")));
    expect(stepper.step(stepper.put()).toRaft.map(({ kind }) => kind)).to.deep.equal(["propose"]);
  });
});
