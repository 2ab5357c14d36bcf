import { expect } from "chai";
import { describe, it } from "mocha";
import { ingressDefaults } from "../../../src/actors/ingress/limits.ts";
import { defaults, nodeLimits, raftOptions } from "../../../src/cluster/options/defaults.ts";

describe("the bounds of a node", () => {
  const options = raftOptions("n1", 1, { ...defaults, leaseReads: false });

  it("let writes wait at their nodes before a leader refuses them", () => {
    /** A node proposes while it is below its bound, and one request more. */
    const underWay = (nodes: number, valueBytesMax: number): number =>
      nodes * (ingressDefaults.proposedBytesMax + 2 * valueBytesMax);
    expect(underWay(3, nodeLimits.valueBytesMaxMax)).to.be.below(options.uncommittedBytesMax);
    expect(underWay(7, defaults.valueBytesMax)).to.be.below(options.uncommittedBytesMax);
  });

  it("let a state machine have all that it is handed before its node acknowledges no more", () => {
    expect(options.unappliedBytesMax).to.be.at.least(2 * options.applyingBytesMax);
  });
});
