import { expect } from "chai";
import { answersOf, Stepper, store } from "../../../../support/server/stepper.ts";

const knownAsOf = (appliedIndex: number) =>
  store({ kind: "settingsChanged", whole: false, settings: [], appliedIndex });

describe("ingress: a request that waits for metadata that another node has", () => {
  it("completes as soon as this node has the metadata, even without a leader", () => {
    const stepper = new Stepper();
    const asked = [4, 5, 6].map((index) => stepper.ask({ kind: "settings", index }));
    expect(answersOf(stepper.turn(knownAsOf(4), ...asked))).to.deep.equal(["1 readable"]);
    expect(answersOf(stepper.turn(knownAsOf(5)))).to.deep.equal(["2 readable"]);
    expect(answersOf(stepper.turn(knownAsOf(9)))).to.deep.equal(["3 readable"]);
  });

  it("ends at its deadline, or when its client disconnects", () => {
    const stepper = new Stepper();
    stepper.turn(...[5, 5].map((index) => stepper.ask({ kind: "settings", index }, 500)), stepper.cancel(1));
    expect(stepper.ingress.pending).to.equal(1);
    expect(answersOf(stepper.tickAt(499))).to.deep.equal([]);
    expect(answersOf(stepper.tickAt(500))).to.deep.equal(["2 TOO_STALE"]);
  });
});
