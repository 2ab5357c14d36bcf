import { expect } from "chai";
import { parseStatus } from "../../../../src/auto/decide/format.ts";
import { decideRecovery, type RecoveryStep } from "../../../../src/auto/decide/recovery.ts";
import type { HostedNodeView, LogEnd, Poll, SettledStage, Situation } from "../../../../src/auto/decide/types.ts";
import { at, candidate, down, member, ours, outdated, peer, recordOf, theirs, voter } from "../fixtures.ts";

const voters = ["n1", "n2", "n3", "n4", "n5"];
const endOf = (n: number, term = 2, index = 10): LogEnd => ({ nodeId: `n${n}`, term, index, voters });
const nodeOf = (logEnd: LogEnd): HostedNodeView => ({ ...voter, hasLeader: false, id: logEnd.nodeId, logEnd });
const stopped = (logEnd: LogEnd, ...by: number[]): SettledStage => ({
  ...member,
  stop: { attempts: by.map(candidate), logEnd },
});
const running = (n: number, logEnd = endOf(n)): Poll => peer(n, { stage: member, node: nodeOf(logEnd) });
const leading = (n: number): Poll => peer(n, { stage: member, node: voter });
const successor = peer(1, { stage: { ...member, clusterId: theirs, replaces: ours } });

function of(n: number, others: readonly Poll[], stage = member, node = nodeOf(endOf(n))): Situation {
  return at(n, others, { record: recordOf(n, stage), node, ageMs: 60_000 });
}

function requested(others: readonly Poll[], stage = member, ageMs = 60_000): RecoveryStep | null {
  return decideRecovery(of(1, others, stage), { dead: ["app-5:8091"], ageMs, listFailure: null });
}

function rejection(step: RecoveryStep | null): string {
  return step?.kind === "reject" ? step.reason : expect.fail(JSON.stringify(step));
}

describe("the instance that is recovered", () => {
  const own = stopped(endOf(1), 1);

  it("stops voting if every address responds or is named dead", () => {
    expect(requested([running(2), peer(3), down(5)])).to.eql({ kind: "stop", attempts: [candidate(1)], voters });
    expect(rejection(requested([down(4), down(5)]))).to.include("--dead app-4:8091");
  });

  it("rejects a leader, also one named dead, and a majority", () => {
    expect(rejection(requested([leading(5)]))).to.equal("app-5:8091 has a leader");
    expect(rejection(requested([running(2), running(3)]))).to.include("3 of 5 voters");
  });

  it("rejects an instance that is too old, also one named dead", () => {
    expect(rejection(requested([outdated(5, member)]))).to.match(/^app-5:8091 runs a Balsa that is too old/);
  });

  it("compares logs by term first, and names the later one", () => {
    expect(rejection(requested([running(2, endOf(2, 3, 9))]))).to.include("app-2:8091 has a later log");
    expect(rejection(requested([running(2, endOf(2, 2, 11))]))).to.include("app-2:8091 has a later log");
    expect(requested([running(2, endOf(2, 1, 99))])?.kind).to.equal("stop");
  });

  it("replaces the cluster only when all responders have stopped for this attempt, and checks again", () => {
    expect(requested([running(2)], own, 0)?.kind).to.equal("wait");
    expect(requested([peer(2, { stage: stopped(endOf(2), 4) })], own, 0)?.kind).to.equal("wait");
    expect(rejection(requested([running(2)], own))).to.include("has not stopped voting");
    expect(requested([peer(2, { stage: stopped(endOf(2), 1) })], own, 0)).to.eql({ kind: "replace" });
    expect(rejection(requested([peer(2, { stage: stopped(endOf(2, 2, 11), 1) })], own, 0))).to.include("later log");
    expect(rejection(requested([peer(2, { stage: stopped(endOf(2), 2) })], own, 0))).to.include("being recovered");
  });

  it("withdraws its attempt after a rejection or a restart", () => {
    const record = { ...recordOf(1, member), round: 2 };
    expect(decideRecovery(of(1, [], own), null)).to.eql({ kind: "write", record });
  });

  it("does not count voters that have stopped for a lost instance as a majority", () => {
    expect(requested([running(2), peer(3, { stage: stopped(endOf(3), 5) }), down(5)])?.kind).to.equal("stop");
  });
});

describe("an instance beside a recovery", () => {
  const attempt = peer(1, { stage: stopped(endOf(1), 1) });
  const withdrawn = peer(1, { stage: member, round: 2 });
  const step = (...args: Parameters<typeof of>): RecoveryStep | null => decideRecovery(of(...args), null);

  it("neither stops nor follows while it has a leader", () => {
    expect([step(2, [attempt], member, voter), step(2, [successor], member, voter)]).to.eql([null, null]);
  });

  it("stops voting until every attempt is withdrawn, and never because of silence or an old status", () => {
    expect(step(2, [attempt])).to.eql({ kind: "stop", attempts: [candidate(1)], voters });
    for (const poll of [attempt, down(1), running(1)])
      expect(step(2, [poll], stopped(endOf(2), 1))?.kind).to.equal("wait");
    expect(step(2, [withdrawn], stopped(endOf(2), 1))).to.eql({ kind: "write", record: recordOf(2, member) });
    const record = recordOf(2, stopped(endOf(2), 3));
    expect(step(2, [withdrawn], stopped(endOf(2), 1, 3))).to.eql({ kind: "write", record });
  });

  it("follows if it has stopped, or if its cluster cannot elect a leader", () => {
    expect(step(2, [successor], stopped(endOf(2), 1))).to.eql({ kind: "follow" });
    expect(step(2, [successor, running(3)])).to.eql({ kind: "follow" });
    expect([step(2, [successor, running(3), running(4)]), step(2, [successor, leading(3)])]).to.eql([null, null]);
  });

  it("reads the stop from a status", () => {
    expect(parseStatus(JSON.stringify(attempt.status))).to.eql(attempt.status);
  });
});
