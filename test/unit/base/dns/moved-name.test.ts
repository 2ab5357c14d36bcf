/**
 * @module
 * HTTP requests to a name that moves between two loopback addresses, with a replaced `dns.lookup`.
 */

import dns from "node:dns";
import { once } from "node:events";
import { Agent, createServer, type Server } from "node:http";
import { type AddressInfo, isIP, type LookupFunction } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { startLookup } from "../../../../src/base/dns/lookup.ts";
import { BalsaClient } from "../../../../src/client/index.ts";
import { NodeTransport } from "../../../../src/client/transport/node-transport.ts";
import { Cancellation } from "../../../../src/client/transport/transport.ts";
import { exchangeJson } from "../../../../src/cluster/join/http-exchange.ts";
import { HttpCaller } from "../../../../src/server/peers/http-call.ts";
import { MemberCaller } from "../../../../src/server/peers/member-caller.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { skip } from "../../../support/host/platform.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";

const [oldIp, newIp] = ["127.0.0.1", "127.0.0.2"];
const get = { method: "GET", path: "/", headers: {}, timeoutMs: 60_000, bodyBytesMax: 99 } as const;

describe("requests to a name that moves", () => {
  const fakeClock = fakeClocks();
  const [original, uptime] = [dns.lookup, process.uptime.bind(process)];
  const closers: (() => unknown)[] = [];
  let names = 0;
  let host: string;
  let port: number;
  /** An address or an error code. Without it, queries wait. */
  let result: string | undefined;
  let queries: (() => void)[];
  let isHolding: boolean;
  let held: (() => void)[];
  /** The server's address and the client's port of each request. */
  let received: { at: string | undefined; from: number | undefined }[];
  const addresses = (): unknown[] => received.map(({ at }) => at);

  const lookup: LookupFunction = (name, options, callback) => {
    if (isIP(name) !== 0) original(name, options, callback);
    else if (result === undefined) queries.push(() => lookup(name, options, callback));
    else if (isIP(result) !== 0) original(result, options, callback);
    else callback(Object.assign(new Error(result), { code: result }), []);
  };

  /** Ends the waiting queries, and resolves once their results are processed. */
  async function respond(next: string): Promise<void> {
    result = next;
    for (const query of queries.splice(0)) query();
    await startLookup("localhost", {}).fresh.catch(() => undefined);
  }

  /** Makes all results so far too old to count as fresh. */
  function age(): void {
    process.uptime = () => uptime() + 3;
  }

  async function listen(ip: string, at: number): Promise<Server> {
    const server = createServer(({ socket }, response) => {
      received.push({ at: socket.localAddress, from: socket.remotePort });
      const end = (): void => void response.writeHead(204, { etag: '"7"', "balsa-revision": 7 }).end();
      if (isHolding) held.push(end);
      else end();
    });
    closers.push(() => server.close().closeAllConnections());
    await once(server.listen(at, ip), "listening");
    return server;
  }

  beforeEach(async function () {
    host = `moved${names++}.test`;
    [result, queries, isHolding, held, received] = [oldIp, [], false, [], []];
    ({ port } = (await listen(oldIp, 0)).address() as AddressInfo);
    await listen(newIp, port).catch(() => skip(this, `this machine cannot listen at ${newIp}`));
    Object.assign(dns, { lookup });
  });

  afterEach(async () => {
    for (const close of closers.splice(0)) await close();
    await respond("ENOTFOUND");
    Object.assign(dns, { lookup: original });
    process.uptime = uptime;
  });

  /** Leaves each name with the old address as its last, and DNS silent. */
  async function resolveEarlier(hosts = [host]): Promise<void> {
    for (const name of hosts) await exchangeJson("GET", `http://${name}:${port}`, undefined, get);
    age();
    [result, received] = [undefined, []];
  }

  function transportSender(isKeepAlive: boolean, transport = new NodeTransport()): () => Promise<unknown> {
    closers.push(() => transport.close());
    const request = { ...get, endpoint: new URL(`http://${host}:${port}`), background: false, isKeepAlive };
    return async () => await (await transport.request({ ...request, cancellation: new Cancellation() })).whole(99);
  }

  const senders: Record<string, () => () => Promise<unknown>> = {
    "a client": () => transportSender(false),
    "a joining node": () => {
      const agent = new Agent({ keepAlive: true });
      closers.push(() => agent.destroy());
      return () => exchangeJson("GET", `http://${host}:${port}`, undefined, { ...get, agent });
    },
    "a cache": () => {
      const caller = new HttpCaller(64);
      closers.push(() => caller.close());
      return () => caller.call({ ...get, protocol: "http:", hostname: host, port });
    },
  };

  it("wait for slow DNS, unless they are keep-alives", async () => {
    await resolveEarlier();
    const requests = Object.values(senders).map((sender) => sender()());
    await transportSender(true)();
    await respond(newIp);
    await Promise.all(requests);
    expect(addresses()).to.eql([oldIp, newIp, newIp, newIp]);
  });

  for (const [name, sender] of Object.entries(senders))
    it(`leave a last address once DNS has recovered, for ${name}`, async () => {
      await resolveEarlier();
      const send = sender();
      result = "EAI_AGAIN";
      await send();
      await send();
      expect(received).to.eql([received[0], received[0]]);
      result = undefined;
      await untilTrue("another lookup", () => queries.length > 0);
      await respond(newIp);
      await send();
      expect(addresses()).to.eql([oldIp, oldIp, newIp]);
    });

  for (const next of [newIp, "ENOTFOUND"])
    it(`finish at a last address, whose connection takes no other after the result ${next}`, async () => {
      await resolveEarlier();
      const send = transportSender(true);
      isHolding = true;
      const inFlight = send();
      await untilTrue("the request", () => held.length > 0);
      await respond(next);
      [isHolding, result] = [false, newIp];
      held[0]?.();
      await inFlight;
      await send();
      expect(addresses()).to.eql([oldIp, newIp]);
    });

  it("keep a connection whose last address is confirmed", async () => {
    await resolveEarlier();
    const send = transportSender(true);
    isHolding = true;
    const inFlight = send();
    await untilTrue("the request", () => held.length > 0);
    await respond(oldIp);
    isHolding = false;
    held[0]?.();
    await inFlight;
    await send();
    expect(received).to.eql([received[0], received[0]]);
  });

  it("do not take the connection that a keep-alive has opened on a last address", async () => {
    await resolveEarlier();
    const transport = new NodeTransport();
    await transportSender(true, transport)();
    const write = transportSender(false, transport)();
    await respond(newIp);
    await write;
    expect(addresses()).to.eql([oldIp, newIp]);
  });

  it("keep a connection that was opened on a fresh result, since DNS may list only some addresses", async () => {
    await resolveEarlier();
    const frozen = process.uptime();
    process.uptime = () => frozen;
    result = oldIp;
    await exchangeJson("GET", `http://${host}:${port}`, undefined, get);
    [result, received] = [undefined, []];
    process.uptime = () => frozen + 1;
    const send = transportSender(false);
    await send();
    process.uptime = () => frozen + 1.5;
    await respond(newIp);
    await send();
    expect(received).to.eql([received[0], received[0]]);
  });

  it("use a last address before a call with a short timeout ends", async () => {
    await resolveEarlier();
    fakeClock();
    const client = new BalsaClient({ endpoints: [`http://${host}:${port}`], timeoutMs: 200 });
    closers.push(() => client.close());
    const patient = transportSender(false)();
    await client.put("key", "value");
    await respond(newIp);
    await patient;
    expect(addresses()).to.eql([oldIp, newIp]);
  });

  it("reach one of several endpoints in one round while DNS is silent", async () => {
    const hosts = ["a", "b"].map((name) => `${name}.${host}`);
    await resolveEarlier(hosts);
    const endpoints = hosts.map((name) => `http://${name}:${port}`);
    const client = new BalsaClient({ endpoints, roundsMax: 1, timeoutMs: 60_000 });
    closers.push(() => client.close());
    expect(await client.put("key", "value")).to.include({ revision: 7 });
    expect(addresses()).to.eql([oldIp]);
  });

  it("return to an endpoint without waiting for a second lookup", async () => {
    result = undefined;
    const transport = new NodeTransport();
    closers.push(() => transport.close());
    const request = { ...get, endpoint: new URL(`http://${host}:${port}`), background: false, limitsLookup: true };
    const send = (): Promise<unknown> => transport.request({ ...request, cancellation: new Cancellation() });
    const clock = fakeClock();
    const failure = failureOf(send());
    await untilTrue("the first lookup", () => queries.length > 0);
    await new Promise(setImmediate);
    clock.tick(1_000);
    expect(String(await failure)).to.include("while waiting for DNS");
    await respond(oldIp);
    age();
    result = undefined;
    const other = senders["a cache"]?.()();
    await send();
    await respond(newIp);
    await other;
    expect(addresses()).to.eql([oldIp, newIp]);
  });

  it("reach a member at its last address before other calls do", async () => {
    await resolveEarlier();
    const caller = new MemberCaller("cluster", () => ({ mode: "off" }) as never, 64);
    closers.push(() => caller.close());
    fakeClock();
    const other = senders["a cache"]?.()();
    await caller.call(`${host}:${port}`, { ...get, silenceMs: 1_000 });
    await respond(newIp);
    await other;
    expect(addresses()).to.eql([oldIp, newIp]);
  });
});
