/**
 * @module
 * Calls that a node holds until something else happens do not block the call that makes it happen.
 */

import type { ServerResponse } from "node:http";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { type FakeNode, problem, startFakeNode } from "../../support/client/fake-node.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { untilTrue } from "../../support/until.ts";

const callsMax = 128;
const count = 150;

describe("a client with more waiting calls than it sends at once", () => {
  const useFakeClock = fakeClocks();
  let node: FakeNode;
  let client: BalsaClient;
  let held: ServerResponse[];

  beforeEach(async () => {
    held = [];
    node = await startFakeNode(({ path }, response) => {
      if (path === "/key/awaited") response.writeHead(204, { etag: '"9"', "balsa-revision": "9" }).end();
      else held.push(response);
    });
    client = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 60_000, repeatWrites: false });
  });

  afterEach(async () => {
    client.close();
    await node.close();
  });

  const waitingCalls: Readonly<Record<string, () => Promise<unknown>>> = {
    "reads with minRevision": () => client.get("a", { minRevision: 9 }),
    "transactions with minRevision": () => client.txn({ then: [{ get: { key: "a" } }] }, { minRevision: 9 }),
    "loads of a cache group": () => client.cache("g").get("a"),
    "changes of members": () => client.members.promote("n2"),
  };

  for (const [name, call] of Object.entries(waitingCalls)) {
    it(`writes at once beside ${name}, and sends the rest of them later`, async () => {
      const clock = useFakeClock();
      void Promise.allSettled(Array.from({ length: count }, call));
      await untilTrue("the first calls wait", () => held.length >= callsMax);
      expect(await client.put("awaited", "1")).to.include({ revision: 9 });
      expect(held).to.have.length(callsMax);
      clock.tick(250);
      await untilTrue("all calls wait", () => held.length === count);
    });
  }
});

describe("a client whose reads an overloaded node rejects", () => {
  const useFakeClock = fakeClocks();
  let node: FakeNode;
  let client: BalsaClient;
  let isStalled: boolean;

  beforeEach(async () => {
    isStalled = true;
    node = await startFakeNode(({ path }, response) => {
      if (isStalled && path.startsWith("/key/expired")) problem(response, 503, "OVERLOADED", "not-applied");
      else response.writeHead(200, { etag: '"9"', "balsa-revision": "9" }).end("value");
    });
    client = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 60_000 });
  });

  afterEach(async () => {
    client.close();
    await node.close();
  });

  it("reads other keys while those pause, and repeats them afterwards", async () => {
    const clock = useFakeClock();
    let served = 0;
    const reads = Array.from({ length: count }, () => client.getText("expired").finally(() => served++));
    expect(await client.getText("live")).to.equal("value");
    expect(served).to.equal(0);
    isStalled = false;
    await untilTrue("all reads are repeated", () => {
      clock.tick(100);
      return served === count;
    });
    expect(new Set(await Promise.all(reads))).to.deep.equal(new Set(["value"]));
  });
});
