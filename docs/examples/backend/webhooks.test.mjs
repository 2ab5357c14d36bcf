// webhooks.test.mjs
import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryCluster } from "balsa/testing";
import { webhooks } from "./webhooks.mjs";

await test("a repeated event does not undo a later one", async (t) => {
  const cluster = await memoryCluster();
  t.after(() => cluster.close());
  const app = webhooks(cluster.client, "token");
  const upgrade = { id: "1", tenant: "ada", plan: "pro" };
  for (const event of [upgrade, { id: "2", tenant: "ada", plan: "free" }, upgrade]) {
    await app.request("/", { method: "POST", headers: { authorization: "Bearer token" }, body: JSON.stringify(event) });
    await cluster.advance("5m");
  }
  assert.equal(await cluster.client.getText("plans/ada"), "free");
});
