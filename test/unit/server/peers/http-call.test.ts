/**
 * @module
 * Calls to other servers under a low connection limit.
 */

import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { CallError, type HttpCallResponse } from "../../../../src/base/http/buffered-call.ts";
import { HttpCaller } from "../../../../src/server/peers/http-call.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";

describe("calls to other servers", () => {
  let servers: Server[];
  let caller: HttpCaller | undefined;

  beforeEach(async () => {
    servers = Array.from({ length: 17 }, () => createServer((_, response) => response.end("answer")));
    for (const server of servers) await once(server.listen(0, "127.0.0.1"), "listening");
  });

  afterEach(() => {
    caller?.close();
    for (const server of servers) {
      server.closeAllConnections();
      server.close();
    }
  });

  function request(server: Server, timeoutMs = 30_000): Promise<HttpCallResponse> {
    const { port } = server.address() as AddressInfo;
    const call = { protocol: "http:", hostname: "127.0.0.1", port, method: "GET", path: "/", headers: {} } as const;
    return (caller ?? expect.fail()).call({ ...call, timeoutMs, bodyBytesMax: 100 });
  }

  for (const connectionsMax of [1, 2, 17, 40]) {
    it(`leave capacity for each of 17 servers with ${connectionsMax} connections`, async () => {
      caller = new HttpCaller(connectionsMax);
      for (const server of servers) {
        const responses = await Promise.all([request(server), request(server), request(server)]);
        for (const { status } of responses) expect(status).to.equal(200);
      }
    });
  }

  it("reuse a connection, even if the server has just closed it", async () => {
    caller = new HttpCaller(100);
    const [server = expect.fail()] = servers;
    let connections = 0;
    server.on("connection", () => connections++);
    for (let time = 0; time < 3; time++) await request(server);
    expect(connections).to.equal(1);
    server.closeAllConnections();
    expect((await request(server)).status).to.equal(200);
  });

  it("keep to the limit while a proxy has not opened their tunnels, also after they have timed out", async () => {
    const [proxy = expect.fail()] = servers;
    const { port } = proxy.address() as AddressInfo;
    const limited = new HttpCaller(2, { HTTPS_PROXY: `http://127.0.0.1:${port}` });
    caller = limited;
    const call = { protocol: "https:", hostname: "127.0.0.1", port, method: "GET", path: "/", headers: {} } as const;
    const burst = (timeoutMs: number): Promise<unknown[]> =>
      Promise.all(Array.from({ length: 10 }, () => failureOf(limited.call({ ...call, timeoutMs, bodyBytesMax: 1 }))));
    const held: Duplex[] = [];
    proxy.on("connect", (_, socket) => held.push(socket));
    for (const _ of [1, 2]) for (const failure of await burst(20)) expect(failure).to.include({ reason: "silent" });
    await untilTrue("the tunnels are requested", () => held.length >= 2);
    const deny = (socket: Duplex): void => void socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    proxy.removeAllListeners("connect").on("connect", (_, socket) => deny(socket));
    held.forEach(deny);
    expect(held).to.have.length(2);
    for (const failure of await burst(30_000)) expect(failure).to.include({ code: "ERR_PROXY_TUNNEL" });
  });

  it("report a refused connection", async () => {
    caller = new HttpCaller(1);
    const [server = expect.fail()] = servers;
    const { port } = server.address() as AddressInfo;
    server.close();
    await once(server, "close");
    const call = { protocol: "http:", hostname: "127.0.0.1", port, method: "GET", path: "/", headers: {} } as const;
    const failure = await caller.call({ ...call, timeoutMs: 30_000, bodyBytesMax: 1 }).catch((cause: unknown) => cause);
    expect(failure).to.be.instanceOf(CallError).and.to.include({ reason: "refused" });
  });
});
