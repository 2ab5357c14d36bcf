import { expect } from "chai";
import { decide, instanceStatusOf } from "../../../src/auto/decide/decide.ts";
import type { HostedNodeView, InstanceAction, Poll, Situation } from "../../../src/auto/decide/types.ts";
import { clusterVersionLimit, versionError } from "../../../src/auto/decide/versions.ts";
import { at, down, hosting, member, peer, processOf, recordOf, settled } from "./fixtures.ts";

const five = [1, 2, 3, 4, 5];
const votersWith = (node: Partial<HostedNodeView> = {}): Poll[] => five.map((n) => hosting(n, five, node));
const standby = (n: number, readyAtMs: number | null, node: Partial<HostedNodeView> = {}): Poll =>
  hosting(n, five, { state: "standby", heldSlots: 7, ...node }, { startedAtMs: 100 - n, readyAtMs });

/** Instance 9, without a node, with two standbys allowed. It started at 1000. */
function newcomer(others: readonly Poll[], changes: Partial<Situation> = {}): Situation {
  const situation = at(9, others, { record: recordOf(9, settled), ...changes });
  return { ...situation, options: { ...situation.options, standbys: 2 } };
}

function withNode(node: Partial<HostedNodeView>, voters: readonly number[]): Partial<Situation> {
  return { record: recordOf(9, member), node: hosting(9, voters, node).status.node };
}

function waitOf(situation: Situation): string | null {
  const action = decide(situation);
  return "waitsFor" in action ? (action.waitsFor?.reason ?? null) : expect.fail(JSON.stringify(action));
}

describe("a newcomer's readiness", () => {
  const full = { heldSlots: 7 };

  it("counts only voters that respond, whatever the others report", () => {
    const voters = votersWith(full);
    const later = { ageMs: 60_000 };
    expect(waitOf(newcomer([down(1), ...voters.slice(1)], later))).to.equal(null);
    expect(waitOf(newcomer([down(1), down(2), ...voters.slice(2)], later))).to.include("could not yet lose a voter");
  });

  it("counts no voter that is closing, or that a newer report lacks", () => {
    const closing = hosting(2, five, full, { mode: "closing" });
    expect(waitOf(newcomer([down(1), closing, ...votersWith(full).slice(2)]))).to.include("could not yet");
    const newer = hosting(5, [1, 3, 4, 5, 6], full);
    expect(waitOf(newcomer([down(1), ...votersWith(full).slice(1, 4), newer]))).to.include("could not yet");
  });

  it("comes for a standby once it has caught up, and five vote", () => {
    const own = (node: Partial<HostedNodeView>, voters = five) => withNode({ state: "standby", ...node }, voters);
    expect(waitOf(newcomer(votersWith(), own({ isCaughtUp: false })))).to.equal("this node is catching up");
    expect(waitOf(newcomer(votersWith(), own({}, [1, 2, 3, 4])))).to.equal("this node is catching up");
    expect(waitOf(newcomer(votersWith(), own({})))).to.equal(null);
  });

  it("waits for the standbys of its group, for at most a minute", () => {
    const polls = [...votersWith(full), standby(6, null, { isCaughtUp: false }), standby(7, 1_500)];
    expect(waitOf(newcomer(polls))).to.equal("other instances are becoming standbys");
    expect(waitOf(newcomer(polls, { ageMs: 60_000 }))).to.equal(null);
  });

  it("waits for a member that its list lacks or that does not respond, for at most a minute", () => {
    const polls = [...votersWith(full), standby(6, 1_500)];
    expect(waitOf(newcomer(polls))).to.include("a member is not in the list");
    expect(waitOf(newcomer([...polls, down(7)]))).to.include("a member is not in the list");
    expect(waitOf(newcomer([...polls, standby(7, 1_500)]))).to.equal(null);
    expect(waitOf(newcomer(polls, { ageMs: 60_000 }))).to.equal(null);
    expect(waitOf(newcomer(polls, { isNewcomer: false }))).to.equal(null);
  });

  it("takes no closing instance for the member that its list lacks", () => {
    const closing = hosting(8, five, { state: "standby" }, { mode: "closing" });
    const polls = [...votersWith(full), standby(6, 1_500), closing];
    expect(waitOf(newcomer(polls))).to.include("a member is not in the list");
  });
});

describe("an instance beside five voters", () => {
  const full = votersWith({ heldSlots: 7 });
  const rival = (n: number, startedAtMs: number): Poll => peer(n, { stage: settled, wantsSlot: true, startedAtMs });

  it("becomes a standby in a free slot, unless enough instances started later", () => {
    const voters = votersWith({ heldSlots: 6 });
    expect(decide(newcomer([...voters, rival(8, 999)]))).to.deep.include({ kind: "join", asStandby: true });
    expect(decide(newcomer([...voters, rival(8, 1_001)])).kind).to.equal("client");
  });

  it("displaces standbys that were ready before it started, the oldest first", () => {
    expect(decide(newcomer([...full, standby(6, 500), standby(7, 999)]))).to.deep.include({ displaces: ["n7", "n6"] });
  });

  it("displaces none that started with it, and none once it is ready", () => {
    expect(decide(newcomer([...full, standby(6, 1_001), standby(7, null)])).kind).to.equal("client");
    const ready = { process: { ...processOf(9), readyAtMs: 2_000 }, isNewcomer: false };
    expect(decide(newcomer([...full, standby(6, 500), standby(7, 500)], ready)).kind).to.equal("client");
  });

  it("joins through voters that wait to exit, whose reports no longer change", () => {
    const frozen = five.map((n) => hosting(n, five, { hasLeader: false, heldSlots: null }, { mode: "closing" }));
    expect(decide(newcomer([...frozen, rival(8, 1_001)]))).to.deep.include({ kind: "join", asStandby: false });
  });

  it("takes no slot after it was asked to stop", () => {
    const closing = newcomer(votersWith({ freeSlots: 1 }), { process: { ...processOf(9), mode: "closing" } });
    expect(decide(closing).kind).to.equal("client");
    expect(instanceStatusOf(closing).wantsSlot).to.equal(false);
  });
});

describe("the cluster version under auto", () => {
  const later = { clusterVersionMax: 19 };
  const old = peer(8);
  const limitBeside = (...others: Poll[]): number => {
    const process = { ...processOf(9), ...later };
    return clusterVersionLimit(
      newcomer([], { process, polls: [peer(9, later), hosting(1, five, {}, later), ...others] }),
    );
  };

  it("is held back by an older client, and by an address that has never responded", () => {
    expect(limitBeside()).to.equal(19);
    expect(limitBeside(old)).to.equal(18);
    expect(limitBeside(down(8))).to.equal(18);
    expect(limitBeside({ ...down(8), last: old.status })).to.equal(18);
    expect(limitBeside({ ...down(8), last: peer(8, later).status })).to.equal(19);
  });

  it("makes an older instance an error once it has risen", () => {
    const errorAt = (clusterVersion: number) =>
      versionError(newcomer([hosting(1, five, { clusterVersion }, later), old]));
    expect(errorAt(18)).to.equal(null);
    expect(errorAt(19)).to.include("app-8:8091 is too old for cluster version 19");
  });
});

describe("two processes with one node identity", () => {
  function decideBeside(
    own: Partial<HostedNodeView>,
    twin: Partial<HostedNodeView>,
    twinAgeMs = 0,
    voters = [9, 2, 3],
  ): InstanceAction {
    return decide(
      newcomer([hosting(8, voters, { id: "n9", ...twin })], { ...withNode(own, voters), isNewcomer: false, twinAgeMs }),
    );
  }
  const [accepted, rejected] = [{ isAccepted: true }, { isAccepted: false }];

  it("leave the one that the other voters accept", () => {
    expect(decideBeside(accepted, rejected)).to.eql({ kind: "run", waitsFor: null });
    expect(decideBeside(rejected, accepted)).to.have.property("message").that.includes("so this one stops");
  });

  for (const both of [accepted, rejected]) {
    it(`both stop after 5 s if isAccepted is ${both.isAccepted} for both`, () => {
      expect(decideBeside(both, both, 4_999))
        .to.have.nested.property("waitsFor.reason")
        .that.includes("copies of one");
      expect(decideBeside(both, both, 5_000))
        .to.have.property("message")
        .that.includes("Both stop");
    });
  }

  it("both stop at once if each is the only voter", () => {
    expect(decideBeside(rejected, rejected, 0, [9]).kind).to.equal("halt");
  });

  it("let the copy of a standby start again as a newcomer", () => {
    expect(decideBeside({ state: "standby", ...rejected }, accepted)).to.eql({ kind: "retire" });
  });

  it("are not confused with one process under two addresses", () => {
    const alias = { ...hosting(9, [9], rejected), address: "alias:8091" };
    expect(waitOf(newcomer([alias], { ...withNode(rejected, [9]), isNewcomer: false }))).to.equal(null);
  });

  it("are looked for before an only voter is ready", () => {
    const own = { ...withNode(rejected, [9]), isNewcomer: false };
    expect(waitOf(newcomer([{ ...down(8), isPending: true }], own))).to.include("1 of 2 peers answer");
    expect(waitOf(newcomer([down(8)], own))).to.equal(null);
  });
});
