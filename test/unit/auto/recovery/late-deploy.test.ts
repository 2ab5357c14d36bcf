import { expect } from "chai";
import { parseBackupHistory } from "../../../../src/auto/backups/history/history.ts";
import { decide, instanceStatusOf } from "../../../../src/auto/decide/decide.ts";
import { formatRecord, parseRecord, parseStatus } from "../../../../src/auto/decide/format.ts";
import { expectsRecovery, obstacleInFleet } from "../../../../src/auto/decide/late-deploy.ts";
import { decideRecovery } from "../../../../src/auto/decide/recovery.ts";
import { processesOf } from "../../../../src/auto/decide/survey.ts";
import type {
  HostedNodeView,
  InstanceRecord,
  InstanceStatus,
  Poll,
  SettledStage,
  Situation,
} from "../../../../src/auto/decide/types.ts";
import { clusterOf, from, marker, ran } from "../backups/files.ts";
import {
  at,
  candidate,
  down,
  hosting,
  idOf,
  member,
  ours,
  peer,
  recordOf,
  settled,
  theirs,
  voter,
} from "../fixtures.ts";

const backups = { names: [], resumed: [], obstacle: null, verified: null, hasWaited: false };
const outage = { found: true, destination: null };
const late: SettledStage = { ...settled, arrival: "withLeader" };
const logEnd = { nodeId: "n1", term: 2, index: 5, voters: ["n1", "n2", "n3"] };
const joining: HostedNodeView = { ...voter, state: "joining", hasLeader: false, isCaughtUp: false };

const waiting = (n: number, changes: Partial<InstanceStatus> = {}): Poll =>
  peer(n, { stage: settled, restores: true, outage, ...changes });

/** At a late newcomer, unless `changes` says otherwise. */
function obstacleAmong(others: readonly Poll[], changes: Partial<Situation> = {}): string | null {
  const situation = at(1, others, { record: recordOf(1, late), backups, outage, ...changes });
  return obstacleInFleet(situation, [instanceStatusOf(situation), ...processesOf(situation)], ours);
}

function stageAfter(others: readonly Poll[], changes: Partial<Situation> = {}): InstanceRecord["stage"] {
  const situation = at(1, others, { backups, ...changes });
  const action = decide(situation);
  return (action.kind === "write" ? action : situation).record.stage;
}

describe("the recovery after a late deploy", () => {
  it("may start among waiting instances, of which one is a late newcomer", () => {
    expect(obstacleAmong([waiting(2), waiting(3)])).to.equal(null);
    expect(obstacleAmong([waiting(2), waiting(3, { stage: late })], { record: recordOf(1, settled) })).to.equal(null);
  });

  const stopped = { ...member, stop: { attempts: [candidate(9)], logEnd } };
  const thirds: [string, Poll, string][] = [
    ["has had a leader lately", peer(3, { stage: settled, restores: true }), "without a leader for 30 s"],
    ["does not respond", down(3), "app-3:8091 refuses the connection"],
    ["is another address of the second", { ...waiting(2), address: "alias:8091" }, "needs 3 listed instances, not 2"],
    ["lacks restore", waiting(3, { restores: false }), "app-3:8091 lacks backups.restore"],
    ["may not found", waiting(3, { outage: { ...outage, found: false } }), "`found: false`"],
    ["is closing", waiting(3, { mode: "closing" }), "is closing"],
    ["has another name", waiting(3, { name: "other" }), "another name"],
    ["has a copied directory", waiting(3, { id: idOf(2) }), "a copy"],
    ["has another cluster", waiting(3, { stage: { ...settled, clusterId: theirs } }), "another cluster"],
    ["has not reported its log", waiting(3, { node: joining }), "not running yet"],
    ["has stopped for an operator's unlisted attempt", waiting(3, { stage: stopped }), "no longer listed"],
  ];
  for (const [title, third, reason] of thirds) {
    it(`waits if the third instance ${title}`, () => {
      expect(obstacleAmong([waiting(2), third])).to.include(reason);
    });
  }

  it("waits at an instance that is not listed", () => {
    expect(obstacleAmong([], { polls: [waiting(2), waiting(3), waiting(4)] })).to.equal("this instance is not listed");
  });

  it("may start if none was ever ready, even if all have met the cluster during the outage", () => {
    const stage: SettledStage = { ...settled, arrival: "withoutLeader" };
    const others = [waiting(2, { stage }), waiting(3, { stage })];
    expect(obstacleAmong(others, { record: recordOf(1, stage) })).to.equal(null);
  });

  it("advises no command while its nodes are stopped, unless it is held up", () => {
    const stage = { ...member, stop: { attempts: [{ ...candidate(1), isAutomatic: true }], logEnd } };
    const leading = at(1, [down(2)], { record: recordOf(1, stage), node: joining });
    expect(decideRecovery(leading, { dead: [], listFailure: null, ageMs: 0, isAutomatic: true })).to.eql({
      kind: "wait",
      code: "recovering",
      reason: "recovering: app-2:8091 refuses the connection",
    });
    const following = at(2, [waiting(1, { stage })], { record: recordOf(2, stage), node: joining });
    const waitOf = (isRecoveryHeldUp: boolean): string =>
      JSON.stringify(decideRecovery({ ...following, isRecoveryHeldUp }, null));
    expect(waitOf(false)).to.include("an automatic recovery").and.not.include("balsa recover");
    expect(waitOf(true)).to.include("balsa recover");
  });

  it("waits if some were ready before, and the others have met the cluster during the outage", () => {
    const others = [waiting(2), waiting(3, { stage: { ...settled, arrival: "withoutLeader" } })];
    expect(obstacleAmong(others, { record: recordOf(1, settled) })).to.include("no listed instance is a newcomer");
  });

  it("lets a listed majority try to elect a leader, and then goes on, unlike an operator's recovery", () => {
    const second = waiting(2, { stage: member, node: { ...joining, logEnd: { ...logEnd, nodeId: "n2" } } });
    const situation = at(1, [second], { record: recordOf(1, member), node: { ...joining, logEnd } });
    const stepAt = (ageMs: number, isAutomatic: boolean): string | undefined =>
      decideRecovery(situation, { dead: [], listFailure: null, ageMs, isAutomatic })?.kind;
    expect([stepAt(0, true), stepAt(3_000, true), stepAt(3_000, false)]).to.eql([undefined, "stop", "reject"]);
  });

  it("takes a withdrawn cluster for one that never ran, unless another descends from it", () => {
    const names = [...ran(2, from(1, 5)), marker("withdrawn", 2)];
    expect(parseBackupHistory(names).clusters.has(clusterOf(2))).to.equal(false);
    expect(parseBackupHistory([...names, ...ran(3, from(2, 9))]).clusters.get(clusterOf(2))?.hasRun).to.equal(true);
  });
});

describe("a punctual newcomer whose peers have met the cluster during the outage", () => {
  const minuteMs = 60_000;
  const joinedAtMs = 100 * minuteMs;
  const stage: SettledStage = { ...member, joinedAtMs };
  const node = { ...voter, hasLeader: false, logEnd };
  const punctual = { record: recordOf(1, stage), node, wallMs: joinedAtMs + 11 * minuteMs, leaderlessMs: minuteMs };
  const arrived = (n: number): Poll => waiting(n, { stage: { ...settled, arrival: "withoutLeader" } });
  const newVoter = (n: number): Poll => waiting(n, { stage, node, isNewVoter: true });
  const stop = { attempts: [{ ...candidate(1), isAutomatic: true }], logEnd };

  const cases: [string, boolean, Partial<Situation>, Poll[]?][] = [
    ["it has joined ten minutes before the outage", true, {}],
    ["the outage has lasted an hour", true, { wallMs: joinedAtMs + 61 * minuteMs, leaderlessMs: 60 * minuteMs }],
    ["its node has stopped for the attempt", true, { record: recordOf(1, { ...stage, stop }), node: joining }],
    ["a peer was punctual too", true, {}, [newVoter(2), arrived(3)]],
    ["it has joined earlier", false, { wallMs: punctual.wallMs + 1 }],
    ["its clock was set far back", false, { wallMs: joinedAtMs - 60 * minuteMs }],
    ["it is a founder, or has joined under 0.9", false, { record: recordOf(1, member) }],
    ["it is a standby", false, { node: { ...node, state: "standby", logEnd: { ...logEnd, nodeId: "n6" } } }],
    ["it is a client", false, { node: null }],
    ["an earlier voter is listed", false, {}, [waiting(2, { stage: member, node }), arrived(3)]],
    ["all were punctual", false, {}, [newVoter(2), newVoter(3)]],
  ];
  for (const [title, recovers, changes, others = [arrived(2), arrived(3)]] of cases) {
    it(`${recovers ? "recovers" : "waits"} if ${title}`, () => {
      const obstacle = obstacleAmong(others, { ...punctual, ...changes });
      if (recovers) expect(obstacle).to.equal(null);
      else expect(obstacle).to.include("no listed instance is a newcomer");
      expect(expectsRecovery(at(1, others, { backups, ...punctual, ...changes }), ours)).to.equal(recovers);
    });
  }

  it("waits until its node shows whether it votes", () => {
    expect(obstacleAmong([arrived(2), arrived(3)], { ...punctual, node: joining })).to.include("not running yet");
  });
});

describe("the record of a newcomer with restore", () => {
  const led = [2, 3, 4].map((n) => hosting(n, [2, 3, 4]));
  const early: SettledStage = { ...settled, arrival: "withoutLeader" };

  it("notes whether it has found a leader, whatever its peer has noted", () => {
    expect(stageAfter(led)).to.eql(late);
    expect(stageAfter([waiting(2, { stage: { ...late, isFirstStart: true } })])).to.eql(early);
    expect(stageAfter([waiting(2, { stage: { ...settled, joinedAtMs: 7 } })])).to.eql(early);
  });

  it("notes a leader that appears later", () => {
    expect(stageAfter(led.slice(0, 1), { record: recordOf(1, early) })).to.eql(late);
  });

  it("keeps the note without a leader, and loses it for good before the instance is ready", () => {
    expect(stageAfter([down(2)], { record: recordOf(1, late) })).to.eql(late);
    expect(stageAfter(led, { record: recordOf(1, late), wallMs: 7 })).to.eql({ ...settled, joinedAtMs: 7 });
    expect(stageAfter(led.slice(0, 1), { record: recordOf(1, settled) })).to.eql(settled);
  });

  it("gets the note back in an outage only if this process knows that it was never ready", () => {
    const record = recordOf(1, { ...settled, joinedAtMs: 7 });
    const leaderless = [waiting(2, { stage: settled })];
    expect(stageAfter(leaderless, { record, lastArrival: "withLeader" })).to.eql(late);
    expect(stageAfter(leaderless, { record })).to.eql(record.stage);
    expect(stageAfter(led, { record, lastArrival: "withLeader" })).to.eql(record.stage);
  });

  it("has no note if the directory has belonged to another cluster", () => {
    expect(stageAfter(led, { record: { ...recordOf(1), forgot: theirs } })).to.eql(settled);
  });

  const lineage = { line: 1, generation: 2, origin: { parent: from(1, 5), knownGeneration: 1 } };
  const stop = { attempts: [{ ...candidate(1), isAutomatic: true }], logEnd };
  const voters = [{ ...candidate(1), nodeId: "n1", incarnation: ours, httpAddr: "a:1", raftAddr: "a:2" }];
  const founding = { clusterId: ours, voters, clients: [], expect: 1, dropAfterMs: 1, replaces: theirs } as const;
  const record: InstanceRecord = {
    ...recordOf(1, { ...late, stop, founding, isFirstStart: true, joinedAtMs: 7 }),
    replacing: theirs,
    claim: { clusterId: ours, lineage },
  };

  it("keeps all fields of a replacement across a restart, and in a status", () => {
    const { status } = peer(1, { ...record, outage, isNewVoter: true });
    expect(parseRecord(formatRecord(record))).to.eql(record);
    expect(parseStatus(JSON.stringify(status))).to.eql(status);
  });

  it("is rejected if one of those fields is invalid", () => {
    for (const field of ["arrival", "isFirstStart", "isAutomatic", "replacing", "claim"]) {
      const text = JSON.stringify(record, (name, value: unknown) => (name === field ? 7 : value));
      expect(() => parseRecord(text)).to.throw(RangeError, `${field} must be`);
    }
  });
});
