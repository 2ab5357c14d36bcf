import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { onFirstByte } from "../../../../src/base/tls/first-byte.ts";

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
    it(`says that ${JSON.stringify(bytes)} begins ${isTls ? "TLS" : "a plain one"}, and is still to be read`, async () => {
      const found = new Promise<boolean>((resolve) => onFirstByte(accepted, resolve));
      client.end(Buffer.from(bytes));
      expect(await found).to.equal(isTls);
      const read: Buffer[] = [];
      accepted.on("data", (chunk: Buffer) => read.push(chunk));
      await once(accepted, "end");
      expect([...Buffer.concat(read)]).to.deep.equal(bytes);
    });
  }

  it("is awaited in vain when the connection ends without one", async () => {
    let calls = 0;
    onFirstByte(accepted, () => {
      calls += 1;
    });
    client.end();
    await once(accepted, "close");
    expect(calls).to.equal(0);
  });
});
