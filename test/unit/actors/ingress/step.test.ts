import { expect } from "chai";
import { describe, it } from "mocha";
import { numberOf } from "../../../support/numbered-tickets.ts";
import {
  accepted,
  applied,
  leadership,
  linearizable,
  noLeader,
  proposals,
  raft,
  responsesOf,
  Stepper,
  sequencesOf,
  stale,
  store,
} from "../../../support/server/stepper.ts";

describe("ingress: writes", () => {
  it("proposes all commands of a step at once, and responds to each with its result", () => {
    const stepper = new Stepper();
    stepper.lead();
    const effects = stepper.step(stepper.put(), stepper.put(), stepper.put());
    expect(proposals(effects).map(sequencesOf)).to.deep.equal([[1, 2, 3]]);
    expect(stepper.ingress.inFlight).to.equal(3);
    stepper.step(accepted(1, 1));
    const { responses } = stepper.step(store(applied(1, 3, 1, 2, 3)));
    expect(responses.map(({ ticket, outcome }) => ({ requestId: numberOf(ticket), outcome }))).to.deep.equal(
      [1, 2, 3].map((id) => ({
        requestId: id,
        outcome: { kind: "applied", revision: id, result: { kind: "put", modRevision: id } },
      })),
    );
    expect([stepper.ingress.inFlight, stepper.ingress.pending]).to.deep.equal([0, 0]);
  });

  it("responds with a result that arrives before the proposal's acceptance", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put());
    expect(responsesOf(stepper.step(store(applied(1, 1, 1))))).to.deep.equal(["1 applied"]);
    expect(responsesOf(stepper.step(accepted(1, 1)))).to.deep.equal([]);
    expect(stepper.ingress.inFlight).to.equal(0);
  });

  it("frees the slots of results that arrive before the acceptance, and detects lost commands of the same batch", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put(), stepper.put(), stepper.put());
    stepper.step(store(applied(1, 1, 1)));
    expect(stepper.ingress.inFlight).to.equal(2);
    // A later term is applied before ingress knows in which term the batch was accepted.
    expect(proposals(stepper.step(store(applied(2, 2))))).to.deep.equal([]);
    expect(proposals(stepper.step(accepted(1, 1))).map(sequencesOf)).to.deep.equal([[2, 3]]);
  });

  it("queues writes beyond the in-flight limit, and splits proposals by bytes", () => {
    const stepper = new Stepper();
    stepper.lead();
    const effects = stepper.step(...Array.from({ length: 6 }, () => stepper.put()));
    expect(proposals(effects).map(sequencesOf)).to.deep.equal([[1, 2, 3, 4]]);
    const next = stepper.step(accepted(1, 1), store(applied(1, 2, 1, 2)));
    expect(proposals(next).map(sequencesOf)).to.deep.equal([[5, 6]]);

    const large = new Stepper();
    large.lead();
    const split = large.step(large.put(1000, 300), large.put(1000, 300));
    expect(proposals(split).map(sequencesOf)).to.deep.equal([[1], [2]]);
  });

  it("rejects writes beyond its own limits at once", () => {
    const stepper = new Stepper();
    stepper.lead();
    const effects = stepper.step(...Array.from({ length: 9 }, () => stepper.put()));
    expect(responsesOf(effects)).to.deep.equal(["9 OVERLOADED"]);
    const bytes = new Stepper();
    bytes.lead();
    expect(responsesOf(bytes.step(bytes.put(1000, 600), bytes.put(1000, 600)))).to.deep.equal(["2 OVERLOADED"]);
  });

  it("proposes nothing without a leader, and in order once there is one", () => {
    const stepper = new Stepper();
    stepper.lead(1, null);
    expect(stepper.step(stepper.put(), stepper.put()).toRaft).to.deep.equal([]);
    expect(proposals(stepper.step(raft(leadership(2, "n2")))).map(sequencesOf)).to.deep.equal([[1, 2]]);
  });

  it("proposes again what was rejected for lack of a leader, ahead of later writes", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put(), stepper.put());
    expect(stepper.step(noLeader(1), stepper.put()).toRaft).to.deep.equal([]);
    expect(stepper.ingress.inFlight).to.equal(0);
    expect(proposals(stepper.tickAt(50)).map(sequencesOf)).to.deep.equal([[1, 2, 3]]);
    stepper.step(raft({ kind: "proposalRejected", proposalId: 2, reason: "transferring" }));
    expect(proposals(stepper.step(raft(leadership(2, "n2")))).map(sequencesOf)).to.deep.equal([[1, 2, 3]]);
  });

  it("requeues what the leader rejected after it was forwarded", () => {
    const stepper = new Stepper();
    stepper.lead(1, "n2");
    stepper.step(stepper.put());
    stepper.step(accepted(1, 1));
    stepper.step(noLeader(1));
    expect(proposals(stepper.tickAt(50)).map(sequencesOf)).to.deep.equal([[1]]);
    expect(stepper.ingress.inFlight).to.equal(1);
  });

  it("reports NO_LEADER for rejected writes and OVERLOADED for queued ones at the deadline", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put());
    stepper.step(noLeader(1));
    expect(responsesOf(stepper.tickAt(1000))).to.deep.equal(["1 NO_LEADER"]);

    const full = new Stepper();
    full.lead();
    full.step(...Array.from({ length: 5 }, () => full.put()));
    full.step(accepted(1, 1));
    expect(responsesOf(full.tickAt(1000))).to.deep.equal(
      [1, 2, 3, 4].map((id) => `${id} TIMEOUT`).concat("5 OVERLOADED"),
    );
  });

  it("frees the slot of a timed-out write only once raft has responded", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put());
    expect(responsesOf(stepper.tickAt(1000))).to.deep.equal(["1 TIMEOUT"]);
    expect(stepper.ingress.inFlight).to.equal(1);
    stepper.step(accepted(1, 1));
    expect(stepper.ingress.inFlight).to.equal(0);
    expect(responsesOf(stepper.step(store(applied(1, 1, 1))))).to.deep.equal([]);
  });

  it("proposes again what is certainly lost: accepted in an earlier term, and without a result", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put(), stepper.put());
    stepper.step(accepted(1, 1));
    expect(stepper.step(raft(leadership(2, "n2"))).toRaft, "a new leader alone decides nothing").to.deep.equal([]);
    expect(stepper.step(store(applied(1, 1))).toRaft, "nor does an entry of the same term").to.deep.equal([]);
    const effects = stepper.step(store(applied(2, 3, 1)));
    expect(responsesOf(effects)).to.deep.equal(["1 applied"]);
    expect(proposals(effects).map(sequencesOf)).to.deep.equal([[2]]);
    expect(proposals(effects)[0]?.proposalId).to.equal(2);
  });

  it("detects a lost batch even when its acceptance arrives after the later term", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put());
    expect(stepper.step(store(applied(2, 1))).toRaft).to.deep.equal([]);
    expect(proposals(stepper.step(accepted(1, 1))).map(sequencesOf)).to.deep.equal([[1]]);
  });

  it("settles as unknown what a snapshot overtook, and nothing else", () => {
    const stepper = new Stepper({ proposalsInFlightMax: 1 });
    stepper.lead();
    stepper.step(stepper.put(), stepper.put());
    const effects = stepper.step(store({ kind: "generationReady", generation: 2, path: "/2", overtakenTerm: 3 }));
    expect(responsesOf(effects)).to.deep.equal(["1 LEADERSHIP_LOST"]);
    expect(effects.openView).to.deep.equal({ generation: 2, path: "/2" });
    expect(proposals(stepper.step(accepted(1, 3))).map(sequencesOf)).to.deep.equal([[2]]);
    stepper.step(accepted(2, 4));
    const later = store({ kind: "generationReady", generation: 3, path: "/3", overtakenTerm: 3 });
    expect(responsesOf(stepper.step(later)), "accepted in a later term").to.deep.equal([]);
  });

  it("drops a disconnected client's write if it is in no log, and otherwise only its response", () => {
    const stepper = new Stepper();
    stepper.lead(1, null);
    stepper.step(stepper.put());
    stepper.step(stepper.cancel(1));
    expect(stepper.step(raft(leadership(2, "n1"))).toRaft).to.deep.equal([]);
    stepper.step(stepper.put());
    stepper.step(stepper.cancel(2), accepted(1, 2));
    expect(stepper.ingress.inFlight).to.equal(1);
    expect(responsesOf(stepper.step(store(applied(2, 1, 2))))).to.deep.equal([]);
    expect(stepper.ingress.inFlight).to.equal(0);
  });

  it("settles every request by the shutdown deadline", () => {
    const stepper = new Stepper({ proposalsInFlightMax: 1 });
    stepper.lead();
    stepper.step(stepper.put(), stepper.put(), stepper.request(linearizable));
    stepper.step({ kind: "stop", deadlineMs: 300 });
    expect(responsesOf(stepper.tickAt(250))).to.deep.equal([]);
    expect(responsesOf(stepper.tickAt(300))).to.deep.equal(["1 TIMEOUT", "2 SHUTTING_DOWN", "3 SHUTTING_DOWN"]);
  });
});

describe("ingress: more writes than raft accepts at once", () => {
  const bytes = 200;

  it("stops proposing at the in-flight byte limit, and resumes when outcomes are known", () => {
    const stepper = new Stepper({ batchBytesMax: 2 * bytes, proposedBytesMax: 2 * bytes, pendingBytesMax: 10 * bytes });
    stepper.lead();
    const first = stepper.step(...[1, 2, 3, 4].map(() => stepper.put(1000, bytes)));
    expect(proposals(first).map(sequencesOf), "one above the bound").to.deep.equal([[1], [2]]);
    stepper.step(accepted(1, 1), accepted(2, 1));
    expect(proposals(stepper.step(store(applied(1, 1, 1)))).map(sequencesOf)).to.deep.equal([[3]]);
    const rejected = raft({ kind: "proposalRejected", proposalId: 2, reason: "overloaded" });
    expect(proposals(stepper.step(rejected)).map(sequencesOf), "what raft refuses takes no room").to.deep.equal([[4]]);
  });

  it("frees the capacity of abandoned writes as soon as raft has responded", () => {
    const stepper = new Stepper({ proposedBytesMax: bytes, pendingBytesMax: 10 * bytes });
    stepper.lead();
    stepper.step(stepper.put(100, bytes));
    stepper.step(stepper.put(1000, bytes));
    expect(responsesOf(stepper.tickAt(100))).to.deep.equal(["1 TIMEOUT"]);
    expect(proposals(stepper.step(accepted(1, 1))).map(sequencesOf)).to.deep.equal([[2]]);
  });

  it("rejects writes that were queued too long as not applied", () => {
    const stepper = new Stepper({ proposalsInFlightMax: 1, queuedMsMax: 300 });
    stepper.lead();
    stepper.step(stepper.put(5000));
    stepper.nowMs = 100;
    stepper.step(stepper.put(5000));
    expect(responsesOf(stepper.tickAt(399))).to.deep.equal([]);
    const effects = stepper.tickAt(400);
    expect(responsesOf(effects)).to.deep.equal(["2 OVERLOADED"]);
    expect(effects.responses[0]?.milestones, "it was never handed to raft").to.equal(null);
    expect(responsesOf(stepper.step(accepted(1, 1), store(applied(1, 1, 1))))).to.deep.equal(["1 applied"]);
  });

  it("does not count time without a leader, or without one that accepted proposals", () => {
    const stepper = new Stepper({ proposalsInFlightMax: 1, queuedMsMax: 300 });
    stepper.lead(1, null);
    stepper.step(stepper.put(5000), stepper.put(5000));
    expect(responsesOf(stepper.tickAt(1000)), "nobody leads").to.deep.equal([]);
    expect(proposals(stepper.step(raft(leadership(2, "n2")))).map(sequencesOf)).to.deep.equal([[1]]);
    expect(responsesOf(stepper.tickAt(1200))).to.deep.equal([]);
    stepper.step(raft({ kind: "proposalRejected", proposalId: 1, reason: "noLeader" }));
    expect(responsesOf(stepper.tickAt(1499)), "nobody took it").to.deep.equal([]);
    expect(responsesOf(stepper.tickAt(1500))).to.deep.equal(["2 OVERLOADED"]);
  });
});

describe("ingress: milestones", () => {
  it("record when a batch was sent to raft, accepted, and decided", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.nowMs = 10;
    stepper.step(stepper.put(), stepper.put(), stepper.request(linearizable));
    stepper.nowMs = 20;
    stepper.step(accepted(1, 1), raft({ kind: "readGranted", readId: 1, readIndex: 2 }));
    stepper.nowMs = 30;
    const [first] = stepper.step(store(applied(1, 1, 1))).responses;
    expect(first?.milestones).to.include({ requestedAtMs: 10, acceptedAtMs: 20, decidedAtMs: 30 });
    stepper.nowMs = 40;
    const later = stepper.step(store(applied(1, 2, 2))).responses;
    expect(later.map(({ ticket }) => numberOf(ticket))).to.deep.equal([2, 3]);
    for (const { milestones } of later) {
      expect(milestones).to.include({ requestedAtMs: 10, acceptedAtMs: 20, decidedAtMs: 40 });
    }
  });

  it("exist for writes that timed out in raft, but not for those never sent", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put(100));
    const [proposed] = stepper.tickAt(1000).responses;
    expect(proposed?.milestones).to.include({ acceptedAtMs: 0, decidedAtMs: 1000 });
    const leaderless = new Stepper();
    leaderless.lead(1, null);
    leaderless.step(leaderless.put(100));
    expect(leaderless.tickAt(1000).responses[0]?.milestones).to.equal(null);
  });
});

describe("ingress: reads", () => {
  it("requests one round for all reads of a step, and waits for the read index to be applied", () => {
    const stepper = new Stepper();
    stepper.lead();
    const effects = stepper.step(stepper.request(linearizable), stepper.request(linearizable));
    expect(effects.toRaft).to.deep.equal([{ kind: "readIndex", readId: 1 }]);
    expect(responsesOf(stepper.step(raft({ kind: "readGranted", readId: 1, readIndex: 7 })))).to.deep.equal([]);
    expect(responsesOf(stepper.step(store(applied(1, 6))))).to.deep.equal([]);
    expect(responsesOf(stepper.step(store(applied(1, 7))))).to.deep.equal(["1 readable", "2 readable"]);
  });

  it("lets a read join only a round requested after its arrival, with at most two in flight", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.request(linearizable));
    expect(stepper.step(stepper.request(linearizable)).toRaft).to.deep.equal([{ kind: "readIndex", readId: 2 }]);
    expect(stepper.step(stepper.request(linearizable)).toRaft).to.deep.equal([]);
    const effects = stepper.step(raft({ kind: "readGranted", readId: 1, readIndex: 0 }));
    expect(responsesOf(effects)).to.deep.equal(["1 readable"]);
    expect(effects.toRaft).to.deep.equal([{ kind: "readIndex", readId: 3 }]);
  });

  it("retries rejected rounds under a new id, and rounds that got no response", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.request(linearizable, 5000));
    expect(stepper.step(raft({ kind: "readRejected", readId: 1 })).toRaft).to.deep.equal([]);
    expect(stepper.tickAt(50).toRaft).to.deep.equal([{ kind: "readIndex", readId: 2 }]);
    expect(stepper.tickAt(1000).toRaft).to.deep.equal([]);
    expect(stepper.tickAt(1050).toRaft).to.deep.equal([{ kind: "readIndex", readId: 3 }]);
    expect(responsesOf(stepper.step(raft({ kind: "readGranted", readId: 2, readIndex: 0 })))).to.deep.equal([]);
    expect(responsesOf(stepper.step(raft({ kind: "readGranted", readId: 3, readIndex: 0 })))).to.deep.equal([
      "1 readable",
    ]);
  });

  it("reports at the deadline what was missing", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.request(linearizable), stepper.request(stale));
    expect(responsesOf(stepper.tickAt(1000))).to.deep.equal(["1 TIMEOUT", "2 TOO_STALE"]);
    stepper.step(raft(leadership(2, null)), stepper.request(linearizable));
    expect(responsesOf(stepper.tickAt(2000))).to.deep.equal(["3 NO_LEADER"]);
  });

  it("serves a stale read once the revision is reached, without involving raft", () => {
    const stepper = new Stepper();
    stepper.lead(1, null);
    expect(stepper.step(stepper.request(stale)).toRaft).to.deep.equal([]);
    expect(responsesOf(stepper.step(store(applied(1, 8))))).to.deep.equal([]);
    expect(responsesOf(stepper.step(store(applied(1, 9))))).to.deep.equal(["1 readable"]);
  });

  it("awaits the state from a read's grant until it is applied, and at once for a stale read", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.request(linearizable));
    expect(stepper.ingress.awaitsState).to.equal(false);
    stepper.step(raft({ kind: "readGranted", readId: 1, readIndex: 5 }));
    expect(stepper.ingress.awaitsState).to.equal(true);
    const seen = { nowMs: 0, appliedIndex: 5, revision: 0 };
    expect(responsesOf(stepper.ingress.step([{ kind: "stateMoved" }], seen))).to.deep.equal(["1 readable"]);
    expect(stepper.ingress.awaitsState).to.equal(false);
    stepper.step(stepper.request(stale));
    expect(stepper.ingress.awaitsState).to.equal(true);
    stepper.ingress.step([{ kind: "stateMoved" }], { nowMs: 0, appliedIndex: 9, revision: 9 });
    expect(stepper.ingress.awaitsState).to.equal(false);
  });

  it("serves no read before the state is open", () => {
    const stepper = new Stepper();
    stepper.step(raft(leadership(1, "n1")), stepper.request(linearizable));
    expect(responsesOf(stepper.step(raft({ kind: "readGranted", readId: 1, readIndex: 0 })))).to.deep.equal([]);
    const effects = stepper.step({ kind: "viewOpened", generation: 4 });
    expect(responsesOf(effects)).to.deep.equal(["1 readable"]);
    expect(effects.toStore).to.deep.equal([{ kind: "generationEntered", generation: 4 }]);
  });
});
