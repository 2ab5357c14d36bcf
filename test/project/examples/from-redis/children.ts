/**
 * @module
 * "Wait for several jobs" of docs/guides/from-redis.md, word for word, with children that fail or run twice.
 */

import assert from "node:assert/strict";
import { addOperation, PermanentError, type Transaction } from "balsa/client";
import { memoryCluster } from "balsa/testing";

interface Part {
  readonly report: string;
  readonly index: number;
  readonly total: number;
}

// The workers have no `onError`, so their failures are warnings.
process.removeAllListeners("warning");

const cluster = await memoryCluster();
/** The workers' process. */
const client = cluster.connect();
const runs: string[] = [];
/** What happens in the next run of a child. */
const faults = new Map<string, () => void>();

async function render(report: string, index: number): Promise<void> {
  const name = `${report}/${index}`;
  const fault = faults.get(name);
  faults.delete(name);
  runs.push(name);
  fault?.();
}

async function assemble(report: string): Promise<void> {
  runs.push(report);
}

/** Adds children of a report with three parts. */
async function add(report: string, ...indexes: readonly number[]): Promise<void> {
  for (const index of indexes) {
    await parts.add({ report, index, total: 3 }, { id: `${report}/${index}` });
    await cluster.advance("1s");
  }
}

/** Checks the runs since the last call, and the number of markers and shared keys. */
async function expectRuns(expected: readonly string[], keys: number): Promise<void> {
  await cluster.advance("2m");
  assert.deepEqual(runs.splice(0), expected);
  assert.equal(await cluster.client.count({ prefix: "parts/" }), keys);
}

const parts = client.queue<Part>("parts");
const reports = client.queue<string>("reports");

parts.work(async ({ report, index, total }, job) => {
  await render(report, index);
  const [marker, shared] = [`parts/${report}/${index}`, `parts/${report}/count`];
  const addParent: Transaction = {
    if: [{ key: shared, target: "version", op: "=", operand: total }],
    then: [addOperation(reports, report)],
  };
  const countChild: Transaction = {
    if: [{ key: marker, target: "version", op: "=", operand: 0 }],
    then: [{ put: { key: marker, value: "" } }, { put: { key: shared, value: "" } }, { txn: addParent }],
  };
  await job.done([{ txn: countChild }]);
});

reports.work(async (report, job) => {
  await assemble(report);
  await job.done([{ delete: { prefix: `parts/${report}/` } }]);
});

await parts.addMany([0, 1, 2].map((index) => ({ value: { report: "may", index, total: 3 } })));

await expectRuns(["may/0", "may/1", "may/2", "may"], 0);

// A child that is added twice counts once.
await add("june", 0, 1, 1);
await expectRuns(["june/0", "june/1", "june/1"], 3);
await add("june", 2);
await expectRuns(["june/2", "june"], 0);

// That also holds while the parent waits.
await reports.pause();
await add("july", 0, 1, 2, 2);
await reports.resume();
await expectRuns(["july/0", "july/1", "july/2", "july/2", "july"], 0);

// A dead child holds the parent back.
faults.set("august/1", () => {
  throw new PermanentError("no data");
});
await add("august", 0, 1, 2);
await expectRuns(["august/0", "august/1", "august/2"], 3);
await parts.retry("august/1");
await expectRuns(["august/1", "august"], 0);

// The last child's process loses the cluster before `done`, until its lease has ended.
faults.set("october/2", () => cluster.disconnect(client));
await add("october", 0, 1, 2);
await expectRuns(["october/0", "october/1", "october/2"], 3);
cluster.reconnect(client);
await expectRuns(["october/2", "october"], 0);

// A child that runs after its parent starts a new count.
await add("may", 0);
await expectRuns(["may/0"], 2);
await cluster.close();
