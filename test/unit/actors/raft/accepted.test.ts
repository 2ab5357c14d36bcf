import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { RaftActorInput } from "../../../../src/actors/raft/input.ts";
import { SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";

function propose(proposalId: number): RaftActorInput {
  return { kind: "fromIngress", message: { kind: "propose", proposalId, commands: [Uint8Array.of(1, 2)] } };
}

describe("the raft actor reports accepted proposals to ingress", () => {
  let raft: SteppedRaft;

  beforeEach(async () => {
    raft = await SteppedRaft.start(snapshotAt(5));
    await raft.elect();
    await raft.step({ kind: "tick" }); // A new leader publishes the health of its members.
    raft.toIngress.length = 0;
  });

  it("at the next tick, since their results usually arrive sooner and imply acceptance", async () => {
    await raft.step(propose(1));
    await raft.step(propose(2));
    expect(raft.toIngress).to.deep.equal([]);
    await raft.step({ kind: "tick" });
    const { currentTerm: term } = raft.core;
    expect(raft.toIngress).to.deep.equal([
      [
        { kind: "proposalAccepted", proposalId: 1, term },
        { kind: "proposalAccepted", proposalId: 2, term },
      ],
    ]);
  });

  it("before any other message, so that they arrive before a later term is announced", async () => {
    const { currentTerm: term } = raft.core;
    await raft.step(propose(1));
    await raft.receive({
      kind: "heartbeatRequest",
      from: "n3",
      to: "n1",
      term: term + 1,
      readRound: 0,
      leaderCommit: 0,
    });
    const [first, ...others] = raft.toIngress.flat();
    expect(first).to.deep.equal({ kind: "proposalAccepted", proposalId: 1, term });
    expect(others.map(({ kind }) => kind)).to.include("leadershipChanged");
  });
});
