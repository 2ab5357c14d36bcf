import { expect } from "chai";
import { applied, linearizable, raft, responsesOf, Stepper, store } from "../../../../support/server/stepper.ts";

/** Two reads wait for index 9, the first until 100 ms and the second until 200 ms. */
function confirmed(): Stepper {
  const stepper = new Stepper();
  stepper.lead();
  stepper.step(stepper.request(linearizable, 100), stepper.request(linearizable, 200));
  stepper.step(raft({ kind: "readGranted", readId: 1, readIndex: 9 }));
  return stepper;
}

describe("ingress: confirmed reads at a node whose state lags", () => {
  it("keep waiting when another read of their round has ended", () => {
    const stepper = confirmed();
    expect(responsesOf(stepper.tickAt(100))).to.deep.equal(["1 TIMEOUT"]);
    expect(responsesOf(stepper.step(store(applied(1, 9))))).to.deep.equal(["2 readable"]);
  });

  it("are released once all reads of their round have ended", () => {
    const stepper = confirmed();
    expect(stepper.ingress.awaitsState).to.equal(true);
    stepper.tickAt(200);
    expect(stepper.ingress.awaitsState).to.equal(false);
  });
});
