import { expect } from "chai";
import { describe, it } from "mocha";
import { ingressDefaults } from "../../../../../src/actors/ingress/limits.ts";
import { type IngressRequest, Ticket } from "../../../../../src/actors/ingress/request.ts";
import { createIngress, type Ingress, type IngressInput } from "../../../../../src/actors/ingress/step.ts";
import type { IngressToRaft } from "../../../../../src/actors/protocol/ingress-raft.ts";
import { emptyConfiguration } from "../../../../../src/raft/types.ts";

const linearizable: IngressRequest = { kind: "read", stale: false, minRevision: 0, redirect: false };
const byLease: IngressRequest = { kind: "leaseRead", minRevision: 0, redirect: false };

const led = {
  kind: "leadershipChanged",
  role: "leader",
  term: 1,
  leaderId: "n1",
  configuration: emptyConfiguration,
  removed: false,
} as const;

function ingressOf(leaseReads: boolean): Ingress {
  const bounds = { pendingRequestsMax: 8, proposalsInFlightMax: 4 };
  return createIngress({ ...ingressDefaults, nodeId: "n1", origin: 1, ...bounds, leaseReads });
}

/** Asks all of that in one turn of an ingress whose node leads; gives what it asks of raft. */
function asked(leaseReads: boolean, ...requests: readonly IngressRequest[]): readonly IngressToRaft[] {
  const ingress = ingressOf(leaseReads);
  const inputs = requests.map((request): IngressInput => {
    return { kind: "request", ticket: new Ticket(), request, deadlineMs: 1_000 };
  });
  return ingress.turn([{ kind: "raft", messages: [led] }, ...inputs], { nowMs: 0, appliedIndex: 0, revision: 0 })
    .toRaft;
}

describe("ingress: stale reads", () => {
  it("ask the leader only for a revision that is not applied here: so this node hears of it at once", () => {
    const stale = { kind: "read", stale: true, redirect: false } as const;
    expect(asked(false, { ...stale, minRevision: 0 })).to.deep.equal([]);
    expect(asked(false, { ...stale, minRevision: 1 })).to.deep.equal([{ kind: "readIndex", readId: 1 }]);
  });

  it("leave no question behind when nobody waits for them any more", () => {
    const ingress = ingressOf(false);
    const request = { kind: "read", stale: true, minRevision: 1, redirect: false } as const;
    const seen = { nowMs: 0, appliedIndex: 0, revision: 0 };
    const [gone, late] = [new Ticket(), new Ticket()];
    ingress.turn(
      [gone, late].map((ticket) => ({ kind: "request", ticket, request, deadlineMs: 1_000 })),
      seen,
    );
    ingress.turn([{ kind: "cancelled", ticket: gone }], seen);
    const { answers } = ingress.turn([{ kind: "tick" }], { ...seen, nowMs: 1_000 });
    expect(answers.map(({ ticket }) => ticket)).to.have.members([late]);
    expect(ingress.turn([{ kind: "raft", messages: [led] }], { ...seen, nowMs: 1_001 }).toRaft).to.deep.equal([]);
  });
});

describe("ingress: reads by lease", () => {
  it("are asked for in a round of their own, so that no other round holds them up", () => {
    expect(asked(true, linearizable, byLease, byLease)).to.deep.equal([
      { kind: "readIndex", readId: 1 },
      { kind: "leaseRead", readId: 2 },
    ]);
  });

  it("share the round of the linearizable ones where there are no leases", () => {
    expect(asked(false, linearizable, byLease, byLease)).to.deep.equal([{ kind: "readIndex", readId: 1 }]);
  });
});
