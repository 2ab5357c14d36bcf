import { expect } from "chai";
import { describe, it } from "mocha";
import type { RaftConfig } from "../../../../src/actors/protocol/config.ts";
import type { ServiceMessage } from "../../../../src/actors/transport/wire/service-message.ts";
import { revocationClusterVersion } from "../../../../src/raft/members/configuration.ts";
import type { Message } from "../../../../src/raft/message.ts";
import { configuration, SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";

const withTls: Partial<RaftConfig> = { peerTls: { mode: "required", credentials: { cert: "", key: "" } } };

/** n1, which has applied up to index 5. By then, n4 was removed. */
function start(config = withTls): Promise<SteppedRaft> {
  const snapshot = {
    ...snapshotAt(5),
    configuration: { ...configuration, level: revocationClusterVersion, revoked: ["n4"] },
  };
  return SteppedRaft.start(snapshot, config);
}

function heartbeat(from: string, term: number): Message {
  return { kind: "heartbeatRequest", from, to: "n1", term, leaderCommit: 5, readRound: 0 };
}

function send(raft: SteppedRaft, from: string, message: ServiceMessage): Promise<void> {
  return raft.step({ kind: "serviceFromPeer", from, incarnation: "another", message });
}

function members(appliedIndex: number, ...ids: readonly string[]): ServiceMessage {
  return { kind: "membersResponse", appliedIndex, ids };
}

describe("a peer whose certificate is revoked", () => {
  it("cannot lead or raise the term", async () => {
    const raft = await start();
    await raft.receive(heartbeat("n2", 1));
    await raft.receive(heartbeat("n4", 9));
    expect([raft.core.leaderId, raft.core.currentTerm]).to.deep.equal(["n2", 1]);
    expect(raft.serviceToPeers.map(({ message }) => message.kind)).not.to.include("membersRequest");
  });

  it("cannot propose or read, and is only told that it was removed", async () => {
    const raft = await start();
    await raft.elect();
    const { currentTerm: term, log } = raft.core;
    const { lastIndex } = log;
    const proposal = { kind: "commands", commands: [Uint8Array.of(1)] } as const;
    await raft.receive({ kind: "forwardedProposal", from: "n4", to: "n1", term, proposalId: 1, proposal });
    await raft.receive({ kind: "readIndexRequest", from: "n4", to: "n1", term, readId: 1 });
    await send(raft, "n4", { kind: "inspectRequest", inspectId: 1 });
    expect(log.lastIndex).to.equal(lastIndex);
    expect(raft.toPeers.filter(({ to }) => to === "n4").map(({ kind }) => kind)).to.deep.equal(["removalNotice"]);
    expect(raft.serviceToPeers.filter(({ to }) => to === "n4")).to.deep.equal([]);
  });

  it("is followed by a lagging node once another member reports that it was added again", async () => {
    const raft = await start();
    await raft.receive(heartbeat("n4", 2));
    await raft.receive(heartbeat("n4", 2));
    expect(raft.serviceToPeers).to.deep.equal(["n2", "n3"].map((to) => ({ to, message: { kind: "membersRequest" } })));

    await send(raft, "n4", members(9, "n1", "n4"));
    await send(raft, "n3", members(4, "n1", "n4"));
    await raft.receive(heartbeat("n4", 2));
    await send(raft, "n3", members(6, "n1", "n3"));
    await raft.receive(heartbeat("n4", 2));
    expect(raft.core.leaderId).to.equal(null);

    await send(raft, "n2", members(7, "n1", "n4"));
    await raft.receive(heartbeat("n4", 2));
    expect(raft.core.leaderId).to.equal("n4");
  });

  it("is not in the list that a member reports", async () => {
    const raft = await start();
    await send(raft, "n2", { kind: "membersRequest" });
    expect(raft.serviceToPeers).to.deep.equal([{ to: "n2", message: members(5, "n1", "n2", "n3") }]);
  });

  it("is not barred without TLS", async () => {
    const raft = await start({});
    await raft.receive(heartbeat("n4", 2));
    expect(raft.core.leaderId).to.equal("n4");
  });
});
