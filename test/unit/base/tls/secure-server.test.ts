import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { SecureServer } from "../../../../src/base/tls/secure-server.ts";
import { makeAuthority, makeNodeCertificate } from "../../../support/certificates.ts";

const authority = makeAuthority();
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

  it("answers each of many at once", async () => {
    const greet = async (): Promise<string> => {
      const client = connectTls({ port, host: "127.0.0.1", ca: authority.cert });
      const [chunk] = (await once(client, "data")) as [Buffer];
      client.destroy();
      return chunk.toString();
    };
    expect(await Promise.all(Array.from({ length: 20 }, greet))).to.deep.equal(Array(20).fill("hello"));
    expect(failures).to.deep.equal([]);
  });

  it("tells once of a handshake that fails, and with whom", async () => {
    for (const [bytes, words] of [
      [Buffer.from([22, 3, 1, 0, 5]), "127.0.0.1: the connection was closed"],
      [Buffer.from("GET / HTTP/1.1\r\n\r\n"), "http request"],
    ] as const) {
      const told = new Promise<void>((resolve) => {
        onFailure = resolve;
      });
      const client = connect(port, "127.0.0.1").on("error", () => undefined);
      client.end(bytes);
      await told;
      expect(failures.splice(0).join())
        .to.match(/^127\.0\.0\.1: /)
        .and.include(words);
    }
  });
});
