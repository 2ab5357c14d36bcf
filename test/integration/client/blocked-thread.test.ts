/**
 * @module
 * A node's threads respond while the thread of its client is blocked for longer than every timeout.
 */

import { setImmediate as nextIteration } from "node:timers/promises";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { BalsaClient as FetchClient } from "../../../src/client/fetch-client.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import type { BalsaNode } from "../../../src/cluster/options/options.ts";
import { startNode } from "../../../src/index.ts";

function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

describe("a client whose thread was blocked", () => {
  let node: BalsaNode;
  let overHttp: BalsaClient;
  let unconnected: BalsaClient;
  let overFetch: FetchClient;

  before(async () => {
    node = await startNode();
    await node.ready();
    const options = { endpoints: [node.httpUrl] };
    [overHttp, unconnected, overFetch] = [new BalsaClient(options), new BalsaClient(options), new FetchClient(options)];
  });

  after(async () => {
    for (const client of [overHttp, unconnected, overFetch]) client.close();
    await node.close();
  });

  it("gets its responses over every transport, and keeps its watch", async () => {
    const limits = { timeoutMs: 3_000 };
    const connections: boolean[] = [];
    const changes = overHttp.watch({ key: "last" }, { maxAgeMs: 3_000, onConnection: (is) => connections.push(is) });
    await changes.started;
    // Concurrent calls after the first travel in a batch.
    const clients = [overHttp, overHttp, overHttp, overFetch, node.client];
    const count = () => Promise.all(clients.map((client) => client.increment("count", 1, limits)));
    await count();

    const sent = [count(), overHttp.lock("job", limits, () => undefined)];
    for (let iteration = 0; iteration < 2; iteration++) await nextIteration();
    const connecting = unconnected.increment("count", 1, limits);
    await nextIteration();
    const unsent = count();
    block(6_500);
    await Promise.all([...sent, connecting, unsent]);

    expect(await overHttp.getText("count")).to.equal("16");
    await overHttp.put("last", "1");
    await changes.next();
    expect(connections).to.deep.equal([true]);
    await changes.return();
  });
});
