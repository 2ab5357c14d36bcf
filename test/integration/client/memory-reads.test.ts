/**
 * @module
 * While a node is the only member, its program's repeated gets come from memory, and are as current as any others.
 */

import { mock } from "node:test";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { secondaryStorage } from "../../../src/adapters/better-auth/index.ts";
import { Entries } from "../../../src/adapters/entries.ts";
import { BalsaClient, type KeyValue } from "../../../src/client/index.ts";
import type { RunningNode } from "../../../src/cluster/running-node.ts";
import { startNode } from "../../../src/index.ts";
import { failureOf, until } from "../../support/until.ts";

describe("repeated gets at the only member", () => {
  let node: RunningNode;
  let client: BalsaClient;
  let overHttp: BalsaClient;

  before(async () => {
    node = (await startNode()) as RunningNode;
    await node.ready();
    client = node.client;
    overHttp = new BalsaClient({ endpoints: [node.httpUrl] });
  });

  after(async () => {
    overHttp.close();
    await node.close();
  });

  async function hitsDuring(work: () => Promise<unknown>): Promise<number> {
    const hits = node.counters.get("memoryReads");
    await work();
    return node.counters.get("memoryReads") - hits;
  }

  async function untilCached(read: () => Promise<unknown>): Promise<void> {
    await until("a read comes from memory", async () => (await hitsDuring(read)) > 0 || undefined);
  }

  const cache = (key: string): Promise<void> => untilCached(() => client.get(key));
  const stored = (found: KeyValue | undefined): unknown => found && { ...found, revision: 0 };

  it("equal the node's responses, need no message, and count in the metrics", async () => {
    await overHttp.put("same/bytes", Uint8Array.of(0, 200, 255), { expires: "1h" });
    await overHttp.put("same/ä. %41", "");
    for (const key of ["same/bytes", "same/ä. %41", "same/missing"]) {
      await cache(key);
      await overHttp.put("same/other", key);
      const frames = node.counters.get("main>ingress:sent");
      const found = await client.get(key);
      expect(node.counters.get("main>ingress:sent")).to.equal(frames);
      expect(found).to.eql(await overHttp.get(key));
      expect(client.revision).to.equal(overHttp.revision);
    }
    const metrics = await (await fetch(`${node.httpUrl}/metrics`)).text();
    expect(metrics).to.contain(`\nbalsa_memory_reads_total ${node.counters.get("memoryReads")}\n`);
  });

  it("see each kind of change by another client", async () => {
    const key = "changed/ä";
    const changes: readonly ((lease: string) => Promise<unknown>)[] = [
      () => overHttp.put(key, "2"),
      () => overHttp.increment(key),
      () => overHttp.putAll({ [key]: "3" }),
      () => overHttp.txn({ then: [{ put: { key, value: "4" } }] }),
      () => overHttp.put(key, new Uint8Array(300_000)),
      () => overHttp.delete(key),
      () => overHttp.deleteRange({ prefix: "changed/" }),
      (lease) => overHttp.leases.revoke(lease),
    ];
    for (const change of changes) {
      const { id } = await overHttp.leases.grant("1h");
      await overHttp.put(key, "1", { lease: id });
      await cache(key);
      await change(id);
      expect(stored(await client.get(key)), String(change)).to.eql(stored(await overHttp.get(key)));
    }
  });

  it("take the program's own puts of text, with their expiry", async () => {
    await cache("own/other");
    await client.put("own", "ä", { expires: "1h" });
    expect(await hitsDuring(async () => expect(await client.get("own")).to.eql(await overHttp.get("own")))).to.equal(1);
    await client.put("own", "b", { keepExpiry: true });
    expect(await client.get("own")).to.eql(await overHttp.get("own"));
    await client.put("own", "leased", { ttl: "1h" });
    expect(await client.get("own")).to.eql(await overHttp.get("own"));
    await client.put("own", "c", { idempotencyKey: "own" });
    await overHttp.put("own", "d");
    await client.put("own", "c", { idempotencyKey: "own" });
    expect(await client.getText("own")).to.equal("d");
  });

  it("share no memory with their callers", async () => {
    await client.put("shared", "abc", { expires: "1h" });
    const expected = await overHttp.get("shared");
    for (let reads = 0; reads < 3; reads++) {
      const found = await client.get("shared");
      expect(found).to.eql(expected);
      found?.value.fill(0);
      found?.expires?.setTime(0);
    }
  });

  it("yield to timers, and ignore a fake date", async () => {
    await client.put("polled", "1", { expires: "1h" });
    await cache("polled");
    setTimeout(() => void overHttp.put("polled", "2", { expires: "1h" }));
    while ((await client.getText("polled")) === "1");
    mock.timers.enable({ apis: ["Date"], now: Date.now() + 7_200_000 });
    expect(await hitsDuring(() => client.get("polled")).finally(() => mock.timers.reset())).to.equal(1);
  });

  it("keep the options and the failures of a get", async () => {
    const { revision } = await client.put("options", "1");
    await client.put("options", "2");
    await cache("options");
    expect(await client.getText("options", { revision })).to.equal("1");
    expect(await hitsDuring(() => client.get("options", { minRevision: revision }))).to.equal(0);
    expect(await hitsDuring(() => client.getItem("options"))).to.equal(0);
    expect(await failureOf(client.get("options", { timeoutMs: 0 }))).to.be.instanceOf(RangeError);
    const signal = AbortSignal.abort();
    expect(await failureOf(client.get("options", { signal }))).to.equal(signal.reason);
    const closed = node.makeClient();
    await closed.get("options");
    closed.close();
    expect(await failureOf(closed.get("options"))).to.be.instanceOf(Error);
  });

  it("serve Better Auth, and the entries of sessions and of both versions of keyv", async () => {
    const auth = secondaryStorage(client);
    await auth.set("token", "user", 3_600);
    await untilCached(async () => expect(await auth.get("token")).to.equal("user"));
    for (const entries of [new Entries(client, "plain/"), new Entries(client, "moved/", () => ["former"])]) {
      await entries.put({ name: "a", value: 1 });
      await untilCached(async () => expect(await entries.get("a")).to.include({ value: 1 }));
    }
  });

  it("pause while there is a second member, and end with the node", async () => {
    await client.put("joined", "1", { idempotencyKey: "joined" });
    await cache("joined");
    await using second = (await startNode({
      id: "second",
      begin: { kind: "join", url: node.httpUrl, learner: true },
    })) as RunningNode;
    await second.ready();
    await second.client.put("joined", "2");
    expect(await hitsDuring(async () => expect(await client.getText("joined")).to.equal("2"))).to.equal(0);
    await second.client.put("joined", "3");
    await client.members.remove("second");
    await cache("joined");
    await client.put("joined", "1", { idempotencyKey: "joined" });
    expect(await client.getText("joined")).to.equal("3");

    await using last = (await startNode()) as RunningNode;
    await last.ready();
    await using survivor = last.makeClient();
    await until(
      "it is cached",
      async () => (await survivor.get("a")) ?? (last.counters.get("memoryReads") || undefined),
    );
    await last.crash("store");
    expect(await failureOf(survivor.get("a", { timeoutMs: 50 }))).to.be.instanceOf(Error);
  });
});
