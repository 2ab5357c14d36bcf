import { expect } from "chai";
import { describe, it } from "mocha";
import { formatBackupName, seriesOf } from "../../../src/auto/decide/backup-name.ts";
import { alarmOf, decide, instanceStatusOf } from "../../../src/auto/decide/decide.ts";
import { formatRecord, parseRecord, parseStatus } from "../../../src/auto/decide/format.ts";
import { awaitsOtherVoters } from "../../../src/auto/decide/founding.ts";
import {
  type FoundingProposal,
  type HostedNodeView,
  type InstanceRecord,
  identityOf,
  type Poll,
  type Promised,
  type Situation,
} from "../../../src/auto/decide/types.ts";
import { wait } from "../../../src/auto/decide/waits.ts";
import {
  addressesOf,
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
} from "./fixtures.ts";

const founding: FoundingProposal = {
  clusterId: ours,
  voters: [1, 2, 3].map((n) => ({ id: idOf(n), round: 1, ...identityOf(recordOf(n)), ...addressesOf(n) })),
  clients: [],
  expect: 3,
  dropAfterMs: 30_000,
};
const promised: Promised = { kind: "promised", founding, ballot: 0, vote: null };

function written(situation: Situation): InstanceRecord {
  const action = decide(situation);
  if (action.kind !== "write") throw new Error(`no write: ${JSON.stringify(action)}`);
  return action.record;
}

function reason(situation: Situation): string {
  const action = decide(situation);
  if (action.kind !== "wait") throw new Error(`no wait: ${JSON.stringify(action)}`);
  return action.reason;
}

describe("an empty instance", () => {
  const both = [peer(2), peer(3)];
  const forbidding = { ...at(1, []).options, found: false };

  it("proposes a founding if it has the lowest id", () => {
    const lineage = { line: 1, generation: 1, origin: { parent: null, knownGeneration: 0 } };
    expect(written(at(1, both)).stage).to.deep.equal({
      ...promised,
      founding: { ...founding, clusterVersionMax: 18, lineage },
    });
    expect(reason(at(2, [peer(1), peer(3)]))).to.include("about to propose");
  });

  it("proposes the highest cluster version that every participant supports, and stores it", () => {
    const later = { clusterVersionMax: 19 };
    const process = { ...at(1, []).process, ...later };
    const versions = [peer(3, later), peer(3)].map((third) => {
      const { stage } = parseRecord(formatRecord(written(at(1, [peer(2, later), third], { process }))));
      return (stage as Promised).founding.clusterVersionMax;
    });
    expect(versions).to.deep.equal([19, 18]);
  });

  it("makes five of seven instances voters", () => {
    const candidates = [1, 2, 3, 4, 5, 6, 7].map(candidate);
    const { stage } = written(
      at(
        1,
        [7, 6, 5, 4, 3, 2].map((n) => peer(n, { candidates })),
      ),
    );
    expect((stage as Promised).founding.voters.map(({ id, round }) => ({ id, round }))).to.deep.equal(
      candidates.slice(0, 5),
    );
    expect((stage as Promised).founding.clients).to.deep.equal(candidates.slice(5));
  });

  it("names the peers that do not respond", () => {
    expect(reason(at(1, [down(2), peer(3)]))).to.equal("2 of 3 peers answer; app-2:8091 refuses the connection");
    expect(reason(at(1, [2, 3, 4, 5, 6].map(down)))).to.match(/app-4:8091 refuses the connection; and 2 more$/);
  });

  const obstacles: [string, Situation][] = [
    ["the list of peers is empty", at(1, [], { polls: [] })],
    ["the list must be unchanged for 2 s", at(1, both, { listAgeMs: 1_999 })],
    ["`found: false` forbids creating one (BALSA_NO_FOUND)", at(1, both, { options: forbidding })],
    ["needs 3 instances, not 2", at(1, [peer(2), { ...peer(2), address: "[::1]:8091" }])],
    ["this instance (app-1:8091) is not among them", at(1, [], { polls: [...both, peer(4)] })],
    ['app-3:8091 has the name "other"', at(1, [peer(2), peer(3, { name: "other", stage: member, node: voter })])],
    ["app-3:8091 has expect 5, not 3", at(1, [peer(2), peer(3, { expect: 5 })])],
    ["copies of one data directory", at(1, [...both, peer(4, { id: idOf(3) })])],
    ["both advertise app-2:8092", at(1, [peer(2), peer(3, { raftAddr: "app-2:8092" })])],
  ];
  for (const [words, situation] of obstacles) {
    it(`waits, and shows no candidates: ${words}`, () => {
      expect(reason(situation)).to.include(words);
      expect(instanceStatusOf(situation).candidates).to.equal(null);
    });
  }

  it("waits for a peer with another list", () => {
    const other = peer(3, { candidates: [1, 3, 4].map(candidate) });
    expect(reason(at(1, [peer(2), other]))).to.include("app-3:8091 has a different list");
  });

  it("promises a founding of its own list, and declines any other for good", () => {
    const others = [peer(1, { stage: promised }), peer(3)];
    expect(written(at(2, others))).to.deep.equal(recordOf(2, promised));
    expect(written(at(2, [...others, peer(4)]))).to.deep.equal({ ...recordOf(2), round: 2 });
    expect(written(at(2, others, { options: forbidding }))).to.deep.equal({ ...recordOf(2), round: 2 });
    expect(reason(at(2, others, { record: { ...recordOf(2), round: 2 } }))).to.include("unfinished founding");
  });

  it("proposes again only when every peer has seen its new round", () => {
    const record = { ...recordOf(1), round: 2 };
    expect(reason(at(1, both, { record }))).to.include("has not noticed yet");
  });

  it("records a cluster that only a client knows, even with `found: false`", () => {
    expect(written(at(1, [down(2), peer(3, { stage: settled })], { options: forbidding })).stage).to.deep.equal(
      settled,
    );
  });

  it("is rejected by a cluster with another expect", () => {
    expect(decide(at(1, [peer(2, { stage: { ...member, expect: 5 } })]))).to.deep.equal({
      kind: "reject",
      message: 'the cluster "app" was created with expect 5, not 3',
    });
  });

  it("joins neither of two clusters", () => {
    const others = [peer(2, { stage: member }), peer(3, { stage: { ...member, clusterId: theirs } })];
    expect(reason(at(1, others))).to.include('2 clusters have the name "app"');
  });
});

describe("an instance that has promised", () => {
  const vote = { ballot: 0, outcome: "found" } as const;

  it("finishes the founding after one voter voted, one did not, and the proposer lost its disk", () => {
    const record = recordOf(3, { ...promised, ballot: 5 });
    const others = [peer(4), peer(2, { stage: { ...promised, ballot: 5, vote } })];
    expect(written(at(3, others, { record })).stage).to.deep.include({ vote: { ballot: 5, outcome: "found" } });
  });

  it("ignores a status from before the round that the founding names", () => {
    expect(reason(at(2, [peer(1, { round: 0 })], { record: recordOf(2, promised) }))).to.include("in progress");
  });

  it("never gives up alone, and says what to do", () => {
    const situation = at(2, [peer(4), peer(5)], { record: recordOf(2, promised), recordAgeMs: 1e9 });
    expect(reason(situation)).to.include("needs 2 of its voters").and.include("on an empty directory");
    expect(reason({ ...situation, recordAgeMs: 59_000 })).to.match(/needs 2 of its voters \([^)]*\)$/);
  });
});

describe("an instance of a cluster", () => {
  const leader = (changes: Partial<HostedNodeView> = {}): Poll => hosting(9, [], changes);
  const client = { record: recordOf(2, settled), isNewcomer: false };
  const running = (changes: Partial<HostedNodeView>): Partial<Situation> => ({
    record: recordOf(2, member),
    node: { ...voter, ...changes },
  });

  it("rejects a directory with another name or expect", () => {
    expect(decide(at(2, [], { record: { ...recordOf(2), name: "other" } })).kind).to.equal("reject");
    expect(decide(at(2, [], { record: recordOf(2, { ...member, expect: 1 }) })).kind).to.equal("reject");
  });

  it("never founds again when the voters are gone, and names balsa recover", () => {
    const after = (leaderlessMs: number, other: Poll): string =>
      reason(at(2, [peer(1), other], { ...client, recordAgeMs: 1e9, leaderlessMs }));
    expect(after(60_000, peer(3)))
      .to.include("`balsa recover ")
      .and.not.include("delete");
    expect(after(300_000, down(3))).to.include("`balsa recover ");
    for (const early of [after(59_000, peer(3)), after(299_000, down(3))])
      expect(early).to.match(/has no leader, and needs a majority of its voters to run on their directories$/);
  });

  it("reports no missing majority before it has polled each peer", () => {
    const pending: Poll = { address: down(3).address, failure: "has not responded yet", isPending: true };
    for (const polls of [[pending], [down(1), pending]])
      expect(reason(at(2, polls, { ...client, leaderlessMs: 0 }))).to.match(/; this instance knows no leader yet$/);
  });

  it("delays a founder's node briefly while another voter has not seen the outcome", () => {
    const record = recordOf(2, { ...settled, founding });
    const [informed, uninformed] = [peer(1, { stage: record.stage }), peer(3, { stage: promised })];
    expect(awaitsOtherVoters(at(2, [informed, uninformed], { record }), founding)).to.equal(true);
    expect(awaitsOtherVoters(at(2, [uninformed], { record, recordAgeMs: 500 }), founding)).to.equal(false);
    expect(awaitsOtherVoters(at(2, [informed, down(3)], { record }), founding)).to.equal(false);
  });

  it("suggests no recovery while a peer has a leader", () => {
    expect(decide(at(2, [leader()], { ...running({ hasLeader: false }), leaderlessMs: 1e9 }))).to.deep.equal({
      kind: "run",
      waitsFor: wait("no-leader", "2 of 2 peers answer; app-9:8091 has a leader, but this node has none yet"),
    });
  });

  it("is a client while there is no slot for it", () => {
    const expected = { kind: "client", addresses: ["app-9:8091"], waitsFor: null };
    const rival = peer(1, { stage: settled, wantsSlot: true });
    expect(decide(at(2, [leader()], client))).to.deep.equal(expected);
    expect(decide(at(2, [leader({ freeSlots: 1 }), rival], client))).to.deep.equal(expected);
    expect(decide(at(2, [leader({ freeSlots: 1 })], { ...client, noSlotAgeMs: 0 }))).to.deep.equal(expected);
    expect(decide(at(2, [leader({ freeSlots: 2 }), rival], client)).kind).to.equal("join");
  });

  it("is ready as a newcomer only when the cluster could lose a voter", () => {
    const fragile = running({ toleratesLoss: false });
    expect(decide(at(2, [], fragile)))
      .to.have.nested.property("waitsFor.reason")
      .that.includes("could not yet lose a voter");
    expect(decide(at(2, [], { ...fragile, isNewcomer: false }))).to.deep.equal({ kind: "run", waitsFor: null });
    expect(decide(at(2, [leader({ toleratesLoss: false })], { ...client, isNewcomer: true }))).to.not.have.property(
      "waitsFor",
      null,
    );
  });

  it("retires a dropped node, and joins under another identity", () => {
    expect(decide(at(2, [], running({ state: "dropped" })))).to.deep.equal({ kind: "retire" });
    const record = written(at(2, [], { record: recordOf(2, member) }));
    expect(decide(at(2, [leader({ freeSlots: 1 })], { record }))).to.deep.include({
      identity: identityOf({ id: ours, round: 2 }),
    });
  });

  it("suggests no recovery during an election among a majority", () => {
    const leaderless = (n: number) => hosting(n, [], { hasLeader: false });
    const advises = (others: readonly Poll[], own: Partial<Situation>): boolean =>
      JSON.stringify(decide(at(2, others, { ...own, leaderlessMs: 1e9 }))).includes("balsa recover");
    const own = running({ hasLeader: false });
    expect(advises([leaderless(1), down(3)], own)).to.equal(false);
    expect(advises([1, 3, 4].map(leaderless), client)).to.equal(false);
    expect(advises([peer(1), down(3)], own)).to.equal(true);
    expect(advises([leaderless(1), down(3), down(4), down(5)], own)).to.equal(true);
    expect(advises([1, 3].map(leaderless), client)).to.equal(true);
  });

  it("suggests no recovery while a majority of the founders restores a backup", () => {
    const restoring = (n: number) => peer(n, { stage: { ...settled, founding } });
    const waitBeside = (others: readonly Poll[]): string => reason(at(2, others, { ...client, leaderlessMs: 1e9 }));
    expect(waitBeside([1, 3, 4].map(restoring))).to.match(/the cluster has no leader$/);
    expect(waitBeside([restoring(1), down(3), down(4)])).to.include("balsa recover");
  });

  it("keeps running beside another cluster of its name, with an alarm", () => {
    const other = peer(3, { stage: { ...member, clusterId: theirs }, node: { ...voter, id: "m", clusterId: theirs } });
    expect(decide(at(2, [other], running({}))).kind).to.equal("run");
    expect(alarmOf(at(2, [other], running({})))).to.include(`${ours} (this instance), ${theirs} (app-3:8091)`);
    expect(decide(at(2, [other], client)).kind).to.equal("wait");
    expect(alarmOf(at(2, [leader()], running({})))).to.equal(null);
  });

  it("follows a recovered cluster if it has no node", () => {
    const node = { ...voter, clusterId: theirs };
    const { stage } = written(at(2, [], running(node)));
    expect(stage).to.deep.equal({ ...member, clusterId: theirs, replaces: ours, lineage: { line: 0, generation: 1 } });
    const recovered = peer(3, { stage, node });
    expect(written(at(2, [recovered], client)).stage).to.deep.equal({ ...stage, hadNode: false });
    expect(written(at(1, [peer(2, { stage: settled }), recovered])).stage).to.include({ clusterId: theirs });
  });
});

describe("the formats of an instance", () => {
  const stage = { ...promised, vote: { ballot: 0, outcome: "found" } } as const;
  const { status } = peer(1, { stage, node: voter });

  it("round-trip, and ignore unknown fields", () => {
    for (const record of [recordOf(1), recordOf(1, stage), recordOf(1, { ...settled, founding, replaces: theirs })]) {
      expect(parseRecord(formatRecord(record))).to.deep.equal(record);
    }
    expect(parseStatus(JSON.stringify({ ...status, later: 1 }))).to.deep.equal(status);
  });

  it("hide the record from earlier releases while other voters rely on its restore of idempotency records", () => {
    const facts = { line: 1, generation: 1, clusterId: theirs, term: 2, index: 9, timeMs: 1e12, final: null };
    const backup = formatBackupName(seriesOf("shop", false), facts);
    const lineage = { line: 1, generation: 2, restore: { backup, isComplete: true, startMs: 2e12 } };
    function hidden(changes: Partial<FoundingProposal>, instance = 1): boolean[] {
      const own = { ...founding, lineage, clusterVersionMax: 17, ...changes };
      return [promised, settled].map((each) => {
        const record = recordOf(instance, { ...each, founding: own });
        expect(parseRecord(formatRecord(record))).to.deep.equal(record);
        return !Object.hasOwn(JSON.parse(formatRecord(record)), "stage");
      });
    }
    expect(hidden({})).to.eql([true, true]);
    const empty = { ...lineage, restore: { ...lineage.restore, backup: null } };
    for (const changes of [{ clusterVersionMax: 16 }, { lineage: empty }, { voters: founding.voters.slice(0, 1) }])
      expect(hidden(changes)).to.eql([false, false]);
    expect(hidden({ clients: [{ id: idOf(4), round: 1 }] }, 4)).to.eql([false, false]);
  });

  it("reject a status in which any one field is missing or has another type", () => {
    let fields = 0;
    JSON.stringify(status, (_name, value: unknown) => ((fields += 1), value));
    for (let target = 0; target < fields; target++) {
      for (const wrong of [undefined, -1, [[]]]) {
        let position = 0;
        const text = JSON.stringify(status, (_name, value: unknown) => (position++ === target ? wrong : value));
        expect(() => parseStatus(text ?? ""), text).to.throw(RangeError);
      }
    }
  });

  it("name what is wrong", () => {
    const parse = (changes: Partial<FoundingProposal>) => () =>
      parseRecord(formatRecord(recordOf(1, { ...promised, founding: { ...founding, ...changes } })));
    expect(parse({ clusterId: "x" })).to.throw("record.stage.founding.clusterId must be 32 hex digits");
    expect(parse({ voters: [] })).to.throw("must have at least 3 voters");
    expect(parse({ clients: [{ id: idOf(1), round: 1 }] })).to.throw("must name each instance once");
    expect(() => parseRecord('{"name": ')).to.throw("invalid JSON: line 1");
  });
});
