/**
 * @module
 * The option `followMembers`, against fake nodes whose members change.
 */

import type { ServerResponse } from "node:http";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaClient, type ClientOptions } from "../../../src/client/balsa-client.ts";
import { BalsaClient as FetchClient } from "../../../src/client/fetch-client.ts";
import { Endpoints } from "../../../src/client/transport/endpoints.ts";
import { NodeTransport } from "../../../src/client/transport/node-transport.ts";
import { type FakeNode, problem, respondJson, startFakeNode } from "../../support/client/fake-node.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { failureOf, until, untilTrue } from "../../support/until.ts";

interface FakeCluster {
  readonly id: string;
  members: readonly FakeNode[];
}

interface Member extends FakeNode {
  cluster: FakeCluster;
  hasLeader: boolean;
  /** The paths of the data requests that it has executed. */
  readonly executed: string[];
}

const hostOf = ({ endpoint }: FakeNode): string => new URL(endpoint).host;
const refreshesAt = ({ requests }: FakeNode): number =>
  requests.filter(({ path }) => path === "/cluster/endpoints").length;

function respondToData(path: string, { id }: FakeCluster, response: ServerResponse): void {
  if (!path.startsWith("/watch")) return void response.writeHead(200, { etag: '"1"', "balsa-revision": "9" }).end(id);
  response.writeHead(200, { "content-type": "text/event-stream", "balsa-revision": "9" }).flushHeaders();
}

describe("a client that follows the members", () => {
  const useFakeClock = fakeClocks();
  const open: { close(): unknown }[] = [];

  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });

  async function join(cluster: FakeCluster): Promise<Member> {
    const node = await startFakeNode(({ path, headers }, response) => {
      const { id, members } = member.cluster;
      response.setHeader("balsa-cluster-id", id);
      if ((headers["balsa-cluster-id"] ?? id) !== id) return problem(response, 410, "COMPACTED", "not-applied");
      if (!member.hasLeader) return problem(response, 503, "NO_LEADER", "not-applied");
      if (path === "/cluster/endpoints") return respondJson(response, 200, { endpoints: members.map(hostOf) });
      member.executed.push(path);
      respondToData(path, member.cluster, response);
    });
    const member: Member = { ...node, cluster, hasLeader: true, executed: [] };
    cluster.members = [...cluster.members, member];
    open.push(member);
    return member;
  }

  async function leave(member: Member): Promise<void> {
    member.cluster.members = member.cluster.members.filter((one) => one !== member);
    await member.close();
  }

  async function startPair(): Promise<[FakeCluster, Member, Member]> {
    const cluster: FakeCluster = { id: "ours", members: [] };
    return [cluster, await join(cluster), await join(cluster)];
  }

  function track<Client extends { close(): void }>(client: Client): Client {
    open.push(client);
    return client;
  }

  function optionsFor(seed: FakeNode): ClientOptions {
    return { endpoints: [seed.endpoint], followMembers: true };
  }

  async function untilKnows(client: Pick<BalsaClient, "endpoints">, { members }: FakeCluster): Promise<void> {
    const hosts = (): string[] => client.endpoints.map(({ host }) => host).sort();
    await untilTrue("the client knows the members", () => hosts().join() === members.map(hostOf).sort().join());
  }

  for (const [name, Client] of Object.entries({ "node:http": BalsaClient, fetch: FetchClient })) {
    it(`outlives every member that it started with, over ${name}`, async () => {
      const [cluster, first, second] = await startPair();
      const client = track(new Client({ ...optionsFor(first), token: "t" }));
      for (const old of [first, second]) {
        await untilKnows(client, cluster);
        await join(cluster);
        await leave(old);
        expect(await client.getText("a")).to.equal("ours");
      }
      const tokens = cluster.members.flatMap(({ requests }) => requests.map(({ headers }) => headers.authorization));
      expect(new Set(tokens)).to.deep.equal(new Set(["Bearer t"]));
    });

    it(`skips a member's address that has passed to another cluster, over ${name}`, async () => {
      const [cluster, first, second] = await startPair();
      const third = await join(cluster);
      const client = track(new Client(optionsFor(first)));
      await untilKnows(client, cluster);
      second.cluster = { id: "theirs", members: [second] };
      cluster.members = [third];
      await first.close();
      expect(await client.getText("a")).to.equal("ours");
      await untilKnows(client, cluster);
      expect(second.executed).to.deep.equal([]);
    });
  }

  it("refreshes on a timer while idle, and no longer once it is closed", async () => {
    const [cluster, first] = await startPair();
    const clock = useFakeClock();
    const client = track(new BalsaClient(optionsFor(first)));
    await untilKnows(client, cluster);
    await join(cluster);
    await untilTrue("the client knows the third member", () => {
      clock.tick(100);
      return client.endpoints.length === 3;
    });
    client.close();
    await untilTrue("no timer is left", () => clock.countTimers() === 0);
  });

  it("refreshes after a failure, long before its timer", async () => {
    const [cluster, first] = await startPair();
    const clock = useFakeClock();
    const client = track(new BalsaClient(optionsFor(first)));
    await untilKnows(client, cluster);
    await join(cluster);
    await leave(first);
    await client.get("a");
    clock.tick(100);
    await untilKnows(client, cluster);
  });

  it("has no timer that holds the process", async () => {
    const [cluster, first] = await startPair();
    const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
    await new Promise(setImmediate);
    const before = timers();
    await untilKnows(track(new BalsaClient(optionsFor(first))), cluster);
    await new Promise(setImmediate);
    expect(timers()).to.be.at.most(before);
  });

  it("resumes a watch at a member that it did not know at first", async () => {
    const [cluster, first, second] = await startPair();
    const client = track(new BalsaClient(optionsFor(first)));
    await client.watch({ key: "a" }).started;
    await untilKnows(client, cluster);
    const third = await join(cluster);
    await leave(first);
    await untilKnows(client, cluster);
    await leave(second);
    const { headers } = await until("the watch", () => third.requests.find(({ path }) => path.startsWith("/watch")));
    expect(headers).to.include({ "last-event-id": "9", "balsa-cluster-id": "ours" });
  });

  it("falls back to fresh seeds within one call when all members are gone", async () => {
    const [cluster, first, second] = await startPair();
    const seeds: string[] = [];
    const options = { ...optionsFor(first), token: "t" };
    const client = track(new BalsaClient(options, new NodeTransport(), { seedSource: () => seeds }));
    await untilKnows(client, cluster);
    await Promise.all([leave(first), leave(second)]);
    const [stranger, third] = [await join({ id: "theirs", members: [] }), await join(cluster)];
    seeds.push(stranger.endpoint, third.endpoint);
    expect(await client.getText("a")).to.equal("ours");
    expect(third.requests[0]?.headers.authorization).to.equal("Bearer t");
  });

  it("moves to another cluster only at a seed, and only when no node of its own is left", async () => {
    const [cluster, seed, second] = await startPair();
    const third = await join(cluster);
    const client = track(new BalsaClient(optionsFor(seed)));
    await untilKnows(client, cluster);
    const watch = client.watch({ key: "a" });
    await watch.started;
    seed.cluster = { id: "restored", members: [seed] };
    second.cluster = { id: "theirs", members: [second] };
    third.hasLeader = false;
    const reading = client.getText("a", { timeoutMs: 60_000 });
    await untilTrue("two refreshes have failed", () => refreshesAt(third) > 2);
    expect(client.endpoints).to.have.length(3);
    await third.close();
    expect(await reading).to.equal("restored");
    expect(await failureOf(watch.next())).to.include({ code: "COMPACTED" });
  });

  it("moves only to the successor that its instance names, since a seed's address may be reused", async () => {
    const [cluster, seed, second] = await startPair();
    let successorId = "ours";
    const hooks = { successorSource: async () => successorId };
    const client = track(new BalsaClient(optionsFor(seed), new NodeTransport(), hooks));
    await untilKnows(client, cluster);
    seed.cluster = { id: "theirs", members: [seed] };
    await second.close();
    const reading = client.getText("a", { timeoutMs: 60_000 });
    const before = refreshesAt(seed);
    await untilTrue("two more refreshes", () => refreshesAt(seed) > before + 2 || seed.executed.length > 0);
    expect(seed.executed).to.deep.equal([]);
    seed.cluster = { id: "recovered", members: [seed] };
    successorId = "recovered";
    expect(await reading).to.equal("recovered");
  });

  it("repeats a call that named the old cluster while the client moved to its successor", async () => {
    const [cluster, seed, second] = await startPair();
    const inner = new NodeTransport();
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    const transport = Object.assign(new NodeTransport(), {
      close: () => inner.close(),
      request: async (request: Parameters<NodeTransport["request"]>[0]) => {
        if (request.path !== "/key/held") return await inner.request(request);
        await released;
        return await inner.request({ ...request, endpoint: new URL(seed.endpoint) });
      },
    });
    const client = track(new BalsaClient(optionsFor(seed), transport));
    await untilKnows(client, cluster);
    const held = client.getText("held", { timeoutMs: 60_000 });
    seed.cluster = { id: "recovered", members: [seed] };
    await second.close();
    expect(await client.getText("other", { timeoutMs: 60_000 })).to.equal("recovered");
    release();
    expect(await held).to.equal("recovered");
  });

  it("keeps a seed that works although the members have other addresses", async () => {
    const [cluster, first, second] = await startPair();
    cluster.members = [second];
    await second.close();
    const client = track(new BalsaClient(optionsFor(first)));
    await untilTrue("the client has the list", () => client.endpoints.length === 2);
    expect(await client.getText("a")).to.equal("ours");
  });

  it("stays with its endpoints if it cannot list the members", async () => {
    const node = await startFakeNode(({ path }, response) => {
      if (path === "/cluster/endpoints") problem(response, 404, "NOT_FOUND", "not-applied");
      else respondToData(path, { id: "old", members: [] }, response);
    });
    const client = track(new BalsaClient(optionsFor(node)));
    open.push(node);
    await untilTrue("a refresh", () => refreshesAt(node) > 0);
    expect(await client.getText("a")).to.equal("old");
  });

  it("keeps the scheme, and keeps a token for loopback off the network", () => {
    const hrefsAfter = (seed: string): string[] => {
      const endpoints = new Endpoints([seed], ["http:", "https:"], { token: "t" });
      endpoints.replace("ours", endpoints.parse(seed), ["127.0.0.1:2", "n3.example:3"]);
      return endpoints.urls.slice(1).map(({ origin }) => origin);
    };
    expect(hrefsAfter("https://127.0.0.1:1")).to.deep.equal(["https://127.0.0.1:2", "https://n3.example:3"]);
    expect(hrefsAfter("127.0.0.1:1")).to.deep.equal(["http://127.0.0.1:2"]);
  });

  it("rejects the endpoint of a proxy, and a value that is no boolean", () => {
    for (const endpoint of ["127.0.0.1:1/staging", "user:password@127.0.0.1:1"])
      expect(() => new BalsaClient({ endpoints: [endpoint], followMembers: true })).to.throw(RangeError, "directly");
    const options = { endpoints: ["127.0.0.1:1"], followMembers: "yes" as never };
    expect(() => new BalsaClient(options)).to.throw(RangeError, "true or false");
  });
});
