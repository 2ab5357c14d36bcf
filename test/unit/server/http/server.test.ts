import { once } from "node:events";
import { expect } from "chai";
import { describe, it } from "mocha";
import type { ExchangeTicket } from "../../../../src/server/http/exchange/pending-requests.ts";
import { HttpServer } from "../../../../src/server/http/server.ts";
import { collectGarbage } from "../../../support/garbage.ts";
import { RawConnection } from "../../../support/server/client.ts";
import { ManualBackend, manualOptions } from "../../../support/server/manual-backend.ts";

const deletion = "DELETE /key/a HTTP/1.1\r\nHost: localhost\r\n";

/** Sends the heads one after the other. Says of each whether its exchange outlives the connection. */
async function keptOf(...heads: readonly string[]): Promise<boolean[]> {
  const backend = new ManualBackend();
  const server = new HttpServer(backend, { ...manualOptions, headersTimeoutMs: 20_000, requestTimeoutMs: 20_000 });
  const exchanges: WeakRef<object>[] = [];
  let closed: Promise<unknown> | undefined;
  backend.onSubmit = () => {
    const count = backend.submitted.length;
    const exchange = (backend.submitted[count - 1]?.ticket as ExchangeTicket | undefined)?.exchange;
    if (exchange === undefined) throw new Error("a request has its exchange");
    exchanges.push(new WeakRef(exchange));
    closed ??= once(exchange.request.socket, "close");
    setImmediate(() =>
      backend.answer(count, { kind: "applied", revision: 1, result: { kind: "deleted", deleted: 0 } }),
    );
  };
  const connection = new RawConnection(await server.listen("127.0.0.1", 0));
  for (const [at, head] of heads.entries()) {
    connection.socket.write(`${head}\r\n`);
    await connection.until("HTTP/1.1 204", at + 1);
  }
  await server.stop(0);
  await closed;
  await collectGarbage();
  expect(server.connections).to.equal(0);
  return exchanges.map((exchange) => exchange.deref() !== undefined);
}

describe("http: the exchange that is kept for its shapes", () => {
  it("is the last one of the quick lane", async () => {
    expect(await keptOf(deletion, deletion)).to.deep.equal([false, true]);
  });

  it("is none with a token", async () => {
    expect(await keptOf(deletion, `${deletion}Authorization: Bearer secret\r\n`)).to.deep.equal([true, false]);
  });

  it("is given up when node:http takes its connection, where large answers may be left", async () => {
    expect(await keptOf(deletion, `${deletion}TE: trailers\r\n`)).to.deep.equal([false, false]);
  });
});
