/**
 * @module
 * An example of docs/reference/client.md, word for word: a test compares them, and runs this one.
 */
/* oxlint-disable no-console */

import { BalsaClient, textOf } from "balsa/client";

const client = new BalsaClient({ endpoints: ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"] });

const { modRevision } = await client.put("config/port", "8080");
await client.put("config/port", "8081", { condition: { modRevision } }); // Compare-and-set.
await client.txn({
  if: [{ key: "config/port", target: "value", op: "=", operand: "8081" }],
  then: [{ put: { key: "config/host", value: "a", expires: "30s" } }, { get: { key: "config/port" } }],
});

for await (const { key, value } of client.list({ prefix: "config/" })) {
  console.log(textOf(key), textOf(value));
}
client.close();
