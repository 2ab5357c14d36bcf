import { expect } from "chai";
import { describe, it } from "mocha";
import type { IngressEffects } from "../../../../../src/actors/ingress/outbox.ts";
import type { MemberChange } from "../../../../../src/actors/ingress/request.ts";
import type { IngressInput } from "../../../../../src/actors/ingress/step.ts";
import { emptyConfiguration } from "../../../../../src/raft/types.ts";
import { version1ConfigurationOf } from "../../../../support/core-node.ts";
import { leadership, proposals, raft, responsesOf, Stepper, sequencesOf } from "../../../../support/server/stepper.ts";

const members = version1ConfigurationOf(["n1", "n2"], ["n3"]);

function ledAt(level: number, leaderId = "n2", configuration = members): IngressInput {
  return raft({ ...leadership(1, leaderId), configuration: { ...configuration, level } });
}

function start(led: IngressInput): Stepper {
  const stepper = new Stepper({ clusterVersionMin: 15 });
  stepper.step({ kind: "viewOpened", generation: 1 }, led);
  return stepper;
}

const kindsOf = ({ toRaft }: IngressEffects): string[] => toRaft.map(({ kind }) => kind);

/** Grants the read that `effects` request, and publishes the configuration after the `before` inputs. */
function catchUp(stepper: Stepper, effects: IngressEffects, ...before: IngressInput[]): IngressEffects {
  const readId = effects.toRaft.find((message) => message.kind === "readIndex")?.readId;
  if (readId === undefined) throw new Error("no read was requested");
  stepper.step(raft({ kind: "readGranted", readId, readIndex: 0 }));
  return stepper.step(...before, raft({ kind: "configurationPublished", appliedIndex: 0 }));
}

function change(stepper: Stepper, change: MemberChange): IngressEffects {
  return catchUp(stepper, stepper.step(stepper.request({ kind: "changeMembers", change, unreachableMsMax: 0 }, 500)));
}

describe("ingress below the minimum cluster version", () => {
  it("proposes writes and keep-alives only after the raise, in their order", () => {
    const stepper = start(ledAt(14));
    const keepAlive = stepper.request({ kind: "keepAlive", leaseId: 128, redirect: false });
    expect(stepper.step(stepper.put(), stepper.put(), keepAlive)).to.deep.include({ toRaft: [], responses: [] });
    expect(proposals(stepper.step(ledAt(15))).map(sequencesOf)).to.deep.equal([[1, 2, 3]]);
  });

  it("rejects a write at its deadline as not applied, and never proposes it", () => {
    const stepper = start(ledAt(6));
    stepper.step(stepper.put(500));
    expect(stepper.tickAt(499).responses).to.deep.equal([]);
    expect(stepper.tickAt(500).responses[0]?.outcome).to.include({
      code: "NO_LEADER",
      detail: "this node has applied cluster version 6, and needs version 15. If this lasts, upgrade n2, which leads",
    });
    expect(proposals(stepper.step(ledAt(15)))).to.deep.equal([]);
  });

  it("advises no upgrade at a newcomer that has no configuration yet", () => {
    const stepper = start(ledAt(1, "n2", emptyConfiguration));
    stepper.step(stepper.put(500));
    expect(stepper.tickAt(500).responses[0]?.outcome).to.include({
      code: "NO_LEADER",
      detail: "this node has not caught up with n2, which leads. Try another node",
    });
  });

  it("rejects a write at once when the node is removed", () => {
    const stepper = start(ledAt(1));
    stepper.step(stepper.put());
    const effects = stepper.step(raft({ ...leadership(1, null), removed: true }));
    expect(responsesOf(effects)).to.deep.equal(["1 NO_LEADER"]);
  });

  it("holds a removal that revokes until the raise, or its deadline", () => {
    const [raised, late] = [start(ledAt(1)), start(ledAt(1))];
    for (const stepper of [raised, late])
      expect(kindsOf(change(stepper, { kind: "remove", nodeId: "n3" }))).not.to.include("proposeConfiguration");
    const proposal = raised.step(ledAt(15)).toRaft.find((message) => message.kind === "proposeConfiguration");
    expect(proposal?.change.steps).to.deep.equal([{ kind: "remove", nodeId: "n3", revokes: true }]);
    expect(responsesOf(late.tickAt(500))).to.deep.equal(["1 NO_LEADER"]);
  });

  it("proposes other changes of members", () => {
    const effects = change(start(ledAt(1)), { kind: "remove", nodeId: "n3", caller: "n3" });
    expect(kindsOf(effects)).to.include("proposeConfiguration");
  });
});

describe("a node whose leader does not raise the cluster version", () => {
  const transfer = { kind: "transferLeadership", transferee: "n1" };

  function waiting(led: IngressInput): Stepper {
    const stepper = start(led);
    stepper.step(stepper.put(60_000));
    return stepper;
  }

  it("takes over a second after it has caught up, and tries again after ten", () => {
    const stepper = waiting(ledAt(8));
    expect(catchUp(stepper, stepper.tickAt(0)).toRaft).to.deep.equal([]);
    expect(stepper.tickAt(999).toRaft).to.deep.equal([]);
    expect(catchUp(stepper, stepper.tickAt(1_000)).toRaft).to.deep.equal([transfer]);
    expect(stepper.tickAt(10_999).toRaft).to.deep.equal([]);
    expect(catchUp(stepper, stepper.tickAt(11_000)).toRaft).to.deep.equal([transfer]);
  });

  it("does not take over if the version has risen meanwhile", () => {
    const stepper = waiting(ledAt(1));
    catchUp(stepper, stepper.tickAt(0));
    expect(kindsOf(catchUp(stepper, stepper.tickAt(1_000), ledAt(15)))).to.deep.equal(["propose"]);
  });

  it("does not take over as a learner, as the leader, or without a request", () => {
    const learner = waiting(ledAt(8, "n2", version1ConfigurationOf(["n2"], ["n1"])));
    for (const stepper of [learner, waiting(ledAt(8, "n1")), start(ledAt(8))])
      expect(stepper.tickAt(5_000).toRaft).to.deep.equal([]);
  });
});
