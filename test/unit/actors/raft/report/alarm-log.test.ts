import { expect } from "chai";
import { describe, it } from "mocha";
import type { MemberHealth, StateMismatch } from "../../../../../src/actors/protocol/ingress-raft.ts";
import { AlarmLog } from "../../../../../src/actors/raft/report/alarm-log.ts";

const mismatch: StateMismatch = { kind: "state-mismatch", nodes: ["n1", "n3"], index: 17 };
const another: StateMismatch = { kind: "state-mismatch", nodes: ["n1", "n2"], index: 30 };

function listen(): { news: AlarmLog; lines: string[] } {
  const lines: string[] = [];
  const reporter = new AlarmLog((level, message, fields) =>
    lines.push(`${level} ${message.split(". ")[0]} ${JSON.stringify(fields)}`),
  );
  return { news: reporter, lines };
}

const raised = 'error state hash mismatch at index 17: leader n1, follower n3 {"leader":"n1","member":"n3","index":17}';

describe("alarms in the log", () => {
  it("are logged once each, as errors with both nodes and the index, and again when cleared", () => {
    const { news: reporter, lines } = listen();
    const one = [mismatch];
    reporter.onMismatches(one, true);
    reporter.onMismatches(one, true);
    expect(lines).to.deep.equal([raised]);
    reporter.onMismatches([mismatch, another], true);
    reporter.onMismatches([another], true);
    expect(lines.slice(1)).to.deep.equal([
      'error state hash mismatch at index 30: leader n1, follower n2 {"leader":"n1","member":"n2","index":30}',
      'info state hash mismatch cleared: n3 matches leader n1 again, or has left {"leader":"n1","member":"n3"}',
    ]);
  });

  it("are not reported as cleared by a former leader", () => {
    const { news: reporter, lines } = listen();
    reporter.onMismatches([mismatch], true);
    reporter.onMismatches([], false);
    expect(lines).to.deep.equal([raised]);
  });
});

const healthy: MemberHealth = { id: "n2", isVoter: true, fault: null, lagEntries: 0, lagBytes: 0 };
const dead: MemberHealth = { ...healthy, fault: "unreachable" };

function linesOf(...views: readonly (readonly MemberHealth[])[]): readonly string[] {
  const lines: string[] = [];
  const log = new AlarmLog((level, message) => lines.push(`${level} ${message}`));
  for (const members of views) log.onHealth(members, false);
  return lines;
}

describe("voter alarms in the log", () => {
  it("have one line with advice when they are raised, and one when they are cleared", () => {
    const [raised, ...rest] = linesOf([healthy], [dead], [{ ...dead, lagEntries: 9 }], [healthy]);
    expect(raised).to.match(/^warn the voter n2 does not respond.*balsa member replace n2/);
    expect(rest).to.deep.equal(["info the alarm voter-unreachable of n2 is cleared"]);
  });

  it("advise a new instance in a managed cluster", () => {
    const lines: string[] = [];
    new AlarmLog((_, message) => lines.push(message)).onHealth([dead], true);
    expect(lines.join()).to.include("start a new instance").and.not.include("balsa member");
  });

  it("are not called cleared by a former leader", () => {
    expect(linesOf([dead], [])).to.have.length(1);
  });

  it("are not raised for a learner", () => {
    expect(linesOf([{ ...dead, isVoter: false }])).to.deep.equal([]);
  });
});
