/**
 * @module
 * Examples of docs/guides/recipes.md, word for word: a test compares them, and runs these.
 */
/* oxlint-disable no-console */

import { once } from "node:events";
import { BalsaClient, BalsaError } from "balsa/client";

await using client = new BalsaClient({ endpoints: process.argv.slice(2) });

/** Loses the lock during the second page. */
async function addToIndex(page: string, lost: AbortSignal): Promise<void> {
  if (page !== "prices") return;
  await Promise.all([once(lost, "abort"), client.deleteRange({ prefix: "balsa/lock/search-index/" })]);
}

try {
  await client.lock("search-index", async (lock) => {
    for (const page of ["home", "prices", "contact"]) {
      lock.lost.throwIfAborted();
      await addToIndex(page, lock.lost);
      console.log(`indexed ${page}`);
    }
  });
} catch (error) {
  if (!(error instanceof BalsaError && error.code === "LEASE_NOT_FOUND")) throw error;
  console.log("stopped, because the lock was lost");
}

let highestFence = 0;
function saveReport(text: string, fence: number): void {
  const isCurrent = fence >= highestFence;
  if (isCurrent) highestFence = fence;
  console.log(isCurrent ? "saved" : "rejected", text);
}

const former = await client.lock("report");
await former.release(); // A pause that outlasts `ttl` would end the lock too.
await client.lock("report", ({ fence }) => saveReport("the new report", fence));
saveReport("the old report", former.fence);
