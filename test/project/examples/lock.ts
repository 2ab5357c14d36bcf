/**
 * @module
 * An example of docs/guides/recipes.md, word for word: a test compares them, and runs this one.
 */

import { BalsaClient } from "balsa/client";

const client = new BalsaClient({ endpoints: ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"] });

await client.lock("jobs/nightly", { waitMs: 5_000 }, async (lock) => {
  await client.txn({ if: [lock.held], then: [{ put: { key: "jobs/nightly/done", value: "1" } }] });
});
client.close();
