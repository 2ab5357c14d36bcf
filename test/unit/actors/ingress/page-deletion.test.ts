import { expect } from "chai";
import { describe, it } from "mocha";
import type { Effects } from "../../../../src/actors/ingress/outbox.ts";
import { leadership, Stepper } from "../../../support/server/stepper.ts";

describe("the deletion of a page", () => {
  function writeAt(level: number): Effects {
    const stepper = new Stepper();
    const { configuration, ...others } = leadership(1, "n1");
    stepper.lead();
    stepper.step({
      kind: "raft",
      messages: [{ ...others, configuration: { ...configuration, voters: ["n1"], level } }],
    });
    const operation = { kind: "deleteRange", range: { from: Buffer.from("a"), to: null }, modRevisionMax: 1 } as const;
    return stepper.step(stepper.request({ kind: "write", operation, redirect: false }, 5000));
  }

  it("is rejected without a wait below cluster version 14", () => {
    const { toRaft, responses } = writeAt(13);
    expect(toRaft).to.deep.equal([]);
    expect(responses[0]?.outcome).to.include({ code: "ROUTE_NOT_FOUND" });
  });

  it("is proposed from then on", () => {
    expect(writeAt(14).toRaft.map(({ kind }) => kind)).to.deep.equal(["propose"]);
  });
});
