import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { loggerOf } from "../../../../src/base/logger.ts";
import { healIdentity } from "../../../../src/cluster/heal/lost-identity.ts";
import { joinOrReclaim, LostMember } from "../../../../src/cluster/heal/lost-member.ts";
import type { NodeCalls } from "../../../../src/cluster/join/node-calls.ts";
import { findCluster } from "../../../../src/cluster/join/other-cluster.ts";
import { completeOptions } from "../../../../src/cluster/options/start-options.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { failureOf } from "../../../support/until.ts";

const own = { id: "n3", httpAddr: "127.0.0.1:1", raftAddr: "127.0.0.1:2", role: "voter" } as const;
const others = ["n1", "n2"].map((id) => ({ ...own, id, healthy: true, matchIndex: 9 }));
const usual = { clusterId: "c", leader: { id: "n1" }, members: [...others, own] };

/** `respond` returns what differs from the response of a healthy cluster. */
function dependenciesWith(respond: (url: string, path: string) => object | undefined) {
  const request = async (_method: string, url: string, path: string) => ({
    url,
    status: 200,
    body: usual,
    ...respond(url, path),
  });
  const calls = { request } as unknown as NodeCalls;
  const log = loggerOf(() => undefined);
  return { calls, log, peers: [], silenceMs: 0, signal: AbortSignal.timeout(10_000), onLost: () => undefined };
}

describe("a resync while other nodes start and stop", () => {
  const seeds = { urls: ["http://n1"], clusterId: "c" };
  const request = { ...own, incarnation: "new" };
  const exists = { status: 409, body: { code: "MEMBER_EXISTS", detail: "it is taken" } };

  it("replaces the old member, although the seed restarts after it has rejected the join", async () => {
    const changes: string[] = [];
    const listings = [{ status: 503, body: {} }, { body: { members: [{ ...own, id: "n1" }] } }];
    const dependencies = dependenciesWith((_, path) => {
      if (path === "/cluster/members") return listings.shift();
      return path !== "/status" && changes.push(path) === 1 ? exists : undefined;
    });
    await joinOrReclaim(seeds, request, dependencies);
    expect(changes).to.deep.equal(["/join", "/remove", "/join"]);
  });

  it("ends if the node is denied access, or another member has its address", async () => {
    const denied = dependenciesWith(() => ({ status: 403, body: {} }));
    expect(String(await failureOf(joinOrReclaim(seeds, request, denied)))).to.include("rejects this node: status 403");
    const taken = dependenciesWith((_, path) => (path === "/join" ? exists : undefined));
    expect(String(await failureOf(joinOrReclaim(seeds, { ...request, id: "n4" }, taken)))).to.include("it is taken");
    const hidden = dependenciesWith(
      (_, path) => ({ "/join": exists, "/cluster/members": { status: 404, body: {} } })[path],
    );
    expect(String(await failureOf(joinOrReclaim(seeds, request, hidden)))).to.include("it is taken");
  });

  it("continues through another node if the seed stops", async () => {
    const changes: string[] = [];
    const dependencies = dependenciesWith((url, path) => {
      if (path === "/join" || path === "/remove") changes.push(`${url}${path}`);
      if (url === "http://n1" && changes.length > 1) throw new Error("it is down");
      return url === "http://n1" && path === "/join" ? exists : undefined;
    });
    await joinOrReclaim(seeds, request, { ...dependencies, peers: ["http://n2"] });
    expect(changes).to.deep.equal(["http://n1/join", "http://n1/remove", "http://n2/remove", "http://n2/join"]);
  });

  const claimant = { nodeId: "n3", clusterId: "c", incarnation: "old" };

  it("does not repeat a failed removal once another directory is the member", async () => {
    let removals = 0;
    const dependencies = dependenciesWith((_, path) => {
      if (path === "/remove" && ++removals === 1) return { status: 503 };
      return path === "/cluster/members/n3" ? exists : undefined;
    });
    const failure = await failureOf(new LostMember(claimant, seeds.urls, dependencies).remove("http://n1"));
    expect(String(failure)).to.include("another data directory is n3");
    expect(removals).to.equal(1);
  });

  it("completes a removal whose response was lost", async () => {
    const responses = [{ status: 504 }, { status: 404, body: { code: "MEMBER_NOT_FOUND" } }];
    const dependencies = dependenciesWith((_, path) =>
      path === "/remove" ? responses.shift() : { body: { ...usual, members: others } },
    );
    expect(await new LostMember(claimant, seeds.urls, dependencies).remove("http://n1")).to.equal("http://n1");
  });

  it("prefers a node with a leader to a node that is cut off", async () => {
    const { calls } = dependenciesWith((url) => (url === "http://n1" ? { body: { ...usual, leader: null } } : {}));
    expect(await findCluster(calls, ["http://n1", "http://n2"], null)).to.include({ url: "http://n2" });
  });

  for (const isListed of [true, false]) {
    it(`waits for a leader to tell that a node without an identity is ${isListed ? "a" : "no"} member`, async () => {
      const data = temporaryDirectory();
      await mkdir(join(data, "state"));
      await writeFile(join(data, "identity.json"), "{");
      const statuses = [{ leader: null, members: others }, isListed ? {} : { members: others }];
      const { calls, signal } = dependenciesWith(() => ({ body: { ...usual, ...statuses.shift() } }));
      const node = { id: "n3", data, http: own.httpAddr, raft: own.raftAddr, peers: ["http://n1"] };
      const { options } = await completeOptions({ ...node, signal, log: () => undefined });
      expect(await healIdentity(options, calls)).to.equal(isListed);
      expect(statuses).to.deep.equal([]);
    });
  }
});
