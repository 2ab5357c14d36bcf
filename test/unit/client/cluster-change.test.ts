/**
 * @module
 * A client whose endpoint starts to serve another cluster, at times that only a fake node can choose.
 */

import type { ServerResponse } from "node:http";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaClient, type ClientOptions } from "../../../src/client/balsa-client.ts";
import { BalsaClient as FetchClient } from "../../../src/client/fetch-client.ts";
import {
  type FakeNode,
  problem,
  type RecordedRequest,
  type Respond,
  respondJson,
  startFakeNode,
} from "../../support/client/fake-node.ts";
import { failureOf, untilTrue } from "../../support/until.ts";

const item = { key: "a", value: "1", createRevision: 1, modRevision: 1, version: 1, lease: null };

function respondWithValue(response: ServerResponse, revision: number): void {
  response.writeHead(200, { etag: '"1"', "balsa-revision": String(revision) }).end("1");
}

function idsOf({ requests }: FakeNode): readonly unknown[] {
  return requests.map(({ headers }) => headers["balsa-cluster-id"]);
}

describe("a client whose cluster changes", () => {
  const open: { close(): unknown }[] = [];
  /** Undefined: the node is of an older release. */
  let clusterId: string | undefined;

  /** The node sends its id, and ignores the one in a request, as behind a proxy that removes it. */
  async function start(respond: Respond, options: Partial<ClientOptions> = {}): Promise<[BalsaClient, FakeNode]> {
    clusterId = "old";
    const node = await startFakeNode((requested, response) => {
      if (clusterId !== undefined) response.setHeader("balsa-cluster-id", clusterId);
      respond(requested, response);
    });
    const client = new BalsaClient({ endpoints: [node.endpoint], ...options });
    open.push(client, node);
    return [client, node];
  }

  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });

  for (const [what, respondToRepeat] of Object.entries({
    rejects: (response: ServerResponse) => problem(response, 410, "COMPACTED", "not-applied"),
    applies: (response: ServerResponse) => response.writeHead(204, { etag: '"2"', "balsa-revision": "2" }).end(),
  })) {
    it(`keeps the outcome of a lost write unknown when the new cluster ${what} the repeat`, async () => {
      const [client, node] = await start(({ method }, response) => {
        if (method === "GET") return respondWithValue(response, 9);
        if (clusterId === "new") return void respondToRepeat(response);
        clusterId = "new";
        response.destroy();
      });
      await client.get("a");
      const error = await failureOf(client.put("a", "2"));
      expect(error).to.include({ code: "CONNECTION_LOST", outcome: "unknown" });
      expect(String(error)).to.include("the cluster was replaced");
      expect(idsOf(node)).to.deep.equal([undefined, undefined, "old"]);
    });
  }

  it("does not resume a listing in the new cluster", async () => {
    const [client] = await start((_, response) => {
      response.writeHead(200, { "content-type": "application/x-ndjson; end=true", "balsa-revision": "9" });
      if (clusterId === "new") return void response.end(`${JSON.stringify({ ...item, key: "b" })}\n`);
      clusterId = "new";
      response.write(`${JSON.stringify(item)}\n`, () => response.socket?.end());
    });
    const items = client.list({ prefix: "" });
    expect((await items.next()).done).to.equal(false);
    expect(await failureOf(items.next())).to.include({ code: "COMPACTED" });
  });

  it("is not reverted by a response that was in flight during the change", async () => {
    let late: ServerResponse | undefined;
    const respond = ({ path }: RecordedRequest, response: ServerResponse): void => {
      if (path.startsWith("/key/late")) late = response;
      else if (path === "/lease") respondJson(response, 201, { id: "1", ttlMs: 60_000 }, 3);
      else respondWithValue(response, 900);
    };
    const [client] = await start(respond);
    await client.get("a");
    const reading = client.get("late");
    await untilTrue("the read has arrived", () => late !== undefined);
    clusterId = "new";
    const lease = await client.leases.hold("60s");
    respondWithValue(late ?? expect.fail(), 901);
    await reading;
    expect([client.revision, lease.lost.aborted]).to.deep.equal([3, false]);
  });

  it("sees no change in nodes that send no id, nor in the status of another cluster", async () => {
    const [client] = await start((_, response) => respondJson(response, 201, { id: "1", ttlMs: 60_000 }));
    clusterId = undefined;
    const lease = await client.leases.hold("60s");
    for (clusterId of ["old", undefined, "old"]) await client.leases.grant("60s");
    clusterId = "new";
    await failureOf(client.status(client.endpoints[0] ?? expect.fail()));
    expect(lease.lost.aborted).to.equal(false);
    await client.leases.grant("60s");
    expect(lease.lost.reason).to.include({ code: "LEASE_NOT_FOUND" });
  });

  it("over fetch, sends the id once it is known", async () => {
    const [, node] = await start((_, response) => respondWithValue(response, 9));
    const client = new FetchClient({ endpoints: [node.endpoint], session: true });
    open.push(client);
    for (clusterId of ["old", undefined, undefined]) await client.get("a");
    expect(idsOf(node)).to.deep.equal([undefined, "old", "old"]);
  });
});
