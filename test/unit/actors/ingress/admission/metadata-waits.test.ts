import { expect } from "chai";
import { responsesOf, Stepper, store } from "../../../../support/server/stepper.ts";

const metadataAsOf = (appliedIndex: number) =>
  store({ kind: "metadataChanged", isComplete: false, items: [], appliedIndex });

describe("ingress: a request that waits for metadata that another node has", () => {
  it("completes as soon as this node has the metadata, even without a leader", () => {
    const stepper = new Stepper();
    const requested = [4, 5, 6].map((index) => stepper.request({ kind: "settings", index }));
    expect(responsesOf(stepper.step(metadataAsOf(4), ...requested))).to.deep.equal(["1 readable"]);
    expect(responsesOf(stepper.step(metadataAsOf(5)))).to.deep.equal(["2 readable"]);
    expect(responsesOf(stepper.step(metadataAsOf(9)))).to.deep.equal(["3 readable"]);
  });

  it("ends at its deadline, or when its client disconnects", () => {
    const stepper = new Stepper();
    stepper.step(...[5, 5].map((index) => stepper.request({ kind: "settings", index }, 500)), stepper.cancel(1));
    expect(stepper.ingress.pending).to.equal(1);
    expect(responsesOf(stepper.tickAt(499))).to.deep.equal([]);
    expect(responsesOf(stepper.tickAt(500))).to.deep.equal(["2 TOO_STALE"]);
  });
});
