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
  it("widens its transactions once its cluster has named version 16, and narrows them for another cluster", () => {
    const clusters = new ClusterTracker();
    const responses = [["a"], ["a", 15], ["a", 16], ["a", 15], ["a"], ["b"]] as const;
    const first = clusters.current;
    const widths = responses.map(([id, version]) => {
      clusters.observe(responseOf(id, version), clusters.current);
      return clusters.current.transactionWidth;
    });
    expect(widths).to.deep.equal([128, 128, 1024, 1024, 1024, 128]);
    clusters.observe(responseOf("a", 16), first);
    expect(clusters.current.transactionWidth, "after a late response of the earlier cluster").to.equal(128);
  });

  it("names the upgrade if a node of 0.13 rejects a tracked put", () => {
    const errorFor = (field: string) => {
      const detail = `then[0].txn.then[2].put has the field "${field}", which is unknown there`;
      const body = Buffer.from(JSON.stringify({ code: "BAD_REQUEST", status: 400, outcome: "not-applied", detail }));
      return errorOf({ status: 400, headers: new Map([["content-type", "application/problem+json"]]), body });
    };
    expect(errorFor("track")).to.include({ code: "ROUTE_NOT_FOUND", outcome: "not-applied" });
    expect(errorFor("track").message).to.include("upgrade every member to Balsa 0.14");
    expect(errorFor("trace")).to.include({ code: "BAD_REQUEST" });
  });
});
