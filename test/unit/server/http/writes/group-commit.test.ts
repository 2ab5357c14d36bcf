import { expect } from "chai";
import { describe, it } from "mocha";
import type { IngressEffects } from "../../../../../src/actors/ingress/outbox.ts";
import type { IngressInput } from "../../../../../src/actors/ingress/step.ts";
import { GroupCommit } from "../../../../../src/actors/ingress/writes/group-commit.ts";
import { accepted, applied, proposals, Stepper, sequencesOf, store } from "../../../../support/server/stepper.ts";

const limits = { writersMin: 4, share: 0.6, commandsMax: 16, bytesMax: 1000, behindMsMax: 10, returnMsMax: 2 };

function proposed(effects: IngressEffects): number[][] {
  return proposals(effects).map(sequencesOf);
}

/** An ingress that leads, after the first proposal of `writers` writes. */
function startedWith(writers: number): Stepper {
  const stepper = new Stepper({ groupCommit: limits, pendingRequestsMax: 100, proposalsInFlightMax: 100 });
  stepper.lead();
  stepper.step(...puts(stepper, writers));
  stepper.step(accepted(1, 1));
  return stepper;
}

function puts(stepper: Stepper, count: number): IngressInput[] {
  return Array.from({ length: count }, () => stepper.put());
}

describe("ingress: writes under group commit", () => {
  it("are proposed at once when nothing is in flight", () => {
    const stepper = new Stepper({ groupCommit: limits, pendingRequestsMax: 100, proposalsInFlightMax: 100 });
    stepper.lead();
    expect(proposed(stepper.step(...puts(stepper, 5)))).to.deep.equal([[1, 2, 3, 4, 5]]);
    expect(stepper.ingress.wakeAtMs).to.equal(0);
  });

  it("wait for the proposal ahead of them, and then for its writers to return", () => {
    const stepper = startedWith(3);
    stepper.nowMs = 5;
    expect(proposed(stepper.step(...puts(stepper, 2)))).to.deep.equal([]);
    expect(stepper.ingress.wakeAtMs).to.equal(15);
    stepper.nowMs = 6;
    expect(proposed(stepper.step(store(applied(1, 3, 1, 2, 3))))).to.deep.equal([]);
    expect(stepper.ingress.wakeAtMs).to.equal(8);
    stepper.nowMs = 7;
    expect(proposed(stepper.step(...puts(stepper, 1))), "three of five").to.deep.equal([[4, 5, 6]]);
    expect(stepper.ingress.wakeAtMs).to.equal(0);
  });

  it("are proposed alongside the earlier proposal when they are a large enough share of all writers", () => {
    const stepper = startedWith(4);
    expect(proposed(stepper.step(...puts(stepper, 5)))).to.deep.equal([]);
    expect(proposed(stepper.step(...puts(stepper, 1))), "six of ten").to.deep.equal([[5, 6, 7, 8, 9, 10]]);
  });

  it("are proposed without writers that do not return in time", () => {
    const stepper = startedWith(3);
    stepper.step(...puts(stepper, 2), store(applied(1, 3, 1, 2, 3)));
    expect(stepper.ingress.wakeAtMs, "three of five would do").to.equal(2);
    stepper.nowMs = 2;
    expect(proposed(stepper.step({ kind: "woken" }))).to.deep.equal([[4, 5]]);
  });

  it("are proposed without the earlier proposal's result when that is slow", () => {
    const stepper = startedWith(3);
    stepper.step(...puts(stepper, 2));
    stepper.nowMs = 9;
    expect(proposed(stepper.step(...puts(stepper, 1))), "three of six").to.deep.equal([]);
    stepper.nowMs = 10;
    expect(proposed(stepper.step({ kind: "woken" }))).to.deep.equal([[4, 5, 6]]);
  });

  it("are not grouped when there are few writers", () => {
    const stepper = startedWith(1);
    expect(proposed(stepper.step(...puts(stepper, 2)))).to.deep.equal([[2, 3]]);
    expect(stepper.ingress.wakeAtMs).to.equal(0);
  });

  it("are not held back when they are many or large", () => {
    const many = startedWith(3);
    expect(proposed(many.step(...puts(many, 16)))).to.have.length(1);
    const large = new GroupCommit(limits);
    large.onQueued(900, 0);
    large.onProposed(3);
    large.onQueued(999, 0);
    expect(large.waitUntilMs(1, true, 0)).to.equal(10);
    large.onQueued(1, 0);
    expect(large.waitUntilMs(2, true, 0)).to.equal(0);
  });

  it("are not delayed by an old response", () => {
    const stepper = startedWith(4);
    stepper.step(store(applied(1, 4, 1, 2, 3, 4)));
    stepper.nowMs = 1000;
    expect(proposed(stepper.step(...puts(stepper, 1)))).to.deep.equal([[5]]);
  });
});
