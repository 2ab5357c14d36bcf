import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { onFirstByte, SecureServer } from "../../../../src/base/tls/secure-server.ts";
import { makeCa, makeNodeCertificate } from "../../../support/certificates.ts";

const authority = makeCa();
const { cert, key } = makeNodeCertificate(authority, "n1");

describe("TLS on connections that another server has accepted", () => {
  let server: Server;
  let port: number;
  let failures: string[];
  let onFailure: () => void;

  beforeEach(async () => {
    failures = [];
    const secure = new SecureServer({ cert, key }, (error, address) => {
      failures.push(`${address}: ${error.message}`);
      onFailure();
    });
    server = createServer((socket) => {
      socket.on("error", () => undefined);
      secure.accept(socket, (made) => made.end("hello"));
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    port = (server.address() as AddressInfo).port;
  });
  afterEach(() => server.close());

  it("serves many at once", async () => {
    const greet = async (): Promise<string> => {
      const client = connectTls({ port, host: "127.0.0.1", ca: authority.cert });
      const [chunk] = (await once(client, "data")) as [Buffer];
      client.destroy();
      return chunk.toString();
    };
    expect(await Promise.all(Array.from({ length: 20 }, greet))).to.deep.equal(Array(20).fill("hello"));
    expect(failures).to.deep.equal([]);
  });

  it("reports a failed handshake once, with the peer's address", async () => {
    for (const [bytes, words] of [
      [Buffer.from([22, 3, 1, 0, 5]), "127.0.0.1: the connection was closed"],
      [Buffer.from("GET / HTTP/1.1\r\n\r\n"), "http request"],
    ] as const) {
      const reported = new Promise<void>((resolve) => {
        onFailure = resolve;
      });
      const client = connect(port, "127.0.0.1").on("error", () => undefined);
      client.end(bytes);
      await reported;
      expect(failures.splice(0).join())
        .to.match(/^127\.0\.0\.1: /)
        .and.include(words);
    }
  });
});

describe("the first byte of a connection", () => {
  let server: Server;
  let client: Socket;
  let accepted: Socket;

  beforeEach(async () => {
    server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const connection = once(server, "connection");
    client = connect((server.address() as AddressInfo).port, "127.0.0.1");
    [accepted] = (await connection) as [Socket];
  });
  afterEach(() => {
    client.destroy();
    accepted.destroy();
    server.close();
  });

  for (const [bytes, isTls] of [
    [[22, 3, 1], true],
    [[0, 0, 0, 9], false],
    [[...Buffer.from("GET /")], false],
  ] as const) {
    it(`shows that ${JSON.stringify(bytes)} starts ${isTls ? "TLS" : "a plain one"}, and remains readable`, async () => {
      const found = new Promise<boolean>((resolve) => onFirstByte(accepted, resolve));
      client.end(Buffer.from(bytes));
      expect(await found).to.equal(isTls);
      const read: Buffer[] = [];
      accepted.on("data", (chunk: Buffer) => read.push(chunk));
      await once(accepted, "end");
      expect([...Buffer.concat(read)]).to.deep.equal(bytes);
    });
  }

  it("is not reported when the connection ends without one", async () => {
    let calls = 0;
    onFirstByte(accepted, () => {
      calls += 1;
    });
    client.end();
    await once(accepted, "close");
    expect(calls).to.equal(0);
  });
});
