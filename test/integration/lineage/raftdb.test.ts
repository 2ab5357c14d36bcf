/**
 * @module
 * What users of raftdb do (test/integration/lineage/README.md), as curl sends it.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type BalsaNode, type Cluster, startCluster } from "../../../src/index.ts";

/** `curl -d` sends this type, whatever the body is. */
const headers = { "content-type": "application/x-www-form-urlencoded" };

describe("users of raftdb", function () {
  this.timeout(60_000);
  let cluster: Cluster;

  before(async () => {
    cluster = await startCluster({ nodes: 3 });
    const response = await request(cluster.nodes[0], "/key", { method: "POST", headers, body: '{"foo": "bar"}' });
    expect(response.status).to.equal(200);
  });

  after(async () => await cluster.close());

  function request(node: BalsaNode | undefined, path: string, init?: RequestInit): Promise<Response> {
    return fetch(`${node?.httpUrl}${path}`, init);
  }

  for (const level of ["", "?level=default", "?level=consistent"]) {
    it(`read what was written, on every node, with ${level === "" ? "no level" : level}`, async () => {
      for (const node of cluster.nodes) expect(await (await request(node, `/key/foo${level}`)).text()).to.equal("bar");
    });
  }

  it("read a node's local state at level=stale, with its maximum age", async () => {
    const node = cluster.nodes[1];
    await request(node, "/key/foo");

    const response = await request(node, "/key/foo?level=stale");

    expect([await response.text(), response.headers.has("balsa-age-ms")]).to.deep.equal(["bar", true]);
  });

  it("can tell a missing key from an empty value", async () => {
    await request(cluster.nodes[0], "/key", { method: "POST", headers, body: '{"empty": ""}' });

    const responses = await Promise.all(["/key/empty", "/key/nobody"].map((path) => request(cluster.nodes[1], path)));

    expect(responses.map(({ status }) => status)).to.deep.equal([200, 404]);
  });

  it("write all pairs of one request, or none", async () => {
    const body = '{"one": "1", "two": 2}';

    const response = await request(cluster.nodes[1], "/key", { method: "POST", headers, body });

    expect(response.status).to.equal(400);
    expect((await request(cluster.nodes[1], "/key/one")).status).to.equal(404);
  });

  it("delete a key through any node", async () => {
    await request(cluster.nodes[0], "/key", { method: "POST", headers, body: '{"gone": "1"}' });

    const response = await request(cluster.nodes[2], "/key/gone", { method: "DELETE" });

    expect(response.status).to.equal(204);
    expect((await request(cluster.nodes[1], "/key/gone")).status).to.equal(404);
  });

  it("let a node join with the three fields of its request, through any member", async () => {
    const known = cluster.nodes[2];
    if (known === undefined) throw new RangeError("three nodes");
    const { id, httpAddr, raftAddr } = await memberOf(known);

    const again = { method: "POST", headers, body: JSON.stringify({ httpAddr, raftAddr, id }) };
    const clash = { method: "POST", headers, body: JSON.stringify({ httpAddr, raftAddr, id: "another" }) };

    expect((await request(cluster.nodes[0], "/join", again)).status, "a member").to.equal(200);
    expect((await request(cluster.nodes[1], "/join", clash)).status, "its addresses under another id").to.equal(409);
  });
});

interface Member {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
}

async function memberOf({ id, httpUrl }: BalsaNode): Promise<Member> {
  const { members } = (await (await fetch(`${httpUrl}/cluster/members`)).json()) as { readonly members: Member[] };
  const member = members.find((each) => each.id === id);
  if (member === undefined) throw new RangeError(`${id} is no member`);
  return member;
}
