import { expect } from "chai";
import { describe, it } from "mocha";
import type { IngressEffects } from "../../../../../src/actors/ingress/outbox.ts";
import type { IngressRequest } from "../../../../../src/actors/ingress/request.ts";
import type { IngressInput } from "../../../../../src/actors/ingress/step.ts";
import type { Transaction } from "../../../../../src/kv/transaction.ts";
import { version1ConfigurationOf } from "../../../../support/core-node.ts";
import { leadership, proposals, raft, responsesOf, Stepper, sequencesOf } from "../../../../support/server/stepper.ts";

const key = Uint8Array.of(1);
const put = { kind: "put", key, value: key, leaseId: 0, ttlMs: 0 } as const;
const get = { kind: "get", key } as const;
const compare = { key, target: "version", operator: "=", operand: 0 } as const;
const empty: Transaction = { compares: [], success: [], failure: [] };

function write(parts: Partial<Transaction>): IngressRequest {
  return { kind: "write", operation: { kind: "txn", transaction: { ...empty, ...parts } }, redirect: false };
}

const later = write({
  failure: [{ kind: "txn", transaction: { ...empty, success: [{ ...put, clusterVersion: 18 }] } }],
});
const widest = write({
  compares: Array(1024).fill(compare),
  success: [{ ...put, track: true }],
  failure: Array(1023).fill(get),
});

function ledAt(level: number, term = 1): IngressInput {
  return raft({ ...leadership(term, "n2"), configuration: { ...version1ConfigurationOf(["n1", "n2"]), level } });
}

function start(level = 16): Stepper {
  const stepper = new Stepper({ clusterVersionMin: 16, pendingBytesMax: 100_000 });
  stepper.step({ kind: "viewOpened", generation: 1 }, ledAt(level));
  return stepper;
}

/** Completes the barrier that `effects` request. */
function catchUp(stepper: Stepper, effects: IngressEffects): IngressEffects {
  const readId = effects.toRaft.find((message) => message.kind === "readIndex")?.readId;
  if (readId === undefined) throw new Error("no read was requested");
  stepper.step(raft({ kind: "readGranted", readId, readIndex: 0 }));
  return stepper.step(raft({ kind: "configurationPublished", appliedIndex: 0 }));
}

describe("ingress at cluster version 15", () => {
  it("holds a wide transaction with a group like any write, and proposes it at version 16", () => {
    const stepper = start(15);
    const waited = [stepper.step(stepper.request(widest, 60_000)), stepper.tickAt(30_000)];
    expect(waited.flatMap((effects) => [...proposals(effects), ...effects.responses])).to.deep.equal([]);
    expect(proposals(stepper.step(ledAt(16))).map(sequencesOf)).to.deep.equal([[1]]);
  });
});

describe("ingress at cluster version 16", () => {
  for (const [what, request] of [
    ["a put in a nested branch", later],
    ["a read", { kind: "read", stale: true, minRevision: 0, redirect: false, requiredVersion: 18 }],
  ] as const) {
    it(`rejects ${what} that needs version 18 two seconds after it has caught up, and never proposes it`, () => {
      const stepper = start();
      const held = stepper.step(stepper.request(request, 60_000));
      stepper.nowMs = 300;
      const waited = [held, catchUp(stepper, held), stepper.tickAt(2_299)];
      expect(waited.flatMap((effects) => [...proposals(effects), ...effects.responses])).to.deep.equal([]);
      const outcome = stepper.tickAt(2_300).responses[0]?.outcome;
      expect(outcome).to.include({ code: "ROUTE_NOT_FOUND" });
      expect(outcome).to.have.property("detail").that.includes("version 18: upgrade every member");
      expect(stepper.step(ledAt(18))).to.deep.include({ toRaft: [], responses: [] });
    });
  }

  it("proposes 1024 operations and compares at once, also beside a held write", () => {
    const stepper = start();
    expect(proposals(stepper.step(stepper.request(later), stepper.request(widest))).map(sequencesOf)).to.eql([[1]]);
  });

  it("proposes held writes once the version is raised, before and after their barrier", () => {
    const stepper = start();
    catchUp(stepper, stepper.step(stepper.request(later, 60_000)));
    stepper.step(stepper.request(later, 60_000));
    expect(proposals(stepper.step(ledAt(18))).map(sequencesOf)).to.deep.equal([[1, 2]]);
    expect(stepper.tickAt(5_000).responses).to.deep.equal([]);
  });

  it("advises a retry if it may only be behind", () => {
    const stepper = start();
    stepper.step(stepper.request(later, 10_000));
    expect(stepper.tickAt(9_999).responses).to.deep.equal([]);
    expect(responsesOf(stepper.tickAt(10_000))).to.deep.equal(["1 NO_LEADER"]);
  });

  it("advises a retry only while the leader is new", () => {
    const stepper = start();
    const outcomes = [0, 2_000].flatMap((nowMs) => {
      stepper.nowMs = nowMs;
      catchUp(stepper, stepper.step(stepper.request(later, 500)));
      return responsesOf(stepper.tickAt(nowMs + 500));
    });
    catchUp(stepper, stepper.step(stepper.request(later, 500)));
    stepper.step(ledAt(16, 2));
    outcomes.push(...responsesOf(stepper.tickAt(3_000)));
    expect(outcomes).to.deep.equal(["1 NO_LEADER", "2 ROUTE_NOT_FOUND", "3 NO_LEADER"]);
  });

  it("forgets a held write whose client has gone", () => {
    const stepper = start();
    const held = stepper.step(stepper.request(later));
    stepper.step(stepper.cancel(1));
    catchUp(stepper, held);
    expect(proposals(stepper.step(ledAt(18)))).to.deep.equal([]);
    expect(stepper.ingress.pending).to.equal(0);
  });
});
