/**
 * @module
 * An example of docs/reference/client.md, word for word: a test compares them, and runs this one.
 */
/* oxlint-disable no-console */

import { BalsaClient, textOf, watchRanges } from "balsa/client";

await using client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });

const changes = watchRanges(client, [{ key: "config/port" }, { prefix: "users/" }]);
await client.put("config/port", "8081");
for await (const change of changes) {
  console.log(change.kind, textOf(change.key));
  break;
}
