/**
 * @module
 * "Batches" of docs/guides/queues.md, word for word, with a row that fails and a repeated call.
 */

import assert from "node:assert/strict";
import { PermanentError } from "balsa";
import { memoryCluster } from "balsa/testing";

// The worker has no `onError`, so its failures are warnings.
process.removeAllListeners("warning");

await using cluster = await memoryCluster();
const { client } = cluster;
const file = ["ada", "", "eve"];
const [imported, notified, shown]: [string[], unknown[], number[]] = [[], [], []];
const notify = (...given: unknown[]) => notified.push(given);
const showProgress = (share: number) => shown.push(share);

function importRow(row: string): void {
  if (row === "") throw new PermanentError("the row is empty");
  imported.push(row);
}

const rows = client.queue<string>("rows");
const imports = client.queue<string>("imports");
rows.work(importRow, { concurrency: 20 });
imports.work((name, job) => notify(name, job.batch)); // { id, total, done, dead, removed }

const items = file.map((value) => ({ value }));
await rows.addBatch("import/may", items, { finally: { queue: imports, value: "may" } });
for await (const { done, total } of rows.watchBatch("import/may")) showProgress(done / total);

await rows.addBatch("import/may", items, { finally: { queue: imports, value: "may" } });
await cluster.advance("1s");
assert.deepEqual(imported, ["ada", "eve"]);
assert.deepEqual(notified, [["may", { id: "import/may", total: 3, done: 2, dead: 1, removed: 0 }]]);
assert.equal(shown.at(-1), 2 / 3);
