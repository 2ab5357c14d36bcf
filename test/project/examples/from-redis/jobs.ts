/**
 * @module
 * The queue of docs/guides/from-redis.md, word for word, and the calls of its tables, with their results.
 */

import assert from "node:assert/strict";
import { memoryCluster } from "balsa/testing";

interface Mail {
  readonly to: string;
  readonly addedAt?: number;
}

const cluster = await memoryCluster({ now: new Date("2030-01-01T04:58:00Z") });
const { client } = cluster;
const calls: string[] = [];

/** Fails twice for the first address. */
function send({ to }: Mail): string {
  calls.push(`${cluster.now.toISOString().slice(11, 19)} ${to}`);
  if (calls.length < 3) throw new Error("the server is down");
  return `sent to ${to}`;
}

const failures: unknown[] = [];
const onError = (_: unknown, failed?: unknown): number => failures.push(failed);

const mails = client.queue<Mail>("mails");
await mails.add({ to: "ada" }, { id: "welcome/ada", attempts: 3, backoff: { type: "exponential", delay: 2000 } });
await mails.repeat("digest", "0 6 * * *", { to: "all" }, { timezone: "Europe/Berlin" });

const worker = mails.work((mail) => send(mail), { attempts: 2, keep: "1d", rate: { max: 10, per: "1s" }, onError });

const welcome = mails.finished("welcome/ada");
await cluster.advance("10s");
assert.equal(await welcome, "sent to ada");
assert.deepEqual(failures, [
  { id: "welcome/ada", attempt: 1, dead: false },
  { id: "welcome/ada", attempt: 2, dead: false },
]);

// changeDelay and promote.
await mails.add({ to: "bob" }, { jobId: "bob", delayMs: 60_000 } as object);
await mails.add({ to: "bob" }, { id: "bob", replace: true, delay: "2m" });
await cluster.advance("90s");
assert.equal(await mails.count("delayed"), 1);
await mails.retry("bob", { now: true });
await cluster.advance("1s");
await worker.stop();

// A new worker, with another concurrency.
const next = mails.work((mail) => send(mail), { concurrency: 8, keep: "1d" });
await cluster.advance("1m");
await next.stop();
assert.deepEqual(calls, ["04:58:00 ada", "04:58:02 ada", "04:58:06 ada", "04:59:40 bob", "05:00:00 all"]);

// A status page.
await mails.addMany([{ value: { to: "ann" } }, { value: { to: "joe" }, delay: `${1500}ms` }]);
const delayed = await mails.count("delayed");
const counts = {
  waiting: Math.max(0, (await mails.count("waiting")) - delayed),
  delayed,
  active: await mails.count("running"),
  completed: await mails.count("done"),
  failed: await mails.count("dead"),
};

await mails.add({ to: "eve", addedAt: Date.now() });

async function recent(state: "done" | "dead") {
  const rows = [];
  for await (const { id, value, finishedAt, error } of mails.list(state, { reverse: true, times: true })) {
    rows.push({ id, addedAt: value.addedAt, finishedAt, error });
    if (rows.length === 20) break;
  }
  return rows;
}

assert.deepEqual(counts, { waiting: 1, delayed: 1, active: 0, completed: 3, failed: 0 });
await mails.clear("done");
const last = mails.work((mail) => send(mail), { keep: "1d" });
const finishedAt = cluster.now;
await cluster.advance("1s");
await last.stop();
assert.deepEqual(
  (await recent("done")).map((row) => [typeof row.addedAt, row.finishedAt]),
  [
    ["number", finishedAt],
    ["undefined", finishedAt],
  ],
);

// obliterate.
for await (const { id } of mails.repeats()) assert.equal(await mails.unrepeat(id), true);
assert.deepEqual([await mails.clear("waiting"), await mails.clear("dead"), await mails.clear("done")], [1, 0, 2]);

// Progress, and an attempt that outlasts the default timeout.
const imports = client.queue<string>("imports");
const importer = imports.work(
  async (_, job) => {
    await client.putJson(`progress/${job.id}`, 40, { expires: "1d" });
    await new Promise((resolve) => job.signal.addEventListener("abort", resolve));
  },
  { timeout: "365d", ttl: "1h" },
);
await imports.add("users.csv", { id: "users" });
await cluster.advance("16m");
assert.equal(await client.getJson("progress/users"), 40);
assert.deepEqual(await imports.counts(), { waiting: 0, running: 1, dead: 0 });
await importer.stop();
await cluster.close();
