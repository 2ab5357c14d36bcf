import { expect } from "chai";
import { describe, it } from "mocha";
import { ClusterTracker } from "../../../../src/client/call/known-cluster.ts";
import { errorOf } from "../../../../src/client/call/response.ts";

function responseOf(id: string, version?: number): { readonly headers: Map<string, string> } {
  const headers = new Map([["balsa-cluster-id", id]]);
  if (version !== undefined) headers.set("balsa-cluster-version", String(version));
  return { headers };
}

describe("a client during an upgrade", () => {
  it("remembers the highest version that its cluster has named, and forgets it for another cluster", () => {
    const clusters = new ClusterTracker();
    const responses = [["a"], ["a", 16], ["a", 18], ["a", 16], ["a"], ["b"]] as const;
    const first = clusters.current;
    const versions = responses.map(([id, version]) => {
      clusters.observe(responseOf(id, version), clusters.current);
      return clusters.current.version;
    });
    expect(versions).to.deep.equal([0, 16, 18, 18, 18, 0]);
    clusters.observe(responseOf("a", 18), first);
    expect(clusters.current.version, "after a late response of the earlier cluster").to.equal(0);
  });

  it("names the upgrade if a node of 0.14 rejects a put that needs version 18", () => {
    const errorFor = (field: string) => {
      const detail = `then[0].txn.then[2].put has the field "${field}", which is unknown there`;
      const body = Buffer.from(JSON.stringify({ code: "BAD_REQUEST", status: 400, outcome: "not-applied", detail }));
      return errorOf({ status: 400, headers: new Map([["content-type", "application/problem+json"]]), body });
    };
    expect(errorFor("clusterVersion")).to.include({ code: "ROUTE_NOT_FOUND", outcome: "not-applied" });
    expect(errorFor("clusterVersion").message).to.include("upgrade every member to Balsa 0.15");
    expect(errorFor("trace")).to.include({ code: "BAD_REQUEST" });
  });
});
