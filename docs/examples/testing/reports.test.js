import assert from "node:assert/strict";
import { memoryCluster } from "balsa/testing";
import { startReports } from "./reports.js";

it("sends one report a day from two instances", async () => {
  const cluster = await memoryCluster({ now: new Date("2030-01-01T05:00Z") });
  try {
    const sent = [];
    for (const client of [cluster.client, cluster.connect()]) {
      startReports(client, (tick) => sent.push(tick.toISOString()));
    }
    await cluster.advance("26h");
    assert.deepEqual(sent, ["2030-01-01T06:00:00.000Z", "2030-01-02T06:00:00.000Z"]);
  } finally {
    await cluster.close();
  }
});
