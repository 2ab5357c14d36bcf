import { expect } from "chai";
import { describe, it } from "mocha";
import type { MemberHealth } from "../../../../../src/actors/protocol/ingress-raft.ts";
import { VoterAlarmLog } from "../../../../../src/actors/raft/report/voter-alarm-log.ts";

const sound: MemberHealth = { id: "n2", isVoter: true, fault: null, lagEntries: 0, lagBytes: 0 };
const dead: MemberHealth = { ...sound, fault: "unreachable" };

function linesOf(...views: readonly (readonly MemberHealth[])[]): readonly string[] {
  const lines: string[] = [];
  const log = new VoterAlarmLog((level, message) => lines.push(`${level} ${message}`));
  for (const members of views) log.onHealth(members);
  return lines;
}

describe("voter alarms in the log", () => {
  it("have one line with advice when they are raised, and one when they are cleared", () => {
    const [raised, ...rest] = linesOf([sound], [dead], [{ ...dead, lagEntries: 9 }], [sound]);
    expect(raised).to.match(/^warn the voter n2 does not respond.*balsa member replace n2/);
    expect(rest).to.deep.equal(["info the alarm voter-unreachable of n2 is cleared"]);
  });

  it("are not called cleared by a former leader", () => {
    expect(linesOf([dead], [])).to.have.length(1);
  });

  it("are not raised for a learner", () => {
    expect(linesOf([{ ...dead, isVoter: false }])).to.deep.equal([]);
  });
});
