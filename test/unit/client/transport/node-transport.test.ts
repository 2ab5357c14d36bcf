/**
 * @module
 * Requests over node:http: what counts as sent, and errors that arrive after the caller has stopped waiting.
 */

import { getEventListeners, once } from "node:events";
import { Agent, createServer as createHttpServer, type IncomingMessage } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { StoreClient } from "../../../../src/client/store-client.ts";
import { NodeTransport, sendOverHttp } from "../../../../src/client/transport/node-transport.ts";
import { Cancellation, TransportError, type TransportRequest } from "../../../../src/client/transport/transport.ts";
import { openFastPath } from "../../../../src/server/http/fast-path/fast-path.ts";
import { type FakeNode, startFakeNode } from "../../../support/client/fake-node.ts";
import { startProgram } from "../../../support/client/program.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";

describe("the transport over node:http", () => {
  const open: { close(): unknown }[] = [];

  async function silentNode(): Promise<FakeNode> {
    const node = await startFakeNode(() => undefined);
    open.push(node);
    return node;
  }

  function requestTo(node: Pick<FakeNode, "endpoint">, more: Partial<TransportRequest> = {}): TransportRequest {
    const endpoint = new URL(node.endpoint);
    const cancellation = new Cancellation();
    return { method: "PUT", endpoint, path: "/key/a", headers: {}, background: false, cancellation, ...more };
  }

  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });

  it("says that nothing was sent when there is no network, no such name and no connection", async () => {
    const node = await silentNode();
    const unknownName = (_: string, __: object, found: (error: Error) => void): void =>
      found(Object.assign(new Error("getaddrinfo ENOTFOUND"), { code: "ENOTFOUND" }));
    // A documentation address that this machine does not have, so the connection fails before it starts.
    const cases = [{ localAddress: "192.0.2.1" }, { lookup: unknownName }] as const;
    for (const options of cases) {
      const transport = new NodeTransport(options as ConstructorParameters<typeof NodeTransport>[0]);
      const endpoint = new URL(node.endpoint.replace("127.0.0.1", "localhost"));
      const request = "lookup" in options ? { endpoint } : {};
      const failure = await transport.request(requestTo(node, request)).catch((cause: unknown) => cause);
      expect(failure).to.be.instanceOf(TransportError).and.include({ sent: false });
      const client = new StoreClient({ endpoints: [endpoint.href], timeoutMs: 100 }, transport);
      const rejected = await client.put("a", "1").catch((cause: unknown) => cause);
      expect(rejected).to.include({ code: "UNREACHABLE", outcome: "not-applied" });
    }
    expect(node.requests).to.have.length(0);
  });

  it("rejects a body that cannot be sent, and leaves no request with an unhandled error", async () => {
    const node = await silentNode();
    const transport = new NodeTransport();
    const body = 5 as unknown as Uint8Array;
    const failure = await transport.request(requestTo(node, { body })).catch((cause: unknown) => cause);
    expect(failure).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    transport.close();
    // An unhandled error event would end the test run here.
    await new Promise(setImmediate);
  });

  it("fails on a response that is cut off between its head and its body", async () => {
    const node = await startFakeNode((_, response) => {
      response.writeHead(200, { "content-length": "10" }).write("half", () => response.destroy());
    });
    open.push(node);
    const response = await new NodeTransport().request(requestTo(node));
    const body = response.chunks as IncomingMessage;
    await untilTrue("the end of the connection", () => body.destroyed);
    expect(await response.whole(100).catch((cause: unknown) => cause)).to.be.instanceOf(TransportError);
  });

  it("raises no uncaught error if a request is cancelled at the last chunk of its response", async () => {
    const node = await startFakeNode((_, response) => response.end("complete"));
    const transport = new NodeTransport();
    open.push(node, transport);
    const request = requestTo(node);
    const body = (await transport.request(request)).chunks as IncomingMessage;
    await untilTrue("the complete response", () => body.complete);
    expect(String(body.read())).to.equal("complete");
    request.cancellation.end(new Error("cancelled"));
    await untilTrue("the end of the response", () => body.destroyed);
    expect(await transport.request(requestTo(node))).to.include({ status: 200 });
  });

  for (const way of ["whole", "chunks"] as const) {
    it(`never passes off a cancelled response as complete (${way})`, async () => {
      const node = await startFakeNode((_, response) => response.end("complete"));
      const transport = new NodeTransport();
      open.push(node, transport);
      const request = requestTo(node);
      const response = await transport.request(request);
      await untilTrue("the complete response", () => (response.chunks as IncomingMessage).complete);
      request.cancellation.end(new Error("cancelled"));
      const read = way === "whole" ? response.whole(100) : response.chunks[Symbol.asyncIterator]().next();
      expect(await failureOf(read)).to.be.instanceOf(Error);
    });
  }

  it("keeps small key requests on the node's fast path, whatever else it sends", async () => {
    const served: string[] = [];
    const http = createHttpServer((request, response) => request.resume().on("end", () => response.end()));
    const server = createServer((socket) =>
      openFastPath(socket, {
        headerBytesMax: 16_384,
        serveHttp: () => http.emit("connection", socket),
        onRequest({ method }, response) {
          served.push(method);
          response.writeHead(204, []);
          response.end();
        },
      }),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    const node = { endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
    const transport = new NodeTransport();
    open.push(transport, server);
    for (const request of [
      { method: "POST", path: "/session" },
      { method: "PUT", body: new Uint8Array(256) },
      { method: "POST", path: "/batch" },
      { method: "GET" },
      { method: "PUT", body: new Uint8Array(100_000) },
      { method: "DELETE" },
      { method: "POST", path: "/increment/a?by=1" },
      { method: "GET" },
    ] as const)
      await (await transport.request(requestTo(node, request))).whole(0);
    expect(served).to.deep.equal(["PUT", "GET", "DELETE", "POST", "GET"]);
  });

  it("closes the idle connections of both pools", async () => {
    const sockets = new Set<unknown>();
    const node = await startFakeNode((_, response) => {
      sockets.add(response.socket);
      response.end();
    });
    const transport = new NodeTransport();
    open.push(node, transport);
    for (const connections of [2, 4]) {
      for (const path of ["/key/a", "/txn", "/key/b", "/lease"])
        await (await transport.request(requestTo(node, { path }))).whole(0);
      expect(sockets.size).to.equal(connections);
      transport.closeIdle(new URL(node.endpoint));
    }
  });

  it("keeps an idle connection that has had a response since another fell silent", async () => {
    const sockets = new Set<unknown>();
    const node = await startFakeNode((_, response) => {
      sockets.add(response.socket);
      response.end();
    });
    const transport = new NodeTransport();
    open.push(node, transport);
    const call = async (path: string) => await (await transport.request(requestTo(node, { path }))).whole(0);
    await call("/key/a");
    const silentSinceMs = performance.now();
    await call("/lease");
    transport.closeIdle(new URL(node.endpoint), silentSinceMs);
    await call("/lease");
    expect(sockets.size).to.equal(2);
    await call("/key/a");
    expect(sockets.size).to.equal(3);
  });

  it("fails if the server switches to another protocol", async () => {
    const node = await startFakeNode((_, response) => {
      response.writeHead(101, { connection: "upgrade", upgrade: "websocket" }).end();
    });
    open.push(node);
    const failure = await new NodeTransport().request(requestTo(node)).catch((cause: unknown) => cause);
    expect(failure).to.be.instanceOf(TransportError).and.include({ sent: true });
  });

  it("opens no connection for a request that is already cancelled", async () => {
    const node = await silentNode();
    const agent = new Agent({ keepAlive: true });
    const request = requestTo(node);
    request.cancellation.end(new Error("cancelled"));
    const failure = await sendOverHttp(request, agent).catch((cause: unknown) => cause);
    expect(failure).to.be.instanceOf(TransportError).and.include({ sent: false });
    expect([agent.sockets, agent.freeSockets].flatMap(Object.keys)).to.deep.equal([]);
  });
});

describe("a program that ignores a call's rejection", () => {
  it("keeps running when the client is closed", async () => {
    const node = await startFakeNode(() => undefined);
    const body = `client.put("visits", 5).catch(() => {});
      client.put("visits", "5").catch(() => {});
      client.get("visits").catch(() => {});
      await once(process.stdin.resume(), "end");
      client.close();`;
    const program = startProgram(node.endpoint, body);
    try {
      await untilTrue("two requests under way", () => node.requests.length === 2);
      program.child.stdin.end();
      expect(await program.end).to.deep.equal({ code: 0, stdout: "", stderr: "" });
    } finally {
      await node.close();
    }
  });
});

describe("one signal for many calls", () => {
  it("has one listener, and none once they have ended", async () => {
    const node = await startFakeNode((_, response) => {
      response.writeHead(200, { etag: '"3"', "balsa-revision": "5" }).end("x");
    });
    const client = new StoreClient({ endpoints: [node.endpoint] }, new NodeTransport());
    const { signal } = new AbortController();
    const calls = Array.from({ length: 30 }, () => client.get("a", { signal }));
    expect(getEventListeners(signal, "abort")).to.have.length(1);
    await Promise.all(calls);
    expect(getEventListeners(signal, "abort")).to.have.length(0);
    client.close();
    await node.close();
  });
});
