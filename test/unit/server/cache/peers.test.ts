/**
 * @module
 * Cache groups on several nodes: owners, hot copies, unresponsive members, and cluster-wide invalidation.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ClientRequest } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { ownerOf } from "../../../../src/base/cache/owners.ts";
import { NodeCallers } from "../../../../src/base/tls/node-callers.ts";
import { silenceMs } from "../../../../src/server/cache/peers.ts";
import { makeCa, makeNodeCertificate } from "../../../support/certificates.ts";
import { type FakeClock, fakeClocks } from "../../../support/fake-clock.ts";
import { problemOf } from "../../../support/server/client.ts";
import { until, untilTrue } from "../../../support/until.ts";
import type { MockServer } from "./mock-server.ts";
import { CacheCluster, type CacheNode } from "./support.ts";

/** Counts the keep-alives that this process's requests receive, from construction on. */
class KeepAlives implements Disposable {
  #received = 0;

  constructor() {
    subscribe("http.client.request.start", this.#onStart);
  }

  /** Advances the clock in steps, and waits for a keep-alive after each. */
  async pass(clock: FakeClock, ms: number): Promise<void> {
    const stepMs = silenceMs / 2;
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      const before = this.#received;
      clock.tick(stepMs);
      await untilTrue(`a sign of life after ${passedMs + stepMs} ms`, () => this.#received > before);
    }
  }

  [Symbol.dispose](): void {
    unsubscribe("http.client.request.start", this.#onStart);
  }

  readonly #onStart = (message: unknown): void => {
    const { request } = message as { readonly request: ClientRequest };
    request.on("information", () => this.#received++);
  };
}

describe("http: cache groups of several nodes", () => {
  const fakeClock = fakeClocks();
  let cluster: CacheCluster;
  let first: CacheNode;
  let second: CacheNode;
  let origin: MockServer;

  beforeEach(async () => {
    cluster = new CacheCluster();
    origin = await cluster.addOrigin();
    const { url } = origin;
    [first, second] = [await cluster.addNode({ cacheOrigins: [url] }), await cluster.addNode({ cacheOrigins: [url] })];
    cluster.documents.put("g", { source: { origin: { url } } });
  });

  afterEach(() => cluster.close());

  function keysOf(id: string): string[] {
    return Array.from({ length: 100 }, (_, at) => `k${at}`).filter((key) => ownerOf(key, cluster.members)?.id === id);
  }

  it("lets the owner load, and caches a key that is requested again", async () => {
    const key = cluster.keyOf("n2");
    for (let time = 0; time < 4; time++) expect(await first.text(`g/${key}`)).to.equal(`value of /${key}`);
    expect(origin.requestedPaths).to.have.length(1);
    expect(await first.counts("g")).to.include({ hits: 2, misses: 2, loads: 0, peerLoads: 2, entries: 1 });
    expect(await second.counts("g")).to.include({ hits: 0, misses: 0, loads: 1, entries: 1 });
  });

  it("passes on the error of the owner's source, without querying the source again", async () => {
    origin.handler = (_, response) => response.writeHead(500).end();
    const problem = problemOf(await first.get(`g/${cluster.keyOf("n2")}`));
    expect([problem.code, problem.detail]).to.deep.equal(["SOURCE_FAILED", "the origin responded with 500"]);
    origin.handler = (_, response) => response.writeHead(404).end();
    expect((await first.get(`g/${cluster.keyOf("n2")}`)).status).to.equal(404);
    expect(origin.requestedPaths).to.have.length(2);
  });

  it("waits for an owner with a slow source as long as it sends keep-alives", async () => {
    const key = cluster.keyOf("n2");
    const clock = fakeClock();
    using signs = new KeepAlives();
    const held = origin.hold();
    const text = first.text(`g/${key}`);
    await untilTrue("the owner's load", () => held.length === 1);
    await signs.pass(clock, 3 * silenceMs);
    held[0]?.end("slow");
    expect(await text).to.equal("slow");
    expect(origin.requestedPaths).to.have.length(1);
    expect(await first.counts("g")).to.include({ loads: 0, peerErrors: 0 });
  });

  it("never forwards another node's request", async () => {
    const key = cluster.keyOf("n2");
    expect((await first.get(`g/${key}`, { "balsa-cache-peer": "n2" })).status).to.equal(200);
    expect(await first.counts("g")).to.include({ loads: 1, peerLoads: 0, hits: 0, misses: 0 });
    expect(await second.counts("g")).to.include({ loads: 0 });
  });

  it("does not deadlock when two nodes each consider the other the owner", async () => {
    const key = cluster.keyOf("n2");
    second.backend.members = () => cluster.members.filter(({ id }) => id === "n1");
    expect(await Promise.all([first.text(`g/${key}`), second.text(`g/${key}`)])).to.deep.equal([
      `value of /${key}`,
      `value of /${key}`,
    ]);
  });

  it("skips a frozen owner, and sends it no more requests", async () => {
    const frozen = await cluster.addFrozen("n3");
    const key = cluster.keyOf("n3");
    const clock = fakeClock();
    const text = first.text(`g/${key}`);
    await untilTrue("a request to the owner", () => frozen.requestedPaths.length === 1);
    clock.tick(999);
    expect(await first.counts("g")).to.include({ loads: 0, peerErrors: 0 });
    clock.tick(1);
    expect(await text).to.equal(`value of /${key}`);
    expect(await first.counts("g")).to.include({ loads: 1, peerErrors: 1 });
    // The clock stands still: a read that waited for the owner again would never end.
    const other = keysOf("n3").find((each) => each !== key);
    expect(await first.text(`g/${other}`)).to.equal(`value of /${other}`);
    expect(frozen.requestedPaths.filter((path) => path !== "/livez")).to.deep.equal([`/_geecache/g/${key}`]);
  });

  it("skips a stopped owner at once", async () => {
    const key = cluster.keyOf("n2");
    await second.server.stop(100);
    expect(await first.text(`g/${key}`)).to.equal(`value of /${key}`);
    expect(await first.counts("g")).to.include({ loads: 1, peerErrors: 1 });
  });

  it("invalidates a key on all nodes", async () => {
    const key = cluster.keyOf("n2");
    for (let time = 0; time < 3; time++) await first.get(`g/${key}`);
    origin.handler = (_, response) => response.end("new");
    expect((await second.forget(`g/${key}`)).status).to.equal(204);
    expect(await first.text(`g/${key}`)).to.equal("new");
    expect(await second.text(`g/${key}`)).to.equal("new");
  });

  it("invalidates a key although a member has stopped", async () => {
    await second.server.stop(100);
    expect((await first.forget("g/a")).status).to.equal(204);
  });

  it("names the members that may still cache a key", async () => {
    await cluster.addFrozen("n3");
    const problem = problemOf(await first.forget("g/a"));
    expect([problem.status, problem.code]).to.deep.equal([504, "TIMEOUT"]);
    expect(problem.detail).to.match(/^n3 /);
  });

  it("sends missed invalidations to a returning member before any other request", async () => {
    const away = await cluster.addFrozen("n3");
    const key = cluster.keyOf("n3");
    for (const each of [key, "other"]) expect((await first.forget(`g/${each}`)).status).to.equal(504);
    const received: string[] = [];
    away.handler = ({ method, url }, response) => {
      received.push(`${method} ${url}`);
      response.writeHead(method === "DELETE" ? 204 : 200).end();
    };
    const isRequested = (): boolean => received.some((line) => line.startsWith("GET /_geecache"));
    for (let at = 0; !isRequested(); at++) await first.get(`g/later-${at}`);
    expect(received.slice(0, 3)).to.deep.equal([
      "GET /livez",
      `DELETE /_geecache/g/${key}`,
      "DELETE /_geecache/g/other",
    ]);
  });

  it("queues many slow loads for a connection, without treating their owner as dead", async () => {
    const third = await cluster.addNode({ cacheOrigins: [origin.url], cacheConnectionsMax: 2 });
    const owned = keysOf("n1").slice(0, 6);
    const clock = fakeClock();
    using signs = new KeepAlives();
    const held = origin.hold();
    const texts = Promise.all(owned.map((key) => third.text(`g/${key}`)));
    await until("six reads", async () => ((await third.counts("g")).misses === 6 ? true : undefined));
    // One connection is for members. The last read waits for it much longer than the owner's silence timeout.
    for (let loads = 1; loads <= owned.length; loads++) {
      await untilTrue(`${loads} loads`, () => held.length >= loads);
      await signs.pass(clock, silenceMs / 2);
      expect(held).to.have.length(loads);
      held.at(-1)?.end("slow");
    }
    expect(await texts).to.deep.equal(owned.map(() => "slow"));
    expect(await third.counts("g")).to.include({ loads: 0, peerLoads: 6, peerErrors: 0 });
  });

  it("forwards the caller's token", async () => {
    const seen: (string | undefined)[] = [];
    await cluster.addMock("n3", ({ headers }, response) => {
      seen.push(headers.authorization);
      response.end("owned");
    });
    expect((await first.get(`g/${cluster.keyOf("n3")}`, { authorization: "Bearer x" })).body.toString()).to.equal(
      "owned",
    );
    expect(seen).to.deep.equal(["Bearer x"]);
  });

  it("uses TLS if the nodes have it, and presents this node's certificate", async () => {
    const nodes = makeCa("nodes");
    const [own, other] = [makeNodeCertificate(nodes, "n1"), makeNodeCertificate(nodes, "n3")];
    const callers = new NodeCallers(nodes.cert);
    const options = { cert: other.cert, key: other.key, ca: nodes.cert, requestCert: true, rejectUnauthorized: false };
    const secure = createServer(options, ({ socket }, response) => response.end(`asked by ${callers.idOf(socket)}`));
    await new Promise<void>((resolve) => {
      secure.listen(0, "127.0.0.1", resolve);
    });
    const { port } = secure.address() as AddressInfo;
    cluster.members.push({ id: "n3", httpAddr: `127.0.0.1:${port}` });
    first.backend.tls = { mode: "both", credentials: { cert: own.cert, key: own.key, ca: nodes.cert } };
    expect(await first.text(`g/${cluster.keyOf("n3")}`)).to.equal("asked by n1");
    // This also works with members that have no TLS yet.
    expect(await first.text(`g/${cluster.keyOf("n2")}`)).to.match(/^value of/);
    expect(await first.counts("g")).to.include({ loads: 0, peerLoads: 2 });
    secure.close();
    secure.closeAllConnections();
  });
});
