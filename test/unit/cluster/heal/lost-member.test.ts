import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { describe, it } from "mocha";
import { loggerOf } from "../../../../src/base/logger.ts";
import { LostMember, obstacleFor } from "../../../../src/cluster/heal/lost-member.ts";
import { type ReportedMember } from "../../../../src/cluster/join/node-calls.ts";
import { plainCalls } from "../../../support/cluster/plain-calls.ts";
import { failureOf } from "../../../support/until.ts";

describe("the membership of a node that has lost its data", () => {
  it("is gone only when a cluster with a leader does not list it, not when a node lists no members yet", async () => {
    const leader = {
      id: "n1",
      httpAddr: "a:1",
      raftAddr: "a:2",
      role: "voter",
      leader: true,
      matchIndex: 5,
      healthy: true,
    };
    const lists = [[], [leader]];
    const server = createServer((request, response) => {
      const body = request.url === "/status" ? { clusterId: "c" } : { members: lists.shift() };
      response.setHeader("content-type", "application/json").end(JSON.stringify(body));
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const address = server.address();
    const url = `http://127.0.0.1:${address !== null && typeof address === "object" ? address.port : 0}`;
    const logged: string[] = [];
    const log = loggerOf(({ message }) => void logged.push(message));
    const dependencies = { calls: plainCalls, peers: [], log, silenceMs: 0 };
    const place = new LostMember({ nodeId: "n3", clusterId: "c", incarnation: "old" }, [url], dependencies);
    expect(String(await failureOf(place.waitUntilRemovable(null, 0)))).to.match(/^StartError: n3 was removed/);
    expect(logged).to.deep.equal(["waiting to be refilled: no leader responds"]);
    server.close().closeAllConnections();
  });

  it("says why the cluster rejects the node", async () => {
    const problem = { code: "UNAUTHENTICATED", detail: "n3 was removed from this cluster" };
    const server = createServer((_, response) => response.writeHead(401).end(JSON.stringify(problem)));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const stop = new AbortController();
    const log = loggerOf(({ message }) => stop.abort(message));
    const dependencies = { calls: plainCalls, peers: [], log, silenceMs: 0, signal: stop.signal };
    const place = new LostMember({ nodeId: "n3", clusterId: "c", incarnation: "old" }, [url], dependencies);
    await failureOf(place.waitUntilRemovable(null, 0));
    expect(stop.signal.reason).to.include(`${url} rejects this node`).and.include(problem.detail);
    server.close().closeAllConnections();
  });
});

function member(id: string, more: Partial<ReportedMember> = {}): ReportedMember {
  const addresses = { httpAddr: `${id}:1`, raftAddr: `${id}:2` };
  return {
    id,
    ...addresses,
    role: "voter",
    joining: false,
    standby: false,
    leaving: false,
    healthy: true,
    matchIndex: 9,
    ...more,
  };
}

const silent = { healthy: false };
const unreached = { ...silent, role: "learner", joining: true } as const;
const lost = member("n3", silent);

describe("a member that has lost its data", () => {
  const cases: readonly (readonly [string, readonly ReportedMember[], string | null])[] = [
    ["goes on when the others are a quorum", [member("n1"), member("n2"), lost], null],
    ["waits for a quorum", [member("n1"), member("n2", silent), lost], "without n2 the others are no quorum"],
    ["waits when it is one of two", [member("n1"), lost], "the others alone are no quorum"],
    [
      "waits for a leader",
      [member("n1", { ...silent, matchIndex: null }), member("n2", { ...silent, matchIndex: null }), lost],
      "no leader responds",
    ],
    [
      "waits while another node responds under its id",
      [member("n1"), member("n2"), member("n3")],
      "the leader still reaches a process with the id n3",
    ],
    [
      "waits while another is refilled",
      [member("n1"), member("n2"), lost, member("n4", { role: "learner", joining: true })],
      "n4 is catching up, and one member at a time is resynced",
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
      "proceeds despite a silent member when enough others respond",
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
