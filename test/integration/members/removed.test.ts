import { expect } from "chai";
import { describe, it } from "mocha";
import { startCluster } from "../../../src/index.ts";

interface Rejection {
  readonly code: string;
  readonly outcome: string;
}

describe("a node that was just removed", function () {
  this.timeout(30_000);

  it("rejects writes and confirmed reads long before their timeout, and never reports them as accepted", async () => {
    await using cluster = await startCluster({ nodes: 3 });
    const [first, , third] = cluster.nodes;
    if (first === undefined || third === undefined) throw new RangeError("three nodes");
    await first.client.put("before", "1");
    await third.client.get("before"); // After this read, the node has the key.
    await first.client.members.remove(third.id);
    // A request that waited for this timeout would outlast the test.
    const headers = { "Balsa-Timeout": "60s" };
    const request = (method: string): Promise<Response> =>
      fetch(`${third.httpUrl}/key/after`, { method, headers, ...(method === "PUT" ? { body: "x" } : {}) });
    for (const method of ["PUT", "PUT", "GET"]) {
      const response = await request(method);
      const { code, outcome } = (await response.json()) as Rejection;
      expect(response.status).to.equal(503);
      expect(code).to.be.oneOf(method === "GET" ? ["NO_LEADER"] : ["NO_LEADER", "LEADERSHIP_LOST"]);
      if (method === "PUT") expect(outcome).to.equal(code === "NO_LEADER" ? "not-applied" : "unknown");
    }
    const members = await fetch(`${third.httpUrl}/cluster/members`);
    expect(members.status, "its list is an old one").to.equal(503);
    const stale = await fetch(`${third.httpUrl}/key/before?level=stale`);
    expect(await stale.text()).to.equal("1");
  });
});
