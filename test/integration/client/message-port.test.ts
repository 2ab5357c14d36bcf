/**
 * @module
 * The clients of a program call the node in its process over a message port, and go on over the network without it.
 */

import { execFileSync } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import { makeClusterClient } from "../../../src/auto/client.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import type { NodeOptions } from "../../../src/cluster/options/options.ts";
import type { RunningNode } from "../../../src/cluster/running-node.ts";
import { BalsaError, startCluster, startNode } from "../../../src/index.ts";
import { backlogBytesMax } from "../../../src/server/service/relay/streams.ts";
import { everyCall, writeKeys } from "../../support/client/every-call.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { failureOf, until } from "../../support/until.ts";

/** The key requests that this thread sends over HTTP during `work`. */
async function httpRequestsDuring(work: () => Promise<unknown>): Promise<number> {
  let requests = 0;
  const count = (message: unknown): void => {
    if (/^\/(?:key|batch|channel|increment|txn)/.test((message as { request: { path: string } }).request.path))
      requests++;
  };
  subscribe("http.client.request.start", count);
  try {
    await work();
  } finally {
    unsubscribe("http.client.request.start", count);
  }
  return requests;
}

function eventually(what: string, condition: () => Promise<boolean>): Promise<true> {
  return until(what, async () => (await condition()) || undefined);
}

async function metricOf({ httpUrl }: RunningNode, series: string): Promise<number> {
  const lines = (await (await fetch(`${httpUrl}/metrics`)).text()).split("\n");
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length) ?? 0);
}

describe("the message port to a node in this process", () => {
  let node: RunningNode;
  let overHttp: BalsaClient;

  before(async () => {
    node = (await startNode()) as RunningNode;
    await node.ready();
    overHttp = new BalsaClient({ endpoints: [node.httpUrl] });
    await writeKeys(node.client);
  });

  after(async () => {
    overHttp.close();
    await node.close();
  });

  it("carries the calls of one event-loop iteration in one frame, and the metrics count each", async () => {
    const series = 'balsa_http_requests_total{method="PUT",status="2xx"}';
    const [puts, frames] = [await metricOf(node, series), node.counters.get("main>ingress:sent")];
    const putAll = () => Promise.all(Array.from({ length: 50 }, () => node.client.put("small", "value")));
    expect(await httpRequestsDuring(putAll)).to.equal(0);
    expect(node.counters.get("main>ingress:sent") - frames).to.equal(1);
    expect((await metricOf(node, series)) - puts).to.equal(50);
    expect(await httpRequestsDuring(() => overHttp.get("small"))).to.equal(1);
  });

  it("returns long responses whole, and leaves large bodies to the network", async () => {
    const value = new Random(1).bytes(1_000_000);
    expect(await httpRequestsDuring(() => node.client.put("long/value", value))).to.equal(1);
    const read = async (client: BalsaClient) => [
      await client.get("long/value"),
      (await client.listPage({ prefix: "l" })).items,
    ];
    const expected = await read(overHttp);
    expect(await httpRequestsDuring(async () => expect(await read(node.client)).to.eql(expected))).to.equal(0);
  });

  describe("with relayed messages", () => {
    const text = "x".repeat(200_000);
    /** Twice the backlog at which a node drops a subscriber. */
    const count = Math.ceil((2 * backlogBytesMax) / text.length);

    it("carries any amount to a subscriber that reads", async () => {
      await using client = node.makeClient();
      const seen: unknown[] = [];
      const channel = client.channel<string>("read", { durable: false });
      const requests = await httpRequestsDuring(async () => {
        await channel.subscribe((value) => void seen.push(value.length), { onGap: () => void seen.push("gap") });
        for (let sent = 0; sent < count; sent++) await channel.publish(text);
      });
      await eventually("all have arrived", async () => seen.length >= count);
      expect(seen).to.eql(Array(count).fill(text.length));
      expect(requests).to.equal(0);
    });

    it("holds a bounded amount for a blocked thread, which then gets a gap", async () => {
      await using client = node.makeClient();
      const seen: unknown[] = [];
      const channel = client.channel<string>("blocked", { durable: false });
      await channel.subscribe(() => void seen.push("message"), { onGap: () => void seen.push("gap") });
      const publishAll = `
        const body = JSON.stringify(["x".repeat(${text.length})]);
        const url = "${node.httpUrl}/channel?key=balsa/channel/blocked/messages&publisher=p&number=";
        for (let number = 1; number <= ${count}; number++) await fetch(url + number, { method: "PUT", body });`;
      execFileSync(process.execPath, ["--input-type=module", "--eval", publishAll]);
      await eventually("the gap is reported", async () => seen.includes("gap"));
      expect(seen.indexOf("gap")).to.be.within(0, count / 2 + 3);
    });
  });

  it("fails as HTTP does", async () => {
    const calls = [
      (client: BalsaClient) => client.put("k".repeat(5_000), "1"),
      (client: BalsaClient) => client.put("k".repeat(50_000), "1"),
      (client: BalsaClient) => client.put("small", "1", { condition: "absent" }),
      (client: BalsaClient) => client.put("small", "1", { idempotencyKey: "a\nb" }),
      (client: BalsaClient) => client.put("small", new Uint8Array(20_000_000)),
      (client: BalsaClient) => client.increment("small"),
    ];
    for (const call of calls) {
      const [local, remote] = [await failureOf(call(node.client)), await failureOf(call(overHttp))];
      const { code, outcome, message } = remote as BalsaError;
      expect(local).to.include({ code, outcome, message });
    }
  });

  it("settles every kind of call that is aborted or closed at a random point, and leaves none at the node", async () => {
    const random = new Random(7);
    const reason = new Error("aborted by the app");
    const run = async (kind: string, round: number): Promise<unknown> => {
      await using client = node.makeClient();
      const interrupted = (async (iterations: number): Promise<void> => {
        for (let done = 0; done < iterations; done++) await new Promise(setImmediate);
      })(random.below(2 ** random.below(10)));
      const controller = new AbortController();
      const ended = interrupted.then(() => (round % 2 === 0 ? controller.abort(reason) : client.close()));
      const options = { signal: controller.signal, timeoutMs: 60_000 };
      const setup = { client, name: `${kind}-${round}`, options, ended, onError: () => undefined };
      return await everyCall[kind]?.(setup).catch((cause: unknown) => cause);
    };
    const results: unknown[] = [];
    for (let round = 0; round < 6; round++)
      results.push(...(await Promise.all(Object.keys(everyCall).map((kind) => run(kind, round)))));
    const errors = results.filter((result) => result instanceof Error && result !== reason);
    expect(errors.filter((error) => !(error instanceof BalsaError) || error.code === "INTERNAL")).to.eql([]);
    expect(results).to.include(reason);
    await eventually("no request waits", async () => (await metricOf(node, "balsa_pending_requests")) === 0);
  });

  it("cancels a waiting request at the node", async () => {
    const controller = new AbortController();
    const waiting = node.client.get("small", { minRevision: 1e9, timeoutMs: 60_000, signal: controller.signal });
    await eventually("it waits", async () => (await metricOf(node, "balsa_pending_requests")) === 1);
    controller.abort();
    expect(await failureOf(waiting)).to.equal(controller.signal.reason);
    await eventually("it is gone", async () => (await metricOf(node, "balsa_pending_requests")) === 0);
  });

  it("reports an unknown outcome for a write that a crash interrupts", async () => {
    const crashing = (await startNode()) as RunningNode;
    await crashing.ready();
    await using client = crashing.makeClient();
    await client.get("a");
    await crashing.stall("log", 60_000);
    const put = failureOf(client.put("a", "2", { timeoutMs: 60_000, idempotencyKey: "two" }));
    await eventually("it waits", async () => (await metricOf(crashing, "balsa_pending_requests")) === 1);
    await crashing.crash("ingress");
    expect(await failureOf(client.put("a", "3", { timeoutMs: 200 }))).to.include({ outcome: "not-applied" });
    client.close();
    expect(await put).to.include({ code: "CONNECTION_LOST", outcome: "unknown" });
  });
});

describe("the client of auto", () => {
  it("calls its own node over the port, as a holder of the secret", async () => {
    const instances = await Instances.create(1);
    try {
      const secret = `balsa-secret-${"ab".repeat(32)}`;
      const { client } = await instances.start(0, { peers: instances.addresses(0), expect: 1, secret });
      expect(await httpRequestsDuring(() => client.put("greeting", "hello"))).to.equal(0);
      await using remote = new BalsaClient({ endpoints: [instances.address(0)], secret });
      expect(await client.tokens.whoami()).to.eql(await remote.tokens.whoami());
    } finally {
      await instances.close();
    }
  });

  it("goes on over the network while its node is cut off, applies each write once, and returns", async () => {
    await using cluster = await startCluster({ nodes: 3 });
    const own = (await cluster.leader()) as RunningNode;
    await using client = await makeClusterClient({} as NodeOptions, {
      seedSource: () => cluster.nodes.map(({ httpUrl }) => httpUrl),
      localNode: () => ({ origin: own.httpUrl, port: own.messagePort }),
    });
    let increments = 0;
    const increment = async (): Promise<void> => {
      await Promise.all(Array.from({ length: 8 }, () => client.increment("count", 1, { timeoutMs: 20_000 })));
      increments += 8;
    };
    await eventually("it calls its own node", async () => (await httpRequestsDuring(increment)) === 0);

    const inFlight = increment();
    await cluster.partition([own.id]);
    expect(await httpRequestsDuring(increment)).to.be.above(0);
    await inFlight;
    await cluster.heal();
    await eventually("it is back at its own node", async () => (await httpRequestsDuring(increment)) === 0);
    expect(await client.getText("count")).to.equal(String(increments));
  });
});
