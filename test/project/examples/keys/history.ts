/**
 * @module
 * An example of docs/reference/client.md, word for word: a test compares them, and runs this one.
 */
/* oxlint-disable no-console */

import { BalsaClient, historyOf, textOf } from "balsa/client";

await using client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });
await client.put("limit", "20");
await client.delete("limit");

for await (const change of historyOf(client, { key: "limit" })) {
  console.log(change.kind === "put" ? textOf(change.item.value) : "deleted");
}
