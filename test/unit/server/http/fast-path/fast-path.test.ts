import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { openFastPath } from "../../../../../src/server/http/fast-path/fast-path.ts";
import type { FastPathResponse } from "../../../../../src/server/http/fast-path/response.ts";
import { interceptConnections } from "../../../../../src/server/listener/serve-http.ts";
import { exchangeRaw, RawConnection } from "../../../../support/server/client.ts";
import { untilTrue } from "../../../../support/until.ts";

const get = "GET /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n";
const lastGet = get.replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n");

function put(body: string): string {
  return `PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

describe("http: the fast path", () => {
  let server: Server;
  let port: number;
  /** The number of connections handed to node:http. */
  let given: number;
  let accepted: Socket[];
  let pending: FastPathResponse[];

  /** Both paths respond with their name and the request body. */
  const respondOnFastPath = (response: FastPathResponse | undefined, body = ""): void => {
    response?.writeHead(200, ["Content-Length", String(body.length + 6)]);
    response?.end(`lane(${body})`);
  };

  let isDeferrable: boolean;

  beforeEach(async () => {
    [given, accepted, pending, isDeferrable] = [0, [], [], false];
    server = createServer((request, response) => {
      const chunks: Buffer[] = [];
      request.on("data", (chunk: Buffer) => chunks.push(chunk));
      request.on("end", () => response.end(`node:http(${Buffer.concat(chunks).toString()})`));
    });
    Object.assign(server, { httpAllowHalfOpen: true });
    const speakHttp = interceptConnections(server);
    server.on("connection", (socket) => {
      accepted.push(socket);
      openFastPath(socket, {
        headerBytesMax: 32 * 1024,
        serveHttp: (connection) => {
          given++;
          speakHttp(connection);
        },
        onRequest: (request, response) => {
          if (isDeferrable) pending.push(response);
          else respondOnFastPath(response, Buffer.from(request.body).toString());
        },
      });
    });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    port = (server.address() as AddressInfo).port;
  });

  afterEach(() => {
    for (const socket of accepted) socket.destroy();
    server.close();
  });

  it("serves one request after the other", async () => {
    const connection = new RawConnection(port);
    for (let count = 1; count <= 3; count++) {
      connection.socket.write(put(String(count)));
      await connection.until(`lane(${count})`);
    }
    expect(given).to.equal(0);
    connection.socket.destroy();
  });

  it("leaves an incomplete request to node:http, wherever it is split, and all that follow", async () => {
    const request = put("body");
    for (let cut = 1; cut < request.length; cut++) {
      const connection = new RawConnection(port);
      connection.socket.setNoDelay(true);
      connection.socket.write(get);
      await connection.until("lane()");
      connection.socket.write(request.slice(0, cut));
      await untilTrue("the connection handed over", () => given === cut);
      connection.socket.write(request.slice(cut));
      await connection.until("node:http(body)");
      connection.socket.write(lastGet);
      expect(await connection.closed()).to.match(/lane\(\)[^]*node:http\(body\)[^]*node:http\(\)$/);
    }
  });

  it("does not treat an empty line after a request as the start of another", async () => {
    const connection = new RawConnection(port);
    for (let count = 1; count <= 2; count++) {
      connection.socket.write(put(String(count)));
      await connection.until(`lane(${count})`);
      connection.socket.write("\r\n");
      await untilTrue("all read", () => accepted[0]?.bytesRead === count * (put("1").length + 2));
    }
    expect(given).to.equal(0);
    connection.socket.destroy();
  });

  it("leaves pipelined requests to node:http", async () => {
    expect(await exchangeRaw(port, put("1") + put("2") + lastGet)).to.match(
      /^[^]*node:http\(1\)[^]*node:http\(2\)[^]*node:http\(\)$/,
    );
  });

  it("leaves large bodies to node:http", async () => {
    const body = "0123456789".repeat(50_000);
    const connection = new RawConnection(port);
    connection.socket.write(put(body));
    expect(await connection.until(")")).to.include(`node:http(${body})`);
    connection.socket.destroy();
  });

  it("sends its pending response first when more arrives, and leaves the rest to node:http", async () => {
    isDeferrable = true;
    const connection = new RawConnection(port);
    connection.socket.write(get);
    await untilTrue("a request", () => pending.length === 1);
    connection.socket.end(put("next") + lastGet);
    await untilTrue("the next one read", () => accepted[0]?.bytesRead === (get + put("next") + lastGet).length);
    expect(given).to.equal(0);
    respondOnFastPath(pending[0]);
    expect(await connection.closed()).to.match(/lane\(\)[^]*node:http\(next\)[^]*node:http\(\)$/);
    expect(pending).to.have.length(1);
  });

  it("responds to a client that has half-closed, then closes", async () => {
    isDeferrable = true;
    const connection = new RawConnection(port);
    connection.socket.end(get);
    await untilTrue("the end", () => accepted[0]?.readableEnded === true);
    respondOnFastPath(pending[0]);
    expect(await connection.closed()).to.match(/lane\(\)$/);
  });

  it("closes when an idle client does", async () => {
    const connection = new RawConnection(port);
    connection.socket.write(get);
    await connection.until("lane()");
    connection.socket.end();
    await connection.closed();
    expect(given).to.equal(0);
  });

  it("notices a client that disconnects with a response pending, even after more data arrived", async () => {
    isDeferrable = true;
    for (const [before, more] of ["", get].entries()) {
      const connection = new RawConnection(port);
      connection.socket.write(get);
      await untilTrue("a request", () => pending.length === before + 1);
      const socket = accepted[before];
      connection.socket.write(more);
      await untilTrue("all read", () => socket?.bytesRead === get.length + more.length);
      connection.reset();
      await untilTrue("the end of the connection", () => socket?.destroyed === true);
    }
  });

  it("ignores input after a response that closes the connection", async () => {
    isDeferrable = true;
    const connection = new RawConnection(port);
    connection.socket.write(get);
    await untilTrue("a request", () => pending.length === 1);
    pending[0]?.writeHead(200, ["Content-Length", "0", "Connection", "close"]);
    pending[0]?.end();
    connection.socket.write(get);
    expect(await connection.closed()).to.match(/^[^]*Connection: close\r\nDate: [^\r]+\r\n\r\n$/);
    expect([pending.length, given]).to.deep.equal([1, 0]);
  });
});
