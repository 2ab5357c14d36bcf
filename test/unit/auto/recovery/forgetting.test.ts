import { expect } from "chai";
import { alarmOf, decide, instanceStatusOf } from "../../../../src/auto/decide/decide.ts";
import { formatRecord, parseRecord, parseStatus } from "../../../../src/auto/decide/format.ts";
import { decideRecovery, type RecoveryStep } from "../../../../src/auto/decide/recovery.ts";
import type { HostedNodeView, InstanceStatus, Poll, Situation } from "../../../../src/auto/decide/types.ts";
import {
  at,
  down,
  hosting,
  idOf,
  member,
  ours,
  outdated,
  peer,
  recordOf,
  settled,
  theirs,
  voter,
} from "../fixtures.ts";

const newId = idOf(12);
const forgotten = { ...recordOf(12), forgot: ours };
const forgetting = { kind: "write", record: forgotten };

function nodeWith(index: number, state: HostedNodeView["state"] = "joining"): HostedNodeView {
  return { ...voter, state, hasLeader: false, logEnd: { nodeId: "n", term: index === 0 ? 0 : 1, index, voters: [] } };
}

const client = (n: number, changes: Partial<InstanceStatus> = {}): Poll =>
  peer(n, { stage: settled, restores: false, ...changes });
const holder = (n: number, node: HostedNodeView): Poll => client(n, { stage: member, node });
const emptied = peer(3, { forgot: ours });

/** The plain client 1, or with a node the member 1. */
function first(others: readonly Poll[], node: HostedNodeView | null = null): Situation {
  return at(1, others, { record: recordOf(1, node === null ? settled : member), node, unusedId: newId });
}

describe("an instance that is told to give up its cluster", () => {
  const request = { dead: ["app-5:8091"], forget: ours, ageMs: 60_000, listFailure: null };

  function rejection(situation: Situation, changes = {}): string {
    const step = decideRecovery(situation, { ...request, ...changes });
    return step?.kind === "reject" ? step.reason : expect.fail(JSON.stringify(step));
  }

  it("becomes empty under a new id if no responder holds data", () => {
    const others = [client(2), holder(3, nodeWith(0)), down(5)];
    expect(decideRecovery(first(others), request)).to.eql(forgetting);
    expect(decideRecovery(first(others, nodeWith(0)), request)).to.eql(forgetting);
  });

  it("needs consent for this cluster, and must hold no data itself", () => {
    expect(rejection(first([]), { forget: undefined })).to.include("holds no copy of the data");
    expect(rejection(first([]), { forget: theirs })).to.include("run this command again");
    expect(rejection(first([], nodeWith(1)))).to.include("run this command again");
  });

  it("rejects a leader, and a silent address that is not named dead", () => {
    expect(rejection(first([hosting(2, [2])]))).to.equal("app-2:8091 has a leader");
    expect(rejection(first([down(4)]))).to.include("--dead app-4:8091");
    expect(decideRecovery(first([down(4)]), { ...request, ageMs: 0 })).to.equal(null);
  });

  it("names the responder with the latest log, and counts a log that is not reported as data", () => {
    const { logEnd: _logEnd, ...starting } = nodeWith(0);
    const stop = { attempts: [], logEnd: { nodeId: "n4", term: 1, index: 12, voters: [] } };
    const others = [holder(2, nodeWith(5)), holder(3, nodeWith(9, "voter"))];
    expect(rejection(first(others))).to.equal("app-3:8091 holds data. Recover that instance instead");
    expect(rejection(first([...others, client(4, { stage: { ...member, stop } })]))).to.include("app-4:8091 holds");
    expect(rejection(first([holder(2, starting)]))).to.include("app-2:8091 holds data");
  });

  it("rejects what would prevent the founding: an instance that is too old, and found: false", () => {
    expect(rejection(first([outdated(5, member)]))).to.include("app-5:8091 runs a Balsa that is too old");
    const situation = first([]);
    expect(rejection({ ...situation, options: { ...situation.options, found: false } })).to.include(
      "`found: false` forbids a new cluster (BALSA_NO_FOUND)",
    );
  });
});

describe("an instance beside one that has given up its cluster", () => {
  const step = (...args: Parameters<typeof first>): RecoveryStep | null => decideRecovery(first(...args), null);

  it("does the same if it holds no data, also after the new cluster was founded", () => {
    const founder = hosting(3, [3], { clusterId: theirs }, { stage: { ...member, clusterId: theirs }, forgot: ours });
    expect(step([emptied, client(2)])).to.eql(forgetting);
    expect(step([founder], nodeWith(0))).to.eql(forgetting);
  });

  it("keeps its cluster if it or a responder holds data, or while a first poll is pending", () => {
    expect(step([emptied], nodeWith(1))).to.equal(null);
    expect(step([emptied, holder(2, nodeWith(1))])).to.equal(null);
    expect(step([emptied, hosting(2, [2])])).to.equal(null);
    expect(step([emptied, { address: "app-2:8091", failure: "is silent", isPending: true }])).to.equal(null);
    expect(step([peer(3, { forgot: theirs })])).to.equal(null);
  });

  it("does not follow that cluster while it is empty", () => {
    expect(decide(at(1, [client(2)])).kind).to.equal("write");
    expect(decide(at(1, [client(2), emptied])).kind).to.equal("wait");
  });
});

describe("an instance that has given up its cluster", () => {
  const of = (others: readonly Poll[], changes: Partial<Situation> = {}): Situation =>
    at(12, others, { record: forgotten, ...changes });

  it("has the files of its node set aside before anything else, whatever they hold", () => {
    expect(decideRecovery(of([], { node: voter }), null)).to.eql({ kind: "follow" });
    expect(decideRecovery(of([]), null)).to.equal(null);
  });

  it("returns only to a voter with a leader, and then no longer shows that it forgot", () => {
    expect(decide(of([holder(2, nodeWith(9, "voter"))])))
      .to.have.property("reason")
      .that.includes("app-2:8091 still holds data");
    expect(decide(of([hosting(2, [2])]))).to.eql({ kind: "write", record: recordOf(12, settled) });
  });

  it("ignores an outdated response of its own process", () => {
    expect(decide(of([hosting(2, [2], {}, { processId: newId })])).kind).to.equal("wait");
  });

  it("raises the alarm in its new cluster only for an instance that holds data of the old one", () => {
    const record = { ...forgotten, stage: { ...settled, clusterId: theirs } };
    expect(alarmOf(of([client(2)], { record }))).to.equal(null);
    expect(alarmOf(of([holder(2, nodeWith(9, "voter"))], { record }))).to.include("2 clusters");
  });

  it("stores and shows which cluster it forgot", () => {
    expect(parseRecord(formatRecord(forgotten))).to.eql(forgotten);
    expect(parseStatus(JSON.stringify(instanceStatusOf(of([]))))).to.include({ forgot: ours, restores: false });
  });
});
