import { expect } from "chai";
import { describe, it } from "mocha";
import { type ListedMember, obstacleFor } from "../../../../src/cluster/heal/consent.ts";

function member(id: string, more: Partial<ListedMember> = {}): ListedMember {
  const addresses = { httpAddr: `${id}:1`, raftAddr: `${id}:2` };
  return { id, ...addresses, role: "voter", joining: false, healthy: true, matchIndex: 9, ...more };
}

const silent = { healthy: false };
const unreached = { ...silent, role: "learner", joining: true } as const;
const lost = member("n3", silent);

describe("a member that has lost its data", () => {
  const cases: readonly (readonly [string, readonly ListedMember[], string | null])[] = [
    ["goes on when the others are a quorum", [member("n1"), member("n2"), lost], null],
    ["waits for a quorum", [member("n1"), member("n2", silent), lost], "without n2 the others are no quorum"],
    ["waits when it is one of two", [member("n1"), lost], "the others alone are no quorum"],
    [
      "waits for a leader",
      [member("n1", { ...silent, matchIndex: null }), member("n2", { ...silent, matchIndex: null }), lost],
      "no leader answers",
    ],
    [
      "waits while somebody answers in its name",
      [member("n1"), member("n2"), member("n3")],
      "the leader still hears a process that calls itself n3",
    ],
    [
      "waits while another is refilled",
      [member("n1"), member("n2"), lost, member("n4", { role: "learner", joining: true })],
      "n4 is catching up, and one member at a time is refilled",
    ],
    [
      "goes on past a joining member that was never reached",
      [member("n1"), member("n2"), lost, member("n4", { ...unreached, matchIndex: 0 })],
      null,
    ],
    [
      "goes on past a joining member that has stopped halfway",
      [member("n1"), member("n2"), lost, member("n4", unreached)],
      null,
    ],
    [
      "still needs a quorum of voters beside such a member",
      [member("n1"), lost, member("n4", unreached)],
      "the others alone are no quorum",
    ],
    [
      "goes on past one that is silent, when enough others answer",
      [member("n1"), member("n2"), lost, member("n4", silent), member("n5")],
      null,
    ],
    [
      "needs no quorum without a vote, which its leader has",
      [member("n1"), member("n2", silent), member("n3", { ...silent, role: "learner" })],
      null,
    ],
  ];
  for (const [what, members, obstacle] of cases)
    it(what, () => {
      expect(obstacleFor("n3", members)).to.equal(obstacle);
    });
});
