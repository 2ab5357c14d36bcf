/**
 * @module
 * A client with more concurrent calls than its limit.
 */

import type { ServerResponse } from "node:http";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { type FakeNode, respondJson, startFakeNode } from "../../support/client/fake-node.ts";
import { untilTrue } from "../../support/until.ts";

const callsMax = 128;

describe("a client with many calls at once", () => {
  let node: FakeNode;
  let client: BalsaClient;
  /** Puts that the node has not responded to yet. */
  let held: ServerResponse[];
  let isHolding: boolean;
  let heldMost: number;

  const accept = (response: ServerResponse): void => {
    response.writeHead(204, { etag: '"7"', "balsa-revision": "9" }).end();
  };
  const held128 = async (): Promise<void> => {
    await untilTrue("as many requests as there are places", () => held.length >= callsMax);
  };

  beforeEach(async () => {
    held = [];
    heldMost = 0;
    isHolding = true;
    node = await startFakeNode(({ method }, response) => {
      if (method !== "PUT") return respondJson(response, 200, { id: "1", ttlMs: 10_000 });
      if (!isHolding) return accept(response);
      held.push(response);
      heldMost = Math.max(heldMost, held.length);
    });
    client = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 10_000 });
  });

  afterEach(async () => {
    client.close();
    await node.close();
  });

  it("sends a bounded number, and the others after them", async () => {
    const puts = Array.from({ length: 500 }, (_, at) => client.put(`${at}`, "x"));
    await held128();
    isHolding = false;
    for (const response of held) accept(response);
    await Promise.all(puts);
    expect(heldMost).to.equal(callsMax);
    expect(node.requests.filter(({ method }) => method === "PUT")).to.have.length(500);
  });

  it("renews leases meanwhile, and ends waiting calls on timeout, on their signal, and on close", async () => {
    const endOf = (call: Promise<unknown>): Promise<unknown> => call.catch((cause: unknown) => cause);
    const first = Array.from({ length: callsMax }, (_, at) => endOf(client.put(`${at}`, "x")));
    await held128();
    expect(await client.leases.keepAlive("1")).to.have.property("id", "1");

    expect(await endOf(client.put("late", "x", { timeoutMs: 20 }))).to.include({
      code: "TIMEOUT",
      outcome: "not-applied",
      message: 'put("late"): timed out before the request was sent: 128 other calls of this client were in flight',
    });
    const reason = new Error("not needed any more");
    expect(await endOf(client.put("unwanted", "x", { signal: AbortSignal.abort(reason) }))).to.equal(reason);
    const cancellation = new AbortController();
    const ended = endOf(client.put("unwanted", "x", { signal: cancellation.signal }));
    cancellation.abort(reason);
    expect(await ended).to.equal(reason);

    const last = endOf(client.put("last", "x"));
    client.close();
    expect(await last).to.include({ code: "UNREACHABLE", outcome: "not-applied" });
    expect(await first[0]).to.include({ code: "CONNECTION_LOST", outcome: "unknown" });
    expect(await first[0])
      .to.have.property("message")
      .that.matches(/^put\("0"\): http:.*: this client is closed$/);
    await Promise.all(first);
    expect(node.requests.filter(({ method }) => method === "PUT")).to.have.length(callsMax);
  });
});
