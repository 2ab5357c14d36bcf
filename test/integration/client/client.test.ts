/**
 * @module
 * The client against three nodes in this process: the portable tests, and calls during node failures.
 */

import { expect } from "chai";
import { after, afterEach, before, describe, it } from "mocha";
import { textOf } from "../../../src/base/bytes.ts";
import { BalsaClient, type ClientOptions } from "../../../src/client/balsa-client.ts";
import { BalsaClient as FetchClient } from "../../../src/client/fetch-client.ts";
import type { StoreClient } from "../../../src/client/store-client.ts";
import { makeLocalClient } from "../../../src/cluster/host/local-access.ts";
import type { Cluster } from "../../../src/cluster/options/cluster-options.ts";
import type { RunningNode } from "../../../src/cluster/running-node.ts";
import { startCluster } from "../../../src/index.ts";
import { until, untilTrue } from "../../support/until.ts";
import { describeClient } from "./portable/suite.ts";

describe("the client of three nodes", () => {
  let cluster: Cluster;
  let client: BalsaClient;
  let token: string;

  before(async () => {
    cluster = await startCluster({ nodes: 3, tokens: "required" });
    ({ token } = await cluster.client.tokens.create("tests", { admin: true }));
    client = new BalsaClient({ endpoints: cluster.nodes.map(({ httpUrl }) => httpUrl), token, timeoutMs: 10_000 });
  });

  after(async () => {
    client.close();
    await cluster.close();
  });

  const overHttp = (options: ClientOptions): StoreClient => new BalsaClient(options);
  const overFetch = (options: ClientOptions): StoreClient => new FetchClient(options);
  const overPorts = (options: ClientOptions): StoreClient =>
    makeLocalClient(
      options,
      ({ origin }) => (cluster.nodes.find((node) => node.httpUrl === origin) as RunningNode).messagePort,
    );

  for (const { name, title, create, isNarrow } of [
    { name: "node", title: "over node:http, as an admin", create: overHttp, isNarrow: false },
    { name: "fetch", title: "over fetch, with narrow tokens", create: overFetch, isNarrow: true },
    { name: "port", title: "over the nodes' message ports, with narrow tokens", create: overPorts, isNarrow: true },
  ]) {
    describe(title, () => {
      const clients: StoreClient[] = [];
      let connected = 0;

      afterEach(() => {
        for (const each of clients.splice(0)) each.close();
      });

      describeClient({
        name,
        admin: () => client,
        async connect(...prefixes) {
          const rights = { read: prefixes, write: prefixes };
          const own = isNarrow ? (await client.tokens.create(`${name}-${++connected}`, rights)).token : token;
          const endpoints = cluster.nodes.map(({ httpUrl }) => httpUrl);
          const created = create({ endpoints, token: own, timeoutMs: 10_000 });
          clients.push(created);
          return created;
        },
        now: () => Date.now(),
        until: async (what, condition) => {
          await until(what, async () => (await condition()) || undefined);
        },
      });
    });
  }

  it("applies every increment once while leaders crash, and a watch sees each of them once", async () => {
    const counters = Array.from({ length: 4 }, (_, at) => `counter-${at}`);
    const { revision: since } = await client.listPage({ prefix: "" }, { limit: 1 });
    const seen = new Map<string, number>();
    const cancellation = new AbortController();
    const watching = (async (): Promise<void> => {
      for await (const change of client.watch({ prefix: "counter-" }, { since, signal: cancellation.signal })) {
        const key = textOf(change.key);
        if (change.kind === "put") expect(change.item.version, key).to.equal((seen.get(key) ?? 0) + 1);
        seen.set(key, (seen.get(key) ?? 0) + 1);
      }
    })().catch((cause: unknown) => cause);
    let stopping = false;
    const done = counters.map(async (key) => {
      let count = 0;
      let condition: "absent" | { modRevision: number } = "absent";
      while (!stopping) {
        const { modRevision } = await client.put(key, String(count + 1), { condition, timeoutMs: 20_000 });
        condition = { modRevision };
        count += 1;
      }
      return count;
    });
    for (let crashes = 0; crashes < 2; crashes++) {
      const before = client.revision;
      await untilTrue("the counters to go on", () => client.revision > before + 100);
      const { id } = await cluster.leader();
      await cluster.node(id).crash();
      await cluster.restart(id);
    }
    stopping = true;
    const counts = await Promise.all(done);
    for (const [at, key] of counters.entries()) {
      const item = await client.getItem(key);
      expect(item?.version, key).to.equal(counts[at]);
      expect(textOf(item?.value ?? new Uint8Array(0)), key).to.equal(String(counts[at]));
    }
    await untilTrue("the watch to have seen all", () => counters.every((key, at) => seen.get(key) === counts[at]));
    const reason = new Error("seen");
    cancellation.abort(reason);
    expect(await watching).to.equal(reason);
  });

  it("never goes back in time in a session, on whatever node", async () => {
    for (const { httpUrl } of cluster.nodes) {
      await using session = new BalsaClient({ endpoints: [httpUrl], token, session: true });
      const { revision } = await session.put("session", httpUrl);
      await using other = new BalsaClient({ endpoints: cluster.nodes.map((node) => node.httpUrl), token });
      for (const level of ["stale", "linearizable"] as const) {
        expect(await other.getText("session", { level, minRevision: revision })).to.equal(httpUrl);
      }
      expect(await session.getText("session", { level: "stale" })).to.equal(httpUrl);
    }
  });
});
