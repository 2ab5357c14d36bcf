/**
 * @module
 * Examples of docs/guides/queues.md, word for word: a test compares them, and runs these.
 */
/* oxlint-disable no-console */

import { BalsaClient, PermanentError } from "balsa/client";
import { until } from "../../../support/until.ts";

await using client = new BalsaClient({ endpoints: process.argv.slice(2) });

async function stopWhenEmpty(name: string, worker: { stop(): Promise<unknown> }): Promise<void> {
  const isEmpty = async (): Promise<boolean> => {
    const { waiting, running } = await client.queue(name).counts();
    return waiting + running === 0;
  };
  await until(`${name} is empty`, async () => (await isEmpty()) || undefined);
  await worker.stop();
}

const drafts = client.queue<string>("drafts");
for (const text of ["H", "Hel", "Hello"]) await drafts.add(text, { id: "draft/7", delay: "1s", replace: true });
const saver = drafts.work((text) => console.log(`saving ${text}`));
await stopWhenEmpty("drafts", saver);

const invitations = client.queue<string>("invitations");
await invitations.add("ada.example.com");
const inviter = invitations.work(
  (address) => {
    if (!address.includes("@")) throw new PermanentError(`${address} is not a mail address`);
    console.log(`inviting ${address}`);
  },
  { onError: (error, item) => console.log(String(error), `(attempt ${item?.attempt}, dead: ${item?.dead})`) },
);
await stopWhenEmpty("invitations", inviter);

const reports = client.queue<string>("reports");
const acme = { id: "acme", concurrency: 1 };
await reports.addMany(["May", "June"].map((value) => ({ value, group: acme })));
await reports.add("July", { group: { id: "globex", concurrency: 3 } });
const reporter = reports.work((month, job) => console.log(job.group, month));
await stopWhenEmpty("reports", reporter);
