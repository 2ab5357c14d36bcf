/**
 * @module
 * Examples of docs/guides/queues.md, word for word: a test compares them, and runs this file.
 */
/* oxlint-disable no-console */

import { addOperation, BalsaClient } from "balsa/client";

await using client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });

const webhooks = client.queue<string>("webhooks");
for (const event of ["created", "paid", "shipped"]) await webhooks.add(event, { orderingKey: "tenant-7" });
const deliverer = webhooks.work((event, job) => console.log(job.orderingKey, event), { concurrency: 8, keep: "1h" });

await client.txn({
  if: [{ key: "refunds/42", target: "version", op: "=", operand: 0 }],
  then: [
    { put: { key: "refunds/42", value: "granted" } },
    addOperation(webhooks, "refunded", { id: "refund/42", orderingKey: "tenant-7" }),
  ],
});

await webhooks.finished("refund/42");
await deliverer.stop();

const ledger = client.queue<string>("ledger");
await ledger.add("debit", { orderingKey: "account-7", attempts: 1_000_000, backoff: { type: "fixed", delay: "1m" } });
await ledger.clear("waiting");
