/**
 * @module
 * Connections to a host that has vanished: they stay open, and no response comes. The sockets are real, the time is not.
 */

import type { ServerResponse } from "node:http";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { createCa, issueNode } from "../../../../src/base/tls/certificate-authority.ts";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import { FetchTransport } from "../../../../src/client/transport/fetch-transport.ts";
import { NodeTransport } from "../../../../src/client/transport/node-transport.ts";
import type { Transport, TransportRequest } from "../../../../src/client/transport/transport.ts";
import { ManualClock } from "../../../../src/testing/manual-clock.ts";
import { type FakeTls, problem, respondJson, startFakeNode } from "../../../support/client/fake-node.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";

const granted = { id: "7", ttlMs: 1_000 };

describe("a client with silent connections", () => {
  const open: { close(): unknown }[] = [];
  let clock: ManualClock;

  beforeEach(() => {
    clock = new ManualClock(0);
  });
  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });

  /** After `vanish`, only new connections get responses, as behind a Service. After `hang`, none do. */
  async function startHost(tls?: FakeTls) {
    const sockets = new Set<unknown>();
    const held: ServerResponse[] = [];
    let silent = new Set<unknown>();
    let isHung = false;
    const node = await startFakeNode(({ path }, response) => {
      sockets.add(response.socket);
      if (isHung || silent.has(response.socket)) held.push(response);
      else respondJson(response, path === "/lease" ? 201 : 200, granted);
    }, tls);
    open.push(node);
    return {
      endpoint: node.endpoint,
      held,
      vanish: () => (silent = new Set(sockets)),
      hang: () => (isHung = true),
      untilHeld: (count: number) => untilTrue(`${count} requests are held`, () => held.length >= count),
    };
  }

  function clientOf(hosts: readonly { endpoint: string }[], transport: Transport = new NodeTransport()): BalsaClient {
    const options = { endpoints: hosts.map(({ endpoint }) => endpoint), repeatWrites: false };
    const client = new BalsaClient(options, Object.assign(transport, { clock }));
    open.push(client);
    return client;
  }

  async function fillPool(client: BalsaClient, count: number): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => client.leases.keepAlive("7")));
    await clock.settle();
  }

  for (const { ttlMs, hedgeMs, isSecure } of [
    { ttlMs: 1_000, hedgeMs: 94, isSecure: false },
    { ttlMs: 30_000, hedgeMs: 1_000, isSecure: true },
  ]) {
    it(`keeps a lease of ${ttlMs} ms at one endpoint with a full pool${isSecure ? ", over TLS" : ""}`, async () => {
      const ca = await createCa({});
      const { certificate: cert, key } = await issueNode(ca, { id: "n1", hosts: ["127.0.0.1"] });
      const host = await startHost(isSecure ? { cert, key } : undefined);
      const client = clientOf([host], new NodeTransport({}, { ca: ca.certificate }));
      const lease = await client.leases.hold(ttlMs);
      await fillPool(client, 10);
      host.vanish();
      await clock.advance(ttlMs / 4);
      await host.untilHeld(1);
      await clock.advance(hedgeMs);
      await untilTrue("the lease is renewed", () => lease.remainingMs === ttlMs - hedgeMs);
      await untilTrue("the silent request is cancelled", () => host.held.every(({ destroyed }) => destroyed));
      await clock.advance(ttlMs / 4 - hedgeMs);
      await untilTrue("the next keep-alive is on time", () => lease.remainingMs === ttlMs);
    });
  }

  it("keeps the shortest lease at the next endpoint, and stays there", async () => {
    const first = await startHost();
    const client = clientOf([first, await startHost()]);
    const lease = await client.leases.hold(1_000);
    first.hang();
    await clock.advance(250);
    await first.untilHeld(1);
    await clock.advance(94);
    await untilTrue("the lease is renewed", () => lease.remainingMs === 1_000 - 94);
    await client.leases.keepAlive("7");
    expect(first.held).to.have.length(1);
  });

  it("gets past the pooled connections of fetch, one by one", async () => {
    const host = await startHost();
    const client = clientOf([host], new FetchTransport());
    await fillPool(client, 6);
    host.vanish();
    let isRenewed = false;
    const renewal = client.leases.keepAlive("7").finally(() => (isRenewed = true));
    for (let sent = 1; !isRenewed; sent++) {
      await untilTrue("the request has arrived", () => isRenewed || host.held.length === sent);
      await clock.advance(625);
    }
    expect(await renewal).to.deep.equal(granted);
  });

  for (const [index, name] of ["keep-alive", "first hedge"].entries()) {
    it(`accepts a late response to the ${name}, although another hedge has failed`, async () => {
      const host = await startHost();
      host.hang();
      const renewal = clientOf([host]).leases.keepAlive("7");
      for (let sent = 1; sent <= 8; sent++) {
        await host.untilHeld(sent);
        if (sent === 3) problem(host.held[2] ?? expect.fail(), 503, "OVERLOADED", "not-applied");
        await clock.advance(625);
      }
      respondJson(host.held[index] ?? expect.fail(), 200, granted);
      expect(await renewal).to.deep.equal(granted);
    });
  }

  it("does not repeat a write without a request id, and sends the next call on a new connection", async () => {
    const host = await startHost();
    const client = clientOf([host]);
    await fillPool(client, 3);
    // Key requests have a pool of their own. The host's response lacks a revision.
    await failureOf(client.get("a"));
    host.vanish();
    const failure = failureOf(client.put("a", "1"));
    await host.untilHeld(1);
    await clock.advance(5_500);
    expect(await failure).to.include({ code: "TIMEOUT", outcome: "unknown" });
    expect(await client.leases.grant("1s")).to.deep.equal(granted);
    expect(host.held).to.have.length(1);
  });

  for (const { calls, hedges } of [
    { calls: 1, hedges: 3 },
    { calls: 150, hedges: 128 },
  ]) {
    it(`has at most ${hedges} hedges in flight for ${calls} of its calls, and none after an abort`, async () => {
      const inFlight = new Set<TransportRequest>();
      const request = (sent: TransportRequest): Promise<never> =>
        new Promise((_, reject) => {
          inFlight.add(sent);
          sent.cancellation.onEnd(() => inFlight.delete(sent) && reject(sent.cancellation.reason));
        });
      const client = clientOf([{ endpoint: "localhost" }], { protocols: ["http:"], request, close: () => undefined });
      const controller = new AbortController();
      const { signal } = controller;
      const failures = Array.from({ length: calls }, () => failureOf(client.leases.keepAlive("7", { signal })));
      await clock.advance(4_000);
      expect(inFlight.size).to.equal(calls + hedges);
      controller.abort();
      for (const failure of failures) expect(await failure).to.equal(signal.reason);
      await clock.advance(900);
      expect(inFlight.size).to.equal(0);
    });
  }
});
