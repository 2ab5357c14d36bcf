import { getEventListeners, once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { exchangeJson } from "../../../src/cluster/join/http-exchange.ts";

/** Counts listeners, and the signals that AbortSignal.any has derived, which Node.js keeps under a symbol. */
function entriesOf(signal: AbortSignal): number {
  const key = Object.getOwnPropertySymbols(signal).find(({ description }) => description === "kDependantSignals");
  const derived = key === undefined ? undefined : (Reflect.get(signal, key) as Set<unknown> | undefined);
  return getEventListeners(signal, "abort").length + (derived?.size ?? 0);
}

describe("exchangeJson", () => {
  let server: Server;
  let url: string;

  before(async () => {
    server = createServer((request, response) => {
      if (request.url === "/responds") response.end("{}");
      else if (request.url === "/resets") request.socket.destroy();
      else if (request.url === "/upgrades") response.writeHead(101, { connection: "upgrade", upgrade: "other" }).end();
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });

  after(() => {
    server.closeAllConnections();
    server.close();
  });

  for (const [path, timeoutMs, outcome] of [
    ["/responds", 600_000, "fulfilled"],
    ["/resets", 600_000, "rejected"],
    ["/upgrades", 600_000, "rejected"],
    ["/hangs", 1, "rejected"],
  ] as const) {
    it(`leaves nothing on the caller's signal after a request to a server that ${path.slice(1)}`, async () => {
      const { signal } = new AbortController();
      const [result] = await Promise.allSettled([exchangeJson("GET", url + path, undefined, { timeoutMs, signal })]);
      expect([result.status, entriesOf(signal)]).to.deep.equal([outcome, 0]);
    });
  }

  it("rejects when the caller's signal fires", async () => {
    const controller = new AbortController();
    const exchange = exchangeJson("GET", `${url}/hangs`, undefined, { timeoutMs: 600_000, signal: controller.signal });
    controller.abort();
    expect(await exchange.catch((error: unknown) => error)).to.have.property("name", "AbortError");
  });
});
