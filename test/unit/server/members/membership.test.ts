import { expect } from "chai";
import { describe, it } from "mocha";
import { type DecisionInputs, decideMemberChange } from "../../../../src/actors/ingress/members/decision.ts";
import type { IngressEffects } from "../../../../src/actors/ingress/outbox.ts";
import { type JoiningMember, type MemberChange, Ticket } from "../../../../src/actors/ingress/request.ts";
import { createIngress, type Ingress, type IngressInput } from "../../../../src/actors/ingress/step.ts";
import type { LeadershipChanged, RaftToIngress } from "../../../../src/actors/protocol/ingress-raft.ts";
import { emptyConfiguration, type Member } from "../../../../src/raft/types.ts";
import { limits } from "../../../support/server/stepper.ts";

const joining: JoiningMember = {
  nodeId: "n4",
  httpAddr: "h:8094",
  raftAddr: "h:9094",
  incarnation: "i4",
  joinsAs: "voter",
};
const n1: Member = { httpAddr: "h:8091", raftAddr: "h:9091", incarnation: "i1", standing: "voter" };
const n4: Member = { httpAddr: "h:8094", raftAddr: "h:9094", incarnation: "i4", standing: "voter" };
const tickMs = 50;

function leadership(term: number, voters: Readonly<Record<string, Member>>): LeadershipChanged {
  const configuration = { ...emptyConfiguration, voters: Object.keys(voters), members: voters };
  return { kind: "leadershipChanged", role: "leader", term, leaderId: "n1", configuration, removed: false };
}

/** A membership change on an ingress with a mock raft and store. */
class Change {
  readonly #ingress: Ingress = createIngress(limits);
  #nowMs = 0;
  #lastReadId = 0;

  constructor(change: MemberChange = { kind: "join", member: joining }, leading = leadership(1, { n1 })) {
    this.#step({ kind: "viewOpened", generation: 1 });
    this.receive(leading);
    const request = { kind: "changeMembers", change, unreachableMsMax: 60_000 } as const;
    this.#step({ kind: "request", ticket: new Ticket(), request, deadlineMs: 60_000 });
  }

  receive(...messages: readonly RaftToIngress[]): IngressEffects {
    return this.#step({ kind: "raft", messages });
  }

  apply(appliedTerm: number): IngressEffects {
    const message = { kind: "batchApplied", appliedIndex: 9, appliedTerm, revision: 0, results: [] } as const;
    return this.#step({ kind: "store", messages: [message] });
  }

  /** Grants every requested read index, without confirming the configuration yet. */
  grant(): IngressEffects {
    const messages: RaftToIngress[] = [];
    for (let readId = 1; readId <= this.#lastReadId; readId++) {
      messages.push({ kind: "readGranted", readId, readIndex: 0 });
    }
    return this.receive(...messages);
  }

  /** Raft confirms that ingress has the configuration as of the applied index. */
  show(): IngressEffects {
    return this.receive({ kind: "configurationPublished", appliedIndex: 9 });
  }

  /** Ticks, and returns the effects of each tick. */
  tick(times: number): readonly IngressEffects[] {
    return Array.from({ length: times }, () => {
      this.#nowMs += tickMs;
      return this.#step({ kind: "tick" });
    });
  }

  #step(...inputs: readonly IngressInput[]): IngressEffects {
    const effects = this.#ingress.step(inputs, { nowMs: this.#nowMs, appliedIndex: 0, revision: 0 });
    for (const message of effects.toRaft) if (message.kind === "readIndex") this.#lastReadId = message.readId;
    return effects;
  }
}

/** The ids of the membership proposals in the effects. */
function proposed(...all: readonly IngressEffects[]): readonly number[] {
  return all.flatMap(({ toRaft }) =>
    toRaft.flatMap((message) => (message.kind === "proposeConfiguration" ? [message.proposalId] : [])),
  );
}

function responsesOf(...all: readonly IngressEffects[]): readonly unknown[] {
  return all.flatMap(({ responses: given }) => given.map(({ outcome }) => outcome));
}

describe("ingress: a node that joins", () => {
  it("is proposed once this node has caught up", () => {
    const join = new Change();
    expect(proposed(...join.tick(10))).to.deep.equal([]);
    expect(proposed(join.grant(), ...join.tick(10))).to.deep.equal([]);
    expect(proposed(join.show(), ...join.tick(10))).to.deep.equal([1]);
  });

  it("is not proposed again on a configuration that is older than the loss of the first proposal", () => {
    const join = new Change();
    join.grant();
    join.show();
    join.receive({ kind: "proposalAccepted", proposalId: 1, term: 1 });
    // The store reports the later term first. The promoted member arrives on the channel from raft.
    expect(proposed(join.apply(2), ...join.tick(10)), "before it has caught up again").to.deep.equal([]);
    expect(proposed(join.grant(), ...join.tick(10))).to.deep.equal([]);
    const effects = join.receive(leadership(2, { n1, n4 }));
    expect(proposed(effects, join.show(), ...join.tick(10))).to.deep.equal([]);
  });

  it("is proposed again when the configuration lacks it after all", () => {
    const join = new Change();
    join.grant();
    join.show();
    join.receive({ kind: "proposalAccepted", proposalId: 1, term: 1 });
    join.apply(2);
    join.tick(4);
    join.grant();
    expect(proposed(join.show(), ...join.tick(10))).to.deep.equal([2]);
  });

  it("is not proposed again after a rejection either, before this node has caught up", () => {
    const join = new Change();
    join.grant();
    join.show();
    join.receive({ kind: "proposalRejected", proposalId: 1, reason: "configurationPending" });
    expect(proposed(...join.tick(10))).to.deep.equal([]);
    join.grant();
    expect(proposed(join.show(), ...join.tick(10))).to.deep.equal([2]);
  });

  it("gets its response when the other nodes have had time to apply the change", () => {
    const join = new Change();
    join.grant();
    join.show();
    join.receive({ kind: "proposalAccepted", proposalId: 1, term: 1 });
    expect(responsesOf(join.receive(leadership(1, { n1, n4 })), ...join.tick(1))).to.deep.equal([]);
    expect(responsesOf(...join.tick(1))).to.have.length(1);
  });

  it("is never made a learner when it votes", () => {
    const voting = leadership(1, { n1 });
    const configuration = { ...voting.configuration, voters: ["n1", "n4"] };
    const decisionInputs = {
      leadership: { ...voting, configuration },
      progress: null,
      silent: [],
      accepted: false,
      unreachableMsMax: 0,
    };
    expect(decideMemberChange({ kind: "join", member: joining }, decisionInputs)).to.deep.equal({ kind: "wait" });
  });
});

const members = {
  n1,
  n2: { ...n1, httpAddr: "h:1", raftAddr: "h:3" },
  n3: { ...n1, httpAddr: "h:2", raftAddr: "h:4" },
};

function decisionInputs(alive: readonly string[], accepted = false): DecisionInputs {
  const progress = new Map(
    Object.keys(members).map((id, at) => [id, { id, matchIndex: at, healthy: alive.includes(id) }]),
  );
  return { leadership: leadership(1, members), progress, silent: [], accepted, unreachableMsMax: 0 };
}

describe("ingress: a voter whose address is changed", () => {
  const elsewhere: MemberChange = { kind: "update", nodeId: "n2", httpAddr: null, raftAddr: "h:9999", incarnation: "" };
  const member = { ...members.n2, raftAddr: "h:9999" };

  it("may be moved if the other live voters are a quorum", () => {
    const decision = decideMemberChange(elsewhere, decisionInputs(["n1", "n2", "n3"]));
    expect(decision).to.deep.equal({ kind: "propose", step: { kind: "update", nodeId: "n2", member } });
  });

  it("is not moved while reachable if the others are no quorum, or liveness is unknown", () => {
    const decision = decideMemberChange(elsewhere, decisionInputs(["n1", "n2"]));
    expect(decision).to.include({ kind: "hold", code: "QUORUM_AT_RISK" });
    const unknown = { ...decisionInputs([]), progress: null };
    expect(decideMemberChange(elsewhere, unknown)).to.deep.equal({ kind: "wait" });
    const forClientsAlone = { ...elsewhere, httpAddr: "h:9998", raftAddr: null };
    expect(decideMemberChange(forClientsAlone, unknown), "clients are no quorum").to.include({ kind: "propose" });
  });

  it("is moved when it reports the address itself, or is unreachable anyway", () => {
    expect(decideMemberChange({ ...elsewhere, incarnation: "i1" }, decisionInputs(["n1", "n2"]))).to.include({
      kind: "propose",
    });
    expect(decideMemberChange(elsewhere, decisionInputs(["n1"]))).to.include({ kind: "propose" });
  });

  it("counts as moved once that was proposed, even if nodes die meanwhile", () => {
    expect(decideMemberChange(elsewhere, decisionInputs(["n1", "n2"], true))).to.include({ kind: "propose" });
  });
});

describe("ingress: a voter that is removed", () => {
  it("is removed when the remaining voters have a live quorum", () => {
    const decision = decideMemberChange({ kind: "remove", nodeId: "n3" }, decisionInputs(["n1", "n2"]));
    expect(decision).to.deep.equal({ kind: "propose", step: { kind: "remove", nodeId: "n3", revokes: true } });
  });

  it("stays for now when they do not, or liveness is unknown", () => {
    const decision = decideMemberChange({ kind: "remove", nodeId: "n2" }, decisionInputs(["n1", "n2"]));
    expect(decision).to.include({ kind: "hold", code: "QUORUM_AT_RISK" });
    const unknown = { ...decisionInputs([]), progress: null };
    expect(decideMemberChange({ kind: "remove", nodeId: "n2" }, unknown)).to.deep.equal({ kind: "wait" });
  });

  it("counts as removed once that was proposed, even if nodes die meanwhile", () => {
    expect(decideMemberChange({ kind: "remove", nodeId: "n2" }, decisionInputs(["n1"], true)).kind).to.equal("propose");
  });

  it("reports its own removal once the remaining members confirm it, although it never applies it", () => {
    const led = { ...leadership(1, { n1, n2: members.n2 }), leaderId: "n2", role: "follower" } as const;
    const removal = new Change({ kind: "remove", nodeId: "n1" }, led);
    const alive = { id: "n2", matchIndex: 9, healthy: true };
    removal.grant();
    const requested = removal.show().toRaft;
    const inspect = requested.find((message) => message.kind === "inspect");
    if (inspect?.kind !== "inspect") throw new RangeError("the leader's view is asked for");
    const seen = removal.receive({ kind: "inspected", inspectId: inspect.inspectId, progress: [alive] });
    expect(proposed(seen, ...removal.tick(1))).to.deep.equal([1]);
    removal.receive({ kind: "proposalAccepted", proposalId: 1, term: 1 });
    expect(responsesOf(...removal.tick(20))).to.deep.equal([]);
    const reported = removal.receive({ ...led, leaderId: null, removed: true });
    expect(responsesOf(reported, ...removal.tick(1))).to.deep.equal([
      { kind: "done", body: { id: "n1" }, created: false },
    ]);
  });

  it("reports itself as unknown when it was removed before the request", () => {
    const led = { ...leadership(1, { n1, n2: members.n2 }), leaderId: "n2", role: "follower" } as const;
    const removal = new Change({ kind: "remove", nodeId: "n1" }, { ...led, removed: true });
    expect(responsesOf(...removal.tick(1))).to.deep.equal([
      { kind: "refused", code: "MEMBER_NOT_FOUND", detail: "no member is called n1" },
    ]);
  });

  it("transfers leadership to the most up-to-date live voter", () => {
    const all = decideMemberChange({ kind: "remove", nodeId: "n1" }, decisionInputs(["n1", "n2", "n3"]));
    expect(all).to.deep.equal({ kind: "transferFirst", transferees: ["n3", "n2"] });
  });
});

describe("ingress: members of a managed cluster", () => {
  const unmanaged = leadership(1, { n1, n4 });
  const policy = { expect: 1, dropAfterMs: 30_000 };
  const managed = { ...unmanaged, configuration: { ...unmanaged.configuration, level: 6, policy } };
  const leave = {
    kind: "update",
    nodeId: "n4",
    httpAddr: null,
    raftAddr: null,
    incarnation: "i4",
    intent: "leave",
  } as const;
  const progress = new Map(["n1", "n4"].map((id) => [id, { id, matchIndex: 9, healthy: true }]));
  const decideIn = (leading: LeadershipChanged, change: MemberChange) =>
    decideMemberChange(change, { leadership: leading, progress, silent: [], accepted: false, unreachableMsMax: 1 });

  it("are the only ones that can be marked as leaving", () => {
    const step = { kind: "update", nodeId: "n4", member: { ...n4, standing: "leaving" } };
    expect(decideIn(managed, leave)).to.deep.equal({ kind: "propose", step });
    expect(decideIn(unmanaged, leave)).to.include({ code: "BAD_REQUEST" });
    expect(decideIn(managed, { ...leave, incarnation: "other" })).to.include({ code: "MEMBER_NOT_FOUND" });
  });

  it("may have the addresses of another member", () => {
    const join = { kind: "join", member: { ...joining, nodeId: "n5", incarnation: "i5" } } as const;
    expect(decideIn(managed, join)).to.include({ kind: "propose" });
    expect(decideIn(unmanaged, join)).to.include({ code: "MEMBER_EXISTS" });
  });

  it("are removed without revocation", () => {
    const removal = { kind: "remove", nodeId: "n4" } as const;
    expect(decideIn(managed, removal)).to.deep.equal({ kind: "propose", step: removal });
  });

  it("get NO_FREE_SLOT if the leader has no slot", () => {
    const join = new Change({ kind: "join", member: { ...joining, nodeId: "n5" } }, managed);
    join.grant();
    join.show();
    join.receive({ kind: "proposalAccepted", proposalId: 1, term: 1 });
    const [outcome] = responsesOf(join.receive({ kind: "proposalRejected", proposalId: 1, reason: "noFreeSlot" }));
    expect(outcome).to.include({ code: "NO_FREE_SLOT" });
  });
});
