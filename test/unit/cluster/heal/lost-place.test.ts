import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { describe, it } from "mocha";
import { LostPlace } from "../../../../src/cluster/heal/lost-place.ts";
import { plainCalls } from "../../../support/cluster/plain-calls.ts";
import { failureOf } from "../../../support/until.ts";

describe("the place of a node that has lost its data", () => {
  it("is gone only when a leader's cluster does not list it, not when a node names nobody yet", async () => {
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
    const said: string[] = [];
    const say = (_: string, message: string): void => void said.push(message);
    const surroundings = { calls: plainCalls, peers: [], say, silenceMs: 0 };
    const place = new LostPlace({ nodeId: "n3", clusterId: "c", incarnation: "old" }, [url], surroundings);
    expect(String(await failureOf(place.awaitConsent(null, 0)))).to.match(/^StartError: n3 was removed/);
    expect(said).to.deep.equal(["waiting to be refilled: no leader answers"]);
    server.close().closeAllConnections();
  });

  it("says why the cluster rejects the node", async () => {
    const problem = { code: "UNAUTHENTICATED", detail: "n3 was removed from this cluster" };
    const server = createServer((_, response) => response.writeHead(401).end(JSON.stringify(problem)));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const stop = new AbortController();
    const say = (_: string, message: string): void => stop.abort(message);
    const surroundings = { calls: plainCalls, peers: [], say, silenceMs: 0, signal: stop.signal };
    const place = new LostPlace({ nodeId: "n3", clusterId: "c", incarnation: "old" }, [url], surroundings);
    await failureOf(place.awaitConsent(null, 0));
    expect(stop.signal.reason).to.include(`${url} rejects this node`).and.include(problem.detail);
    server.close().closeAllConnections();
  });
});
