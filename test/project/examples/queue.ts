/**
 * @module
 * The examples of docs/guides/queues.md, word for word: a test compares them, and runs this file.
 */
/* oxlint-disable no-console */

import assert from "node:assert/strict";
import { BalsaClient } from "balsa/client";

const client = new BalsaClient({ endpoints: ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"] });

const mails = client.queue<{ to: string }>("mails");
await mails.add({ to: "ada@example.com" }, { id: "welcome/ada", delay: "10m" });

const worker = mails.work(
  async ({ to }, job) => {
    console.log(`sending to ${to}, attempt ${job.attempt}`);
    await job.done([{ put: { key: `sent/${job.id}`, value: to } }]);
  },
  { concurrency: 4 },
);

await worker.stop();

await mails.repeat("digest/ada", "0 6 * * MON", { to: "ada@example.com" }, { timezone: "Europe/Berlin" });
for await (const { id, cron } of mails.repeats()) console.log(id, cron);
await mails.unrepeat("digest/ada");

const squares = client.queue<number, number>("squares"); // The types of the value and the result.
const squarer = squares.work((value) => value * value, { keep: "1h" });
const square = await squares.finished(await squares.add(7), { waitMs: 30_000 }); // 49

assert.equal(square, 49);
await squarer.stop();
client.close();
