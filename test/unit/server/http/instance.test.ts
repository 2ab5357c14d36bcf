import { expect } from "chai";
import { describe, it } from "mocha";
import { exchangeJson } from "../../../../src/cluster/join/http-exchange.ts";
import { ManualBackend, ManualServer, manualOptions } from "../../../support/server/manual-backend.ts";

describe("GET /cluster/instance", () => {
  it("wakes the instance, unless the poll is marked as quiet", async () => {
    let wakes = 0;
    const backend = Object.assign(new ManualBackend(), {
      instanceStatus: () => ({}),
      wakeInstance: () => {
        wakes++;
      },
    });
    const server = new ManualServer(backend, manualOptions);
    const url = `http://127.0.0.1:${await server.listen("127.0.0.1", 0)}/cluster/instance`;
    try {
      const quiet = await exchangeJson("GET", url, undefined, { timeoutMs: 30_000, headers: { "Balsa-Quiet": "1" } });
      expect([quiet.status, wakes]).to.eql([200, 0]);
      const plain = await exchangeJson("GET", url, undefined, { timeoutMs: 30_000 });
      expect([plain.status, wakes]).to.eql([200, 1]);
    } finally {
      await server.stop(0);
    }
  });
});
