import { expect } from "chai";
import { describe, it } from "mocha";
import type { IngressInput } from "../../../../../src/actors/ingress/step.ts";
import { resultToWire } from "../../../../../src/kv/result.ts";
import { decodeCommand } from "../../../../../src/storage/format/command.ts";
import { numberOf } from "../../../../support/numbered-tickets.ts";
import {
  accepted,
  applied,
  leadership,
  noLeader,
  proposals,
  raft,
  responsesOf,
  Stepper,
  sequencesOf,
  store,
} from "../../../../support/server/stepper.ts";

const overtaken = (overtakenTerm: number): IngressInput =>
  store({ kind: "generationReady", generation: 2, path: "/2", overtakenTerm });

/** A keyed write is in flight in term 1, and a snapshot of that term overtakes it. */
function withWriteInDoubt(): Stepper {
  const stepper = new Stepper();
  stepper.lead();
  stepper.step(stepper.put(1000, 1, "k"), stepper.put());
  stepper.step(accepted(1, 1));
  return stepper;
}

describe("ingress: writes with an idempotency key", () => {
  it("proposes one that a snapshot overtook again, in front; one without a key is of unknown outcome", () => {
    const stepper = withWriteInDoubt();
    const effects = stepper.step(stepper.put(), overtaken(1));
    expect(responsesOf(effects)).to.deep.equal(["2 LEADERSHIP_LOST"]);
    expect(proposals(effects).map(sequencesOf)).to.deep.equal([[1, 3]]);
    expect(stepper.ingress.inFlight).to.equal(2);
    stepper.step(accepted(2, 1));
    expect(responsesOf(stepper.step(store(applied(1, 3, 1, 3))))).to.deep.equal(["1 applied", "3 applied"]);
    expect([stepper.ingress.inFlight, stepper.ingress.pending]).to.deep.equal([0, 0]);
  });

  it("responds once, even when both of its proposals are executed", () => {
    const stepper = withWriteInDoubt();
    stepper.step(overtaken(1));
    stepper.step(accepted(2, 1));
    expect(responsesOf(stepper.step(store(applied(1, 3, 1, 2), applied(1, 4, 1))))).to.deep.equal(["1 applied"]);
    expect(stepper.ingress.inFlight).to.equal(0);
  });

  it("requeues it once when the snapshot arrives before its acceptance", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(stepper.put(1000, 1, "k"));
    expect(proposals(stepper.step(overtaken(1))).map(sequencesOf)).to.deep.equal([[1]]);
    stepper.step(store(applied(2, 5)));
    // The first proposal belongs to term 1, which has ended. It holds no pending write.
    expect(proposals(stepper.step(accepted(1, 1)))).to.deep.equal([]);
    stepper.step(accepted(2, 2));
    expect(responsesOf(stepper.step(store(applied(2, 6, 1))))).to.deep.equal(["1 applied"]);
    expect([stepper.ingress.inFlight, stepper.ingress.pending]).to.deep.equal([0, 0]);
  });

  it("never reports not-applied for a write in doubt: without a leader, on rejection, or at shutdown", () => {
    const leaderless = withWriteInDoubt();
    leaderless.step(overtaken(1), raft(leadership(1, null)));
    expect(responsesOf(leaderless.tickAt(1000))).to.deep.equal(["1 TIMEOUT"]);

    const rejected = withWriteInDoubt();
    rejected.step(overtaken(1));
    const tooMuch = raft({ kind: "proposalRejected", proposalId: 2, reason: "overloaded" });
    expect(responsesOf(rejected.step(tooMuch))).to.deep.equal(["1 LEADERSHIP_LOST"]);

    const stopping = withWriteInDoubt();
    stopping.step(overtaken(1), raft(leadership(1, null)), { kind: "stop", deadlineMs: 10 });
    expect(responsesOf(stopping.tickAt(10))).to.deep.equal(["1 TIMEOUT"]);

    // The second proposal was rejected by the state itself. The first may have been executed, and forgotten since.
    for (const kind of [
      "sessionForgotten",
      "sessionsFull",
      "idempotencyMismatch",
      "tokenRevoked",
      "forbidden",
    ] as const) {
      const repeated = withWriteInDoubt();
      repeated.step(overtaken(1));
      const results = [[1, 3, resultToWire({ kind })]] as const;
      const batch = { kind: "batchApplied", appliedIndex: 3, appliedTerm: 1, revision: 3, results } as const;
      expect(responsesOf(repeated.step(store(batch)))).to.deep.equal(["1 LEADERSHIP_LOST"]);
    }

    const certain = new Stepper();
    certain.lead();
    certain.step(certain.put(1000, 1, "k"));
    certain.step(noLeader(1), raft(leadership(2, null)));
    expect(responsesOf(certain.tickAt(1000))).to.deep.equal(["1 NO_LEADER"]);
  });
});

describe("ingress: keep-alives", () => {
  const kept = (...leases: readonly (readonly [leaseId: number, ttlMs: number])[]): IngressInput => {
    const result = { kind: "leasesRenewed", leases: leases.map(([leaseId, ttlMs]) => ({ leaseId, ttlMs })) } as const;
    return store({
      kind: "batchApplied",
      appliedIndex: 1,
      appliedTerm: 1,
      revision: 3,
      results: [[1, 3, resultToWire(result)]],
    });
  };
  const request = (stepper: Stepper, leaseId: number, timeoutMs = 1000): IngressInput =>
    stepper.request({ kind: "keepAlive", leaseId, redirect: false }, timeoutMs);

  it("combines all of a step into one command, each lease once, and gives each request its own result", () => {
    const stepper = new Stepper();
    stepper.lead();
    const effects = stepper.step(request(stepper, 7), request(stepper, 9), request(stepper, 7));
    const [propose] = proposals(effects);
    expect(propose?.commands).to.have.length(1);
    const { operation } = decodeCommand(propose?.commands[0] ?? new Uint8Array(0));
    expect(operation).to.deep.equal({ kind: "leaseKeepAlive", leaseIds: [7, 9] });
    stepper.step(accepted(1, 1));
    const { responses } = stepper.step(kept([7, 5000], [9, 0]));
    expect(responses.map(({ ticket, outcome }) => [numberOf(ticket), outcome])).to.deep.equal(
      (
        [
          [1, 7, 5000],
          [3, 7, 5000],
          [2, 9, 0],
        ] as const
      ).map(([requestId, leaseId, ttlMs]) => [
        requestId,
        { kind: "applied", revision: 3, result: { kind: "leasesRenewed", leases: [{ leaseId, ttlMs }] } },
      ]),
    );
    expect([stepper.ingress.inFlight, stepper.ingress.pending]).to.deep.equal([0, 0]);
  });

  for (const operation of [
    { kind: "leaseRevoke", leaseId: 7 },
    { kind: "leaseGrant", ttlMs: 5000, leaseId: 7 },
  ] as const) {
    it(`keeps their order with a ${operation.kind} of the same step`, () => {
      const stepper = new Stepper({ pendingBytesMax: 100_000, batchBytesMax: 100_000 });
      const { configuration, ...others } = leadership(1, "n1");
      stepper.lead();
      stepper.step({ kind: "raft", messages: [{ ...others, configuration: { ...configuration, level: 8 } }] });
      const write = stepper.request({ kind: "write", operation, redirect: false }, 1000);
      const kinds = proposals(stepper.step(request(stepper, 7), write, request(stepper, 7))).flatMap(({ commands }) =>
        commands.map((command) => decodeCommand(command).operation.kind),
      );
      expect(kinds).to.deep.equal(["leaseKeepAlive", operation.kind, "leaseKeepAlive"]);
    });
  }

  it("starts another command beyond the limit of one", () => {
    const stepper = new Stepper({ pendingRequestsMax: 2000, pendingBytesMax: 100_000, batchBytesMax: 100_000 });
    stepper.lead();
    const effects = stepper.step(...Array.from({ length: 1001 }, (_, at) => request(stepper, at + 1)));
    expect(proposals(effects).map(({ commands }) => commands.length)).to.deep.equal([2]);
  });

  it("times out each at its own deadline, and drops cancelled ones", () => {
    const stepper = new Stepper();
    stepper.lead();
    stepper.step(request(stepper, 7, 100), request(stepper, 8, 1000), request(stepper, 9, 1000));
    stepper.step(accepted(1, 1), stepper.cancel(3));
    expect(responsesOf(stepper.tickAt(100))).to.deep.equal(["1 TIMEOUT"]);
    expect(responsesOf(stepper.step(kept([7, 5], [8, 5], [9, 5])))).to.deep.equal(["2 applied"]);
    expect(stepper.ingress.pending).to.equal(0);
  });

  it("responds to one that arrives after its deadline, in the same step as a tick", () => {
    const stepper = new Stepper();
    stepper.lead();
    const late = request(stepper, 7, 100);
    stepper.nowMs = 100;
    expect(responsesOf(stepper.step(late, { kind: "tick" }))).to.deep.equal(["1 OVERLOADED"]);
    expect(stepper.ingress.pending).to.equal(0);
  });

  it("rejects all requests of a command that no leader accepted in time", () => {
    const stepper = new Stepper();
    stepper.lead(1, null);
    stepper.step(request(stepper, 7), request(stepper, 8));
    expect(responsesOf(stepper.tickAt(1000))).to.deep.equal(["1 NO_LEADER", "2 NO_LEADER"]);
  });

  it("rejects at once when there is no capacity", () => {
    const stepper = new Stepper({ pendingBytesMax: 1 });
    stepper.lead();
    expect(responsesOf(stepper.step(request(stepper, 7)))).to.deep.equal(["1 OVERLOADED"]);
    expect(stepper.ingress.pending).to.equal(0);
  });
});
