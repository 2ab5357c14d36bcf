import { expect } from "chai";
import { describe, it } from "mocha";
import type { Effects } from "../../../../src/actors/ingress/outbox.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { leadership, Stepper } from "../../../support/server/stepper.ts";

const fields = { key: Buffer.from("a"), leaseId: 0, condition: { kind: "none" } } as const;
const operations: Readonly<Record<string, Operation>> = {
  "an increment": { kind: "increment", by: 1, ...fields },
  "a put that keeps the expiry": { kind: "put", value: Buffer.from("1"), keepsExpiry: true, ...fields },
};

describe("ingress below cluster version 7", () => {
  for (const [name, operation] of Object.entries(operations)) {
    it(`rejects ${name}, and proposes it from then on`, () => {
      const stepper = new Stepper();
      const { configuration, ...others } = leadership(1, "n1");
      const moveTo = (level: number): Effects => {
        const message = { ...others, configuration: { ...configuration, voters: ["n1"], level } };
        return stepper.step({ kind: "raft", messages: [message] });
      };
      const write = (): Effects => stepper.step(stepper.request({ kind: "write", operation, redirect: false }, 5000));
      stepper.lead();
      moveTo(6);
      expect(write().toRaft).to.deep.equal([]);
      const [rejected] = stepper.tickAt(2000).responses;
      expect(rejected?.outcome)
        .to.have.property("detail")
        .that.matches(/need cluster version 7 on all members, and the cluster is at version 6$/);
      moveTo(7);
      expect(write().toRaft.map(({ kind }) => kind)).to.deep.equal(["propose"]);
    });
  }
});
