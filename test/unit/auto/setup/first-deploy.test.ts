import { expect } from "chai";
import { decide } from "../../../../src/auto/decide/decide.ts";
import type { Situation } from "../../../../src/auto/decide/types.ts";
import { Rig } from "../backups/rig.ts";
import { at, down, hosting, member, ours, peer, recordOf, settled, theirs } from "../fixtures.ts";

function waitOf(situation: Situation): string {
  const action = decide(situation);
  if (action.kind === "wait") return action.reason;
  return action.kind === "run" ? String(action.waitsFor?.reason) : expect.fail(action.kind);
}

describe("an empty instance whose peers refuse connections", () => {
  const stuck = at(1, [2, 3, 4].map(down), { ageMs: 10_000 });

  it("keeps waiting, and names the first deploy after its condition", () => {
    expect(waitOf(stuck)).to.match(/without Balsa\. Only if this app has never run Balsa, .*"The first deploy"/);
  });

  const backups = { names: ["backup"], resumed: [], obstacle: null, verified: null, hasWaited: true };
  const { destination = expect.fail() } = new Rig([]).situation;

  it("names the first deploy beside an empty destination too", () => {
    expect(waitOf({ ...stuck, backups: { ...backups, names: [] }, destination })).to.include("first deploy");
  });

  const exceptions: Record<string, Partial<Situation>> = {
    "it has just started": { ageMs: 9_999 },
    "it must not create a cluster": { options: { ...stuck.options, found: false } },
    "it has given up a cluster": { record: { ...stuck.record, forgot: ours } },
    "a peer has given up a cluster": { polls: [{ ...peer(2), status: { ...peer(2).status, forgot: ours } }, down(3)] },
    "backups exist": { backups },
    "a backup is required": { destination: new Rig([], { required: true }).situation.destination },
    "another cluster uses the destination": { destination: { ...destination, isInUse: true } },
    "the peer has responded before": { polls: [peer(1), { ...down(2), last: peer(2).status }] },
    "another peer had a cluster": { polls: [peer(1), down(2), { ...down(3), last: hosting(3, [3]).status }] },
    "the failure is another": { polls: [peer(1), { ...down(2), failure: "cannot be resolved" }] },
  };
  for (const [condition, changes] of Object.entries(exceptions)) {
    it(`does not advise a shorter list if ${condition}`, () => {
      expect(waitOf({ ...stuck, ...changes })).to.not.include("first deploy");
    });
  }
});

describe("a founder whose peers are slow to start their nodes", () => {
  const { node } = hosting(1, [1, 2, 3], { hasLeader: false }).status;
  const founder = at(1, [2, 3].map(down), { record: recordOf(1, member), node, foundedClusterId: ours });

  it("says that the cluster is new, as a voter and as a client", () => {
    for (const situation of [founder, { ...founder, record: recordOf(1, settled), node: null }])
      expect(waitOf(situation)).to.match(/no leader yet: it is new, and waits for its voters to start their nodes$/);
  });

  it("asks for the voters' directories after a long wait, or in a cluster that it did not create", () => {
    for (const changes of [{ leaderlessMs: 300_000 }, { foundedClusterId: theirs }, { foundedClusterId: null }])
      expect(waitOf({ ...founder, ...changes })).to.include("to run on their directories");
  });
});
