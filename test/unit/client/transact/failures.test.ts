/**
 * @module
 * `transact` at a fake node, which loses responses, or becomes another cluster.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import { BalsaClient as FetchClient } from "../../../../src/client/fetch-client.ts";
import type { StoreClient } from "../../../../src/client/store-client.ts";
import { type FakeNode, problem, type Respond, respondJson, startFakeNode } from "../../../support/client/fake-node.ts";
import { failureOf } from "../../../support/until.ts";

for (const [name, Client] of Object.entries({ "node:http": BalsaClient, fetch: FetchClient })) {
  describe(`transact over ${name}`, () => {
    let node: FakeNode;
    let client: StoreClient;
    let clusterId: string;

    /** Every key has the cluster's id as its value, at the same revision in each cluster. */
    async function start(onCommit: Respond): Promise<void> {
      clusterId = "old";
      node = await startFakeNode((request, response) => {
        response.setHeader("balsa-cluster-id", clusterId);
        const isForeign = (request.headers["balsa-cluster-id"] ?? clusterId) !== clusterId;
        if (isForeign) return problem(response, 410, "COMPACTED", "not-applied");
        if (request.method !== "GET") return onCommit(request, response);
        respondJson(response, 200, { key: "a", value: clusterId, createRevision: 2, modRevision: 7, version: 1 });
      });
      client = new Client({ endpoints: [node.endpoint], repeatWrites: false });
    }

    afterEach(async () => {
      client.close();
      await node.close();
    });

    it("does not run again after an unknown outcome", async () => {
      await start((_, response) => response.destroy());
      let runs = 0;
      const error = await failureOf(client.transact((tx) => tx.putJson("a", ++runs)));
      expect(error).to.include({ outcome: "unknown" });
      expect([runs, node.requests.length]).to.deep.equal([1, 1]);
    });

    it("reads each key once, at the first read's revision, and sends no commit without writes", async () => {
      await start(() => undefined);
      await client.transact((tx) => Promise.all([tx.get("a"), tx.get("b"), tx.get("a"), tx.get("c")]));
      const paths = node.requests.map(({ path }) => path).toSorted();
      expect(paths).to.deep.equal([
        "/key/a?level=linearizable",
        "/key/b?level=stale&revision=9",
        "/key/c?level=linearizable&revision=9",
      ]);
    });

    it("asks a quorum only for the first of consecutive reads, and names the cluster in the others", async () => {
      await start(() => undefined);
      await client.transact(async (tx) => [await tx.get("a"), await tx.get("b"), await tx.get("c")]);
      expect(node.requests.slice(1).map(({ path, headers }) => [path, headers["balsa-cluster-id"]])).to.deep.equal([
        ["/key/b?level=stale&revision=9", "old"],
        ["/key/c?level=stale&revision=9", "old"],
      ]);
    });

    it("finds the failed compares without values, and names their key if a later commit times out", async () => {
      const bodies: unknown[] = [];
      const results = [true, false].map((succeeded) => ({ txn: { succeeded, results: [] } }));
      await start(({ body }, response) => {
        const step = bodies.push(JSON.parse(String(body)));
        if (step === 1) respondJson(response, 200, { succeeded: false, revision: 10, results: [] });
        else if (step === 2) respondJson(response, 200, { succeeded: true, revision: 10, results });
        else problem(response, 504, "TIMEOUT", "unknown");
      });
      const error = await failureOf(
        client.transact(async (tx) => tx.putJson("c", [await tx.getText("a"), await tx.getText("b")])),
      );
      const compares = ["a", "b"].map((key) => ({ key, target: "modRevision", op: "=", operand: 7 }));
      expect(bodies[1]).to.deep.equal({ then: compares.map((compare) => ({ txn: { if: [compare] } })) });
      expect(error).to.include({ code: "TIMEOUT", outcome: "unknown" });
      expect(String(error)).to.contain('the contended key is "b"');
    });

    it("does not name the key whose read meets the deadline", async () => {
      node = await startFakeNode(() => undefined);
      client = new Client({ endpoints: [node.endpoint] });
      const reads: Promise<unknown>[] = [];
      await failureOf(client.transact((tx) => (reads[0] = tx.get("quiet")), { timeoutMs: 50 }));
      const [error] = await Promise.all(reads.map(failureOf));
      expect(String(error)).to.contain("transact: ").and.not.contain("quiet");
    });

    it("runs again if the cluster is replaced between two reads", async () => {
      await start(() => undefined);
      const seen = await client.transact(async (tx) => {
        const first = await tx.getText("a");
        clusterId = "new";
        return [first, await tx.getText("b")];
      });
      expect(seen).to.deep.equal(["new", "new"]);
    });

    it("runs again if the cluster is replaced before the commit", async () => {
      const copies: unknown[] = [];
      await start(({ body }, response) => {
        copies.push(JSON.parse(String(body)).then);
        respondJson(response, 200, { succeeded: true, revision: 10, results: null });
      });
      await client.transact(async (tx) => {
        tx.put("copy", (await tx.getText("a")) ?? "");
        clusterId = "new";
      });
      expect(copies).to.deep.equal([[{ put: { key: "copy", value: "new" } }]]);
    });
  });
}
