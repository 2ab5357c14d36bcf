import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { HttpConnection } from "../../../../src/server/http/connection/connection.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { exchangeRaw, RawConnection, sendRequest } from "../../../support/server/client.ts";
import { describeEachMode } from "../../../support/server/connection-modes.ts";
import { ManualBackend, ManualServer, manualOptions } from "../../../support/server/manual-backend.ts";
import { until } from "../../../support/until.ts";

const host = "Host: localhost\r\n";
const deletion = `DELETE /key/a HTTP/1.1\r\n${host}\r\n`;
/** More than the pipelining limit. */
const many = 40;
const acceptedMax = 1 + manualOptions.pipelinedMax;

describeEachMode("http: a connection with many requests at once", () => {
  let backend: ManualBackend;
  let server: ManualServer;
  let port: number;
  let responded: number;
  let aheadMax: number;

  async function serve(headersTimeoutMs: number): Promise<void> {
    backend = new ManualBackend();
    server = new ManualServer(backend, { ...manualOptions, headersTimeoutMs, requestTimeoutMs: 20_000 });
    port = await server.listen("127.0.0.1", 0);
  }

  beforeEach(async () => {
    await serve(20_000);
    responded = 0;
    aheadMax = 0;
  });

  afterEach(() => server.stop(0));

  /** Responds to each request with its own revision, from 1. */
  function respondToAll(): void {
    while (responded < backend.submitted.length) {
      responded++;
      const requestId = backend.submitted[responded - 1]?.requestId ?? 0;
      backend.respond(requestId, { kind: "applied", revision: responded, result: { kind: "deleted", deleted: 0 } });
    }
  }

  function respondAsTheyCome(): void {
    backend.onSubmit = () => {
      aheadMax = Math.max(aheadMax, backend.submitted.length - responded);
      setImmediate(respondToAll);
    };
  }

  function submitted(count: number): Promise<void> {
    return new Promise((resolve) => {
      backend.onSubmit = () => {
        if (backend.submitted.length === count) resolve();
      };
    });
  }

  const revisionsIn = (reply: string): number[] =>
    [...reply.matchAll(/Balsa-Revision: (\d+)/g)].map(([, revision]) => Number(revision));
  const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

  it("responds to all in order, and accepts no more at a time than its limit", async () => {
    respondAsTheyCome();
    const connection = new RawConnection(port);
    connection.socket.write(deletion.repeat(many));
    expect(revisionsIn(await connection.until("Balsa-Revision", many))).to.deep.equal(upTo(many));
    expect(aheadMax).to.equal(acceptedMax);
    connection.socket.write(deletion);
    await connection.until("Balsa-Revision", many + 1);
    connection.socket.destroy();
  });

  it("responds to a client that has half-closed", async () => {
    respondAsTheyCome();
    const connection = new RawConnection(port);
    connection.socket.end(deletion.repeat(many));
    expect(revisionsIn(await connection.closed())).to.deep.equal(upTo(many));
  });

  it("leaves the socket unread while they wait", async () => {
    const connection = new RawConnection(port);
    const taken = submitted(acceptedMax);
    // More than the system's buffers hold: the rest stays with the client.
    connection.socket.write(Buffer.alloc(400_000 * deletion.length, deletion));
    await taken;
    for (let round = 0; round < 5; round++) await sendRequest(port, "GET", "/livez");
    expect(connection.socket.writableLength).to.be.above(0);
    expect(backend.submitted.length).to.equal(acceptedMax);
    connection.socket.destroy();
  });

  it("accepts a body that arrives in pieces once its request is next", async () => {
    respondAsTheyCome();
    const connection = new RawConnection(port);
    const body = "x".repeat(400);
    const put = `PUT /key/a HTTP/1.1\r\n${host}Content-Length: ${2 * body.length}\r\n\r\n${body}`;
    connection.socket.write(deletion.repeat(many) + put);
    await connection.until("Balsa-Revision", many);
    connection.socket.write(body + deletion);
    expect(revisionsIn(await connection.until("Balsa-Revision", many + 2))).to.deep.equal(upTo(many + 2));
    connection.socket.destroy();
  });

  it("submits requests in order, and a read only after earlier writes have completed", async () => {
    const connection = new RawConnection(port);
    const put = `PUT /key/a HTTP/1.1\r\n${host}Content-Length: 1\r\n\r\nx`;
    const read = `GET /key/a HTTP/1.1\r\n${host}\r\n`;
    const written = submitted(3);
    connection.socket.write(put + deletion + put + read + read + deletion);
    await written;
    const kinds = (): string[] =>
      backend.submitted.map(({ request }) => (request.kind === "write" ? request.operation.kind : request.kind));
    expect(kinds()).to.deep.equal(["put", "delete", "put"]);
    const wereRead = submitted(5);
    respondToAll();
    await wereRead;
    expect(kinds().slice(3)).to.deep.equal(["read", "read"]);
    const deleted = submitted(6);
    for (const { requestId } of backend.submitted.slice(3)) backend.respond(requestId, { kind: "readable" });
    await deleted;
    expect(kinds().slice(5)).to.deep.equal(["delete"]);
    connection.socket.destroy();
  });

  it("accepts a body whose pieces arrived while an earlier request waited", async () => {
    const connection = new RawConnection(port);
    // The server reads each piece before it responds to a later request on another connection.
    const log = async (piece: string): Promise<void> => {
      connection.socket.write(piece);
      await sendRequest(port, "GET", "/livez");
    };
    await log(deletion);
    await log(`${deletion.repeat(acceptedMax + 1)}PUT /key/a HTTP/1.1\r\n${host}Content-Length: 3\r\n\r\n1`);
    await log("2");
    respondToAll();
    await log("3");
    respondAsTheyCome();
    respondToAll();
    await connection.until("Balsa-Revision", acceptedMax + 3);
    const last = backend.submitted.at(-1)?.request;
    expect(last).to.have.nested.property("operation.value").that.deep.equals(Buffer.from("123"));
    connection.socket.destroy();
  });

  it("responds to all requests before a malformed one, then reports the error", async () => {
    respondAsTheyCome();
    const reply = await exchangeRaw(port, `${deletion.repeat(many)}nonsense\r\n\r\n`);
    expect(revisionsIn(reply)).to.deep.equal(upTo(many));
    expect(reply).to.match(/HTTP\/1\.1 400 Bad Request\r\n[^]*"code":"BAD_REQUEST"[^}]*}$/);
  });

  it("reports once that the last request was truncated", async () => {
    respondAsTheyCome();
    const broken = `PUT /key/a HTTP/1.1\r\n${host}Transfer-Encoding: chunked\r\n\r\nzz\r\n`;
    const reply = await exchangeRaw(port, deletion.repeat(many) + broken);
    expect(revisionsIn(reply)).to.deep.equal(upTo(many));
    expect(reply.split("HTTP/1.1 400").length - 1).to.equal(1);
    expect(backend.submitted.length).to.equal(many);
  });

  it("does not time out a request that it has not read yet", async () => {
    await server.stop(0);
    await serve(100);
    const taken = submitted(acceptedMax);
    // On a slow host, a connection can time out before its first byte is read. The clock of node:http cannot be faked.
    const connection = await until("the first requests are read", () => {
      expect(backend.submitted).to.deep.equal([]);
      const attempt = new RawConnection(port);
      attempt.socket.write(`${deletion.repeat(many)}DELETE /key/a HTTP/1.1\r\n`);
      return Promise.race([taken.then(() => attempt), attempt.closed().then(() => undefined)]);
    });
    // A really slow request gets a 408. By then the other would have had one too.
    expect(await exchangeRaw(port, "DELETE /key/a HTTP/1.1\r\n")).to.match(/^HTTP\/1\.1 408 /);
    respondAsTheyCome();
    respondToAll();
    connection.socket.write(`${host}\r\n`);
    expect(revisionsIn(await connection.until("Balsa-Revision", many + 1))).to.deep.equal(upTo(many + 1));
    expect(connection.received).to.not.include("408");
    connection.socket.destroy();
  });
});

describeEachMode("http: a client that waits for 100 Continue", () => {
  let backend: ManualBackend;
  let server: ManualServer;
  let port: number;

  beforeEach(async () => {
    backend = new ManualBackend();
    server = new ManualServer(backend, manualOptions);
    port = await server.listen("127.0.0.1", 0);
  });

  afterEach(() => server.stop(0));

  const expecting = "Expect: 100-continue\r\n";
  const rejected: readonly (readonly [what: string, status: number, line: string, fields?: string])[] = [
    ["an unknown path", 404, "PUT /kye/a"],
    ["a method that the path does not take", 405, "POST /key/a"],
    ["a malformed key", 400, "PUT /key/%zz"],
    ["an unknown parameter", 400, "PUT /key/a?tll=30s"],
    ["another Host", 421, "PUT http://evil.example/key/a"],
    ["another site", 403, "PUT /key/a", "Origin: http://evil.example\r\n"],
    ["a malformed field", 400, "PUT /key/a", "Balsa-Timeout: soon\r\n"],
    ["a precondition that is none", 400, "PUT /key/a", "If-None-Match: 3\r\n"],
    ["a part of a value", 400, "PUT /key/a", "Content-Range: bytes 5-8/9\r\n"],
    ["an encoded body", 415, "PUT /key/a", "Content-Encoding: gzip\r\n"],
    ["a body that is encoded on its way", 415, "PUT /key/a", "Transfer-Encoding: gzip, chunked\r\n"],
    ["too large a body", 413, "PUT /key/a", "Content-Length: 1001\r\n"],
    ["a member that cannot be", 404, "PATCH /cluster/members/a%20b"],
    ["a body that the route does not take", 400, "DELETE /key/a", "Content-Length: 1000\r\n"],
  ];

  for (const [what, status, line, fields = ""] of rejected) {
    it(`gets ${status} at once: ${what}`, async () => {
      const length = /^(?:Content-Length|Transfer)/.test(fields) ? "" : "Content-Length: 4\r\n";
      const connection = new RawConnection(port);
      connection.socket.write(`${line} HTTP/1.1\r\n${host}${expecting}${length}${fields}\r\n`);
      const reply = await connection.until('"outcome"');
      expect(reply).to.match(new RegExp(`^HTTP/1\\.1 ${status} [^]*\\r\\nConnection: close\\r\\n`));
      connection.socket.end();
      await connection.closed();
    });
  }

  it("gets it when its body is needed", async () => {
    const connection = new RawConnection(port);
    connection.socket.write(`PUT /key/a HTTP/1.1\r\n${host}${expecting}Content-Length: 4\r\n\r\n`);
    expect(await connection.until("\r\n\r\n")).to.equal("HTTP/1.1 100 Continue\r\n\r\n");
    backend.onSubmit = () => {
      setImmediate(() => backend.respond(1, { kind: "applied", revision: 7, result: { kind: "put", modRevision: 7 } }));
    };
    connection.socket.write("body");
    expect(await connection.until('"7"')).to.match(/HTTP\/1\.1 204 /);
    connection.socket.destroy();
  });

  it("gets it in order behind other requests", async () => {
    const connection = new RawConnection(port);
    const submitted = new Promise<void>((resolve) => {
      backend.onSubmit = resolve;
    });
    connection.socket.write(`${deletion}PUT /key/a HTTP/1.1\r\n${host}${expecting}Content-Length: 4\r\n\r\n`);
    await submitted;
    backend.respond(1, { kind: "applied", revision: 1, result: { kind: "deleted", deleted: 0 } });
    expect(await connection.until("100 Continue")).to.match(/^HTTP\/1\.1 204 [^]*HTTP\/1\.1 100 Continue/);
    connection.socket.destroy();
  });
});

describe("http: a plain request for a key", () => {
  /** Responds to one request, and returns how many node:http has parsed. */
  async function countParsedByNodeHttp(): Promise<number> {
    const backend = new ManualBackend();
    backend.onSubmit = () =>
      backend.respond(1, { kind: "applied", revision: 1, result: { kind: "deleted", deleted: 0 } });
    const server = new ManualServer(backend, manualOptions);
    const port = await server.listen("127.0.0.1", 0);
    let parsed = 0;
    const onParsed = (message: unknown): void => {
      if ((message as { readonly socket: Socket }).socket.localPort === port) parsed++;
    };
    subscribe("http.server.request.start", onParsed);
    const connection = new RawConnection(port);
    try {
      connection.socket.write(deletion);
      expect(await connection.until("\r\n\r\n")).to.match(/^HTTP\/1\.1 204 /);
      expect(backend.submitted).to.have.length(1);
      return parsed;
    } finally {
      unsubscribe("http.server.request.start", onParsed);
      connection.socket.destroy();
      await server.stop(0);
    }
  }

  afterEach(() => {
    delete process.versions["bun"];
  });

  it("takes the fast path", async () => {
    expect(await countParsedByNodeHttp()).to.equal(0);
  });

  it("is left to node:http under Bun, whose parser would serve it a second time", async () => {
    process.versions["bun"] = "1.5.0";
    expect(await countParsedByNodeHttp()).to.equal(1);
  });
});

describe("http: the idle time of a connection", () => {
  const useFakeClock = fakeClocks();

  it("is measured from the end of the TLS handshake, not from its start", () => {
    const clock = useFakeClock();
    const options = { pipelinedMax: 1, onReady: () => undefined };
    const connection = new HttpConnection(new Socket(), options);
    clock.tick(300);
    expect(connection.idleMs(performance.now())).to.equal(300);
    connection.open(new Socket());
    clock.tick(20);
    expect(connection.idleMs(performance.now())).to.equal(20);
  });
});
