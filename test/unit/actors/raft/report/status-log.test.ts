import { expect } from "chai";
import { describe, it } from "mocha";
import type { LeadershipChanged } from "../../../../../src/actors/protocol/ingress-raft.ts";
import { StatusLog } from "../../../../../src/actors/raft/report/status-log.ts";
import type { LogFields } from "../../../../../src/actors/runtime/context.ts";
import type { Configuration } from "../../../../../src/raft/types.ts";
import { configOf } from "../../../../support/actors/stepped-cluster.ts";
import { configurationOf } from "../../../../support/core-node.ts";

interface Line {
  readonly level: string;
  readonly message: string;
  readonly fields: LogFields | undefined;
}

function listen(id: string): { news: StatusLog; lines: Line[] } {
  const lines: Line[] = [];
  const reporter = new StatusLog(configOf(id, false), (level, message, fields) =>
    lines.push({ level, message, fields }),
  );
  return { news: reporter, lines };
}

function status(
  term: number,
  leaderId: string | null,
  configuration: Configuration = configurationOf([]),
): LeadershipChanged {
  const role = leaderId === "n1" ? "leader" : "follower";
  return { kind: "leadershipChanged", role, term, leaderId, configuration, removed: false };
}

describe("the status log", () => {
  it("reports the leader, one line per change of term or leader", () => {
    const { news: reporter, lines } = listen("n1");
    reporter.onStatus(status(3, "n2"), 7);
    reporter.onStatus(status(3, "n2", configurationOf(["n2"])), 8);
    reporter.onStatus({ ...status(4, null), role: "candidate" }, 9);
    reporter.onStatus(status(4, null), 9);
    reporter.onStatus(status(4, "n1"), 9);
    expect(lines.filter(({ message }) => /lead/.test(message) && !message.startsWith("this"))).to.deep.equal([
      {
        level: "info",
        message: "n2 leads in term 3",
        fields: { term: 3, index: 7, leader: "n2", role: "follower" },
      },
      {
        level: "info",
        message: "no leader is known in term 4",
        fields: { term: 4, index: 9, leader: null, role: "follower" },
      },
      {
        level: "info",
        message: "n1 leads in term 4",
        fields: { term: 4, index: 9, leader: "n1", role: "leader" },
      },
    ]);
  });

  it("reports the members, one line per change, and each change of the node's role at debug level", () => {
    const { news: reporter, lines } = listen("n1");
    const learning = { ...configurationOf(["n1"]), learners: ["n2"] };
    reporter.onStatus(status(1, "n1", configurationOf(["n1"])), 1);
    reporter.onStatus(status(1, "n1", learning), 2);
    reporter.onStatus({ ...status(2, null, learning), role: "candidate" }, 2);
    reporter.onStatus(status(3, "n2", configurationOf(["n1", "n2"])), 4);
    expect(
      lines.flatMap(({ level, message }) =>
        /leads|no leader|known to others/.test(message) ? [] : [`${level} ${message}`],
      ),
    ).to.deep.equal([
      "debug this node is leader in term 1",
      "info voters n1",
      "info voters n1; learners n2",
      "debug this node is candidate in term 2",
      "debug this node is follower in term 3",
      "info voters n1, n2",
    ]);
  });

  it("reports that this node was removed, and that it is a member again", () => {
    const { news: reporter, lines } = listen("n1");
    for (const removed of [false, true, true, false]) reporter.onStatus({ ...status(3, null), removed }, 7);
    const reported = lines.filter(({ level, message }) => level === "warn" || message.includes("member"));
    expect(reported.map(({ level, message }) => `${level}: ${message.split(":")[0]}`)).to.deep.equal([
      "warn: this node was removed from the cluster",
      "info: this node is a member again",
    ]);
  });

  it("demands nothing of the operator when a managed cluster removes this node", () => {
    const { news: reporter, lines } = listen("n1");
    const managed = { ...configurationOf([]), policy: { expect: 3, dropAfterMs: 30_000 } };
    reporter.onStatus({ ...status(3, null, managed), removed: true }, 7);
    expect(lines.at(-1)).to.include({ level: "info", message: "this node was removed from the cluster" });
  });

  it("demands nothing of the operator when a node starts that has left its managed cluster", () => {
    const { news: reporter, lines } = listen("n1");
    const managed = { ...configurationOf(["n2", "n3"]), policy: { expect: 3, dropAfterMs: 30_000 } };
    reporter.onStatus(status(3, null, managed), 7);
    expect(lines.filter(({ level }) => level === "warn")).to.deep.equal([]);
  });

  it("reports at startup that the log's members exclude this node, but not while it joins", () => {
    const back = listen("n1");
    for (const term of [3, 4]) back.news.onStatus(status(term, null, configurationOf(["n2", "n3"])), 7);
    const reported = back.lines.filter(({ level }) => level === "warn");
    expect(reported.map(({ message }) => message.split(":")[0])).to.deep.equal([
      "this node is not among the members that its log names (voters n2, n3)",
    ]);

    const joining = listen("n1");
    for (const voters of [[], ["n2"], ["n1", "n2"]]) joining.news.onStatus(status(3, "n2", configurationOf(voters)), 7);
    expect(joining.lines.filter(({ message }) => message.includes("not among"))).to.deep.equal([]);
  });

  it("reports once that the cluster has another address for this node than it advertises", () => {
    const { news: reporter, lines } = listen("n1");
    const members = (port: number): Configuration => {
      const member = {
        httpAddr: `127.0.0.1:${port}`,
        raftAddr: `127.0.0.1:${port + 1000}`,
        incarnation: "",
        standing: "voter",
      } as const;
      return { ...configurationOf(["n1"]), members: { n1: member } };
    };
    reporter.onStatus(status(1, "n1", members(8091)), 1);
    expect(lines.filter(({ level }) => level === "warn")).to.deep.equal([]);
    for (let times = 0; times < 3; times += 1) reporter.onStatus(status(1, "n1", members(8191)), 1);
    const reported = "this node is known to others as 127.0.0.1:8191 / 127.0.0.1:9191";
    const message = "and is started at 127.0.0.1:8091 / 127.0.0.1:9091";
    const remedy = "start it there, or change them back with balsa member update";
    expect(lines.filter(({ level }) => level === "warn").map(({ message }) => message)).to.deep.equal([
      `${reported}, ${message}: ${remedy}`,
    ]);

    const moved = listen("n1");
    moved.news.onStatus(status(1, "n1", members(8191)), 1);
    expect(moved.lines.map(({ message }) => message)).to.include(
      `${reported}, ${message}: it will tell them. If all nodes have moved, give each the new URLs of the others with --peer`,
    );
  });
});
