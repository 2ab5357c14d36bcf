import { expect } from "chai";
import { afterEach, beforeEach, it } from "mocha";
import { exchangeRaw, problemOf, RawConnection, sendRequest } from "../../../support/server/client.ts";
import { describeEachMode } from "../../../support/server/connection-modes.ts";
import { ignoringStalls } from "../../../support/server/ignoring-stalls.ts";
import {
  ManualBackend,
  type ManualOptions,
  ManualServer,
  manualOptions,
} from "../../../support/server/manual-backend.ts";
import { MemoryView } from "../../../support/server/memory-view.ts";

const shortTimeouts = { headersTimeoutMs: 100, requestTimeoutMs: 150 };

const get = "GET /key/a?level=stale HTTP/1.1\r\nHost: localhost\r\n\r\n";
const lastGet = "GET /key/a?level=stale HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

describeEachMode("http: bytes on the wire", ({ tls, isSecure }) => {
  let backend: ManualBackend;
  let server: ManualServer;
  let port: number;

  async function serve(changes: Partial<ManualOptions> = {}): Promise<void> {
    backend = new ManualBackend();
    server = new ManualServer(backend, { ...manualOptions, ...changes });
    port = await server.listen("127.0.0.1", 0);
  }

  beforeEach(() => serve());
  afterEach(() => server.stop(0));

  const malformed: readonly (readonly [what: string, bytes: string])[] = [
    ["two Host fields", "GET /livez HTTP/1.1\r\nHost: localhost\r\nhost: localhost\r\nConnection: close\r\n\r\n"],
    ["no Host field", "GET /livez HTTP/1.1\r\nConnection: close\r\n\r\n"],
    ["an empty Host field", "GET /livez HTTP/1.1\r\nHost:\r\nConnection: close\r\n\r\n"],
    [
      "a target of another scheme",
      "GET ftp://localhost/livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
    ],
    ["an absolute target without Host", "GET http://localhost/livez HTTP/1.1\r\nConnection: close\r\n\r\n"],
    ["an asterisk", "OPTIONS * HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"],
    ["CONNECT", "CONNECT localhost:80 HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["bare line feeds in chunks", "PUT /key/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nzz\n\n"],
    ["no HTTP at all", "hello\r\n\r\n"],
    ["an HTTP/0.9 line", "GET /livez\r\n\r\n"],
    ["HTTP/2", "GET /livez HTTP/2.0\r\nHost: localhost\r\nConnection: close\r\n\r\n"],
    ["a TLS hello", "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"],
    ["two lengths", "PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab"],
    [
      "length and chunks",
      "PUT /key/a HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    ],
    ["a negative length", "PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: -1\r\n\r\n"],
    ["a space before a colon", "GET /livez HTTP/1.1\r\nHost : localhost\r\n\r\n"],
    ["an unknown expectation", "GET /livez HTTP/1.1\r\nHost: localhost\r\nExpect: tea\r\n\r\n"],
  ];

  for (const [what, bytes] of malformed) {
    if (what === "a TLS hello" && tls.mode === "both") continue; // On such a port it starts a valid TLS handshake.
    it(`rejects ${what} with a 400 problem and closes`, async () => {
      const reply = await exchangeRaw(port, bytes);
      expect(reply).to.match(/^HTTP\/1\.1 400 Bad Request\r\n/);
      expect(reply).to.include('"code":"BAD_REQUEST"');
      expect(reply).to.not.include("    at ");
      expect(backend.submitted).to.deep.equal([]);
    });
  }

  it("speaks HTTP/1.0, without Host too", async () => {
    const reply = await exchangeRaw(port, "GET /livez HTTP/1.0\r\n\r\n");
    expect(reply).to.match(/^HTTP\/1\.1 200 OK\r\n/);
    expect(reply).to.match(/\{"live":true\}$/);
  });

  it("says that bytes beyond ASCII have to be percent-encoded", async () => {
    const reply = await exchangeRaw(
      port,
      Buffer.from("GET /key/\xc3\xa9 HTTP/1.1\r\nHost: localhost\r\n\r\n", "latin1"),
    );
    expect(reply).to.match(/^HTTP\/1\.1 400 [^]*percent-encoded/);
  });

  it("rejects too large a header with 431", async () => {
    const reply = await exchangeRaw(port, `GET /livez HTTP/1.1\r\nHost: localhost\r\nX: ${"x".repeat(40_000)}\r\n\r\n`);
    expect(reply).to.match(/^HTTP\/1\.1 431 /);
    expect(reply).to.include('"code":"HEADERS_TOO_LARGE"');
  });

  it("sees every header field, even beyond the default count of node:http", async () => {
    const operation = {
      kind: "put",
      key: Buffer.from("a"),
      value: Buffer.from("v"),
      leaseId: 0,
      condition: { kind: "none" },
    } as const;
    backend.state.apply({ origin: 1, sequence: 1, operation });
    const filler = Array.from({ length: 2100 }, () => "f:1\r\n").join("");
    const head = `GET /key/a?level=stale HTTP/1.1\r\nHost: localhost\r\n${filler}`;
    const unchanged = await exchangeRaw(port, `${head}If-None-Match: "1"\r\nConnection: close\r\n\r\n`);
    expect(unchanged).to.match(/^HTTP\/1\.1 304 /);
    const twoHosts = await exchangeRaw(port, `${head}Host: elsewhere\r\nConnection: close\r\n\r\n`);
    expect(twoHosts).to.match(/^HTTP\/1\.1 400 [^]*two Host fields/);
    const otherSite = await exchangeRaw(port, `${head}Origin: http://elsewhere\r\nConnection: close\r\n\r\n`);
    expect(otherSite).to.match(/^HTTP\/1\.1 403 /);
  });

  it("rejects an unknown method with 405 and Allow", async () => {
    const reply = await exchangeRaw(port, "BREW /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    expect(reply).to.match(/^HTTP\/1\.1 405 Method Not Allowed\r\n/);
    expect(reply).to.include("\r\nAllow: GET, HEAD, PUT, DELETE, POST, PATCH\r\n");
    expect(reply).to.include('"code":"METHOD_NOT_ALLOWED"');
    const second = await exchangeRaw(port, `${get}BREW /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    expect(second).to.match(/^HTTP\/1\.1 404 [^]*HTTP\/1\.1 405 /);
  });

  it("does not attribute an error in later bytes to a request whose body is complete", async () => {
    backend.onSubmit = () =>
      backend.respond(1, { kind: "applied", revision: 1, result: { kind: "put", modRevision: 1 } });
    const put = "PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\nab";
    const reply = await exchangeRaw(port, `${put}BREW /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    expect(reply).to.match(/^HTTP\/1\.1 204 [^]*HTTP\/1\.1 405 /);
  });

  it("responds to slow headers and slow bodies with 408", async () => {
    await server.stop(0);
    await serve(shortTimeouts);
    const partial = [
      "GET /livez HTTP/1.1\r\nHost: local",
      "PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\nab",
    ];
    for (const bytes of partial) {
      const reply = await exchangeRaw(port, bytes);
      expect(reply).to.match(/^HTTP\/1\.1 408 /);
      expect(reply).to.include('"code":"REQUEST_TIMEOUT"');
    }
    expect(backend.submitted).to.deep.equal([]);
  });

  it("responds to a silent connection with 408", async () => {
    await server.stop(0);
    // A TLS client must complete its handshake to get a response.
    await serve({ ...shortTimeouts, handshakeTimeoutMs: isSecure ? 60_000 : 100 });
    expect(await exchangeRaw(port, "")).to.match(/^HTTP\/1\.1 408 [^]*"code":"REQUEST_TIMEOUT"/);
  });

  it("responds with 413 before the body arrives, and reads the next request after it", async () => {
    const connection = new RawConnection(port);
    connection.socket.write("PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1001\r\n\r\n");
    await connection.until('"code":"VALUE_TOO_LARGE"');
    connection.socket.write("x".repeat(1001) + lastGet);
    expect(await connection.closed()).to.match(/HTTP\/1\.1 413 [^]*HTTP\/1\.1 404 /);
  });

  it("rejects an announced body instead of requesting it", async () => {
    const reply = await sendRequest(port, "PUT", "/key/a", {
      headers: { expect: "100-continue", "content-length": "1001" },
    });
    expect(problemOf(reply).code).to.equal("VALUE_TOO_LARGE");
  });

  it("counts a body against its budget until the response is sent or the client disconnects", async () => {
    await server.stop(0);
    await serve({ bodiesBytesMax: 1500 });
    const put = `PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n${"x".repeat(1000)}`;
    const submitted = (): Promise<void> =>
      new Promise((resolve) => {
        backend.onSubmit = resolve;
      });
    const first = submitted();
    const waiting = new RawConnection(port);
    waiting.socket.write(put);
    await first;

    const rejected = await sendRequest(port, "PUT", "/key/b", { body: "y".repeat(1000) });
    expect(problemOf(rejected)).to.include({ code: "OVERLOADED", status: 503, outcome: "not-applied" });
    expect(rejected.headers["retry-after"]).to.equal("1");

    const second = submitted();
    backend.respond(1, { kind: "applied", revision: 1, result: { kind: "put", modRevision: 1 } });
    await waiting.until("HTTP/1.1 204");
    waiting.socket.write(put);
    await second;
    const gone = new Promise<void>((resolve) => {
      backend.onCancel = resolve;
    });
    waiting.reset();
    await gone;

    const third = submitted();
    const last = new RawConnection(port);
    last.socket.write(put);
    await third;
    expect(backend.submitted).to.have.length(3);
    last.socket.destroy();
  });

  const lastPut = "PUT /key/a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 1000\r\n\r\n";

  it("drains a rejected body before closing, so that a reset does not lose the response", async () => {
    await server.stop(0);
    await serve({ bodiesBytesMax: 10 });
    const connection = new RawConnection(port);
    const closed = new Promise<boolean>((resolve) => {
      connection.socket.once("close", resolve);
    });
    connection.socket.write(lastPut + "x".repeat(500));
    await connection.until('"code":"OVERLOADED"');
    await sendRequest(port, "GET", "/livez");
    expect(connection.socket.readableEnded, "closed with the answer").to.equal(false);
    connection.socket.write("x".repeat(500));
    expect(await closed, "closed by an error").to.equal(false);
    expect(connection.received).to.match(/^HTTP\/1\.1 503 [^]*Retry-After: 1\r\n[^]*Connection: close/);
  });

  it("limits the time for draining that body", async () => {
    await server.stop(0);
    await serve({ bodiesBytesMax: 10, headersTimeoutMs: 30_000, requestTimeoutMs: 30_000 });
    const reply = await exchangeRaw(port, lastPut + "x".repeat(500));
    expect(reply).to.match(/^HTTP\/1\.1 503 [^]*"code":"OVERLOADED"/);
  });

  it("responds to pipelined requests in order", async () => {
    const reply = await exchangeRaw(port, get.repeat(3) + lastGet);
    expect(reply.split("HTTP/1.1 404").length - 1).to.equal(4);
  });

  it("serves all stale reads of an event-loop iteration together at its end", async () => {
    const receivedBefore: number[] = [];
    const { state } = backend;
    state.read = (key) => {
      receivedBefore.push(backend.submitted.length);
      return MemoryView.prototype.read.call(state, key);
    };
    const connection = new RawConnection(port);
    connection.socket.write(`${get}${get}${get.replace("?level=stale", "")}`);
    await connection.until("KEY_NOT_FOUND", 2);
    expect(receivedBefore).to.deep.equal([1, 1]);
    connection.socket.destroy();
  });

  it("serves the other stale reads of an iteration when one is rejected", async () => {
    const reply = await exchangeRaw(port, get.replace("stale", "stale&max-age=1s") + lastGet);
    expect(reply).to.match(/^HTTP\/1\.1 503 [^]*"code":"TOO_STALE"[^]*HTTP\/1\.1 404 /);
  });

  it("always responds to a submitted write with its outcome, whatever bytes follow", async () => {
    const connection = new RawConnection(port);
    const submitted = new Promise<void>((resolve) => {
      backend.onSubmit = resolve;
    });
    connection.socket.write("DELETE /key/a HTTP/1.1\r\nHost: localhost\r\n\r\nnonsense\r\n\r\n");
    await submitted;
    await sendRequest(port, "GET", "/livez");
    expect(connection.received).to.equal("");
    backend.respond(1, { kind: "applied", revision: 1, result: { kind: "deleted", deleted: 1 } });
    expect(await connection.closed()).to.match(/^HTTP\/1\.1 204 [^]*HTTP\/1\.1 400 /);
  });

  it("responds to a client that has half-closed the connection", async () => {
    const connection = new RawConnection(port);
    const submitted = new Promise<void>((resolve) => {
      backend.onSubmit = resolve;
    });
    connection.socket.end("DELETE /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await submitted;
    await sendRequest(port, "GET", "/livez");
    backend.respond(1, { kind: "applied", revision: 1, result: { kind: "deleted", deleted: 1 } });
    expect(await connection.closed()).to.match(/^HTTP\/1\.1 204 /);
  });

  it("notifies the node when a client disconnects", async () => {
    const connection = new RawConnection(port);
    const submitted = new Promise<void>((resolve) => {
      backend.onSubmit = resolve;
    });
    connection.socket.write("GET /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await submitted;
    const cancelled = new Promise<void>((resolve) => {
      backend.onCancel = resolve;
    });
    // Once another request gets a response, the handshake is done. A reset during the handshake looks like a
    // half-close.
    await sendRequest(port, "GET", "/livez");
    connection.reset();
    await cancelled;
    expect(backend.cancelled).to.deep.equal([1]);
    expect(backend.submitted[0]?.ticket).to.include({ waiter: undefined });
    backend.respond(1, { kind: "readable" });
    expect((await sendRequest(port, "GET", "/livez")).status).to.equal(200);
  });

  it("closes connections that stay idle", async () => {
    await server.stop(0);
    await serve({ keepAliveTimeoutMs: 60 });
    const connection = new RawConnection(port);
    connection.socket.write(get);
    expect((await ignoringStalls(() => connection.closed())).split("HTTP/1.1 404").length - 1).to.equal(1);
  });

  it("finishes what is pending when it stops, and rejects the rest", async () => {
    const busy = new RawConnection(port);
    const waiting = new RawConnection(port);
    const submitted = new Promise<void>((resolve) => {
      backend.onSubmit = resolve;
    });
    waiting.socket.write("PUT /key/b HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\nx");
    busy.socket.write("DELETE /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await submitted;
    const stopped = server.stop(2000);
    waiting.socket.write("y");
    expect(await waiting.closed()).to.match(/^HTTP\/1\.1 503 [^]*Connection: close[^]*"code":"SHUTTING_DOWN"/);
    backend.respond(1, { kind: "applied", revision: 1, result: { kind: "deleted", deleted: 1 } });
    expect(await busy.closed()).to.match(/^HTTP\/1\.1 204 [^]*Connection: close/);
    await stopped;
  });

  it("lets a client read its complete response during shutdown", async () => {
    await server.stop(0);
    await serve({ headersTimeoutMs: 20_000, requestTimeoutMs: 20_000 });
    const value = Buffer.alloc(20_000_000, "v");
    const operation = { kind: "put", key: Buffer.from("a"), value, leaseId: 0, condition: { kind: "none" } } as const;
    backend.state.apply({ origin: 1, sequence: 1, operation });
    const connection = new RawConnection(port);
    connection.socket.pause();
    connection.socket.write(get);
    while (server.meter.responsesOf("GET", 2) === 0) await sendRequest(port, "HEAD", "/livez");
    const stopped = server.stop(10_000);
    connection.socket.resume();
    expect((await connection.closed()).split("\r\n\r\n")[1]).to.have.length(value.length);
    await stopped;
  });

  it("says why it is not ready", async () => {
    const reply = await sendRequest(port, "GET", "/readyz");
    expect(reply.status).to.equal(503);
    expect(JSON.parse(reply.body.toString())).to.deep.equal({ ready: false, checks: backend.readiness() });
    expect((await sendRequest(port, "GET", "/livez")).status).to.equal(200);
  });
});
