/**
 * @module
 * Programs that assert the results of their examples, and print nothing.
 */

import { example } from "../../support/docs/examples.ts";

const queues = "docs/guides/queues.md";
const fromRedis = "docs/guides/from-redis.md";

/** With a row that fails, and a repeated call. */
export const batches: string = `
  import assert from "node:assert/strict";
  import { PermanentError } from "balsa";
  import { memoryCluster } from "balsa/testing";

  // The worker has no onError, so its failures are warnings.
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

  ${example(queues, "Batches")}

  await rows.addBatch("import/may", items, { finally: { queue: imports, value: "may" } });
  await cluster.advance("1s");
  assert.deepEqual(imported, ["ada", "eve"]);
  assert.deepEqual(notified, [["may", { id: "import/may", total: 3, done: 2, dead: 1, removed: 0 }]]);
  assert.equal(shown.at(-1), 2 / 3);`;

export const retryAfter: string = `
  import assert from "node:assert/strict";
  import { memoryCluster } from "balsa/testing";

  const cluster = await memoryCluster({ now: new Date("2030-01-01") });
  const { client } = cluster;
  const requests: { readonly url: string; readonly respond: (response: Response) => void }[] = [];

  /** Replaces the global function, because advance awaits no outside I/O. */
  function fetch(url: string, _init: RequestInit): Promise<Response> {
    return new Promise((respond) => requests.push({ url, respond }));
  }

  /** Responds to the only open request, which must be for this URL. */
  async function respond(url: string, status: number, retryAfter?: string): Promise<void> {
    await cluster.advance(0);
    assert.deepEqual(
      requests.map((request) => request.url),
      [url],
    );
    const headers = retryAfter === undefined ? {} : { "Retry-After": retryAfter };
    requests.pop()?.respond(new Response(null, { status, headers }));
    await cluster.advance(0);
  }

  /** Moves the clock to the next request, which must come after this pause. */
  async function expectPause(seconds: number): Promise<void> {
    await cluster.advance(seconds * 1000 - 500);
    assert.equal(requests.length, 0);
    await cluster.advance(500);
    assert.equal(requests.length, 1);
  }

  ${example(queues, "Follow `Retry-After`")}

  // The header sets the pause, more often than the worker's five attempts allow.
  await calls.add("/busy", { id: "busy" });
  for (const header of ["120", "7", "7", "7", undefined, "Tue, 01 Jan 2030 01:00:00 GMT"]) {
    await respond("/busy", 429, header);
    await expectPause(header === "120" || header === "7" ? Number(header) : 30);
  }
  await respond("/busy", 200);
  assert.equal(await calls.get("busy"), undefined);

  // The tenant's next item waits too.
  await calls.addMany(["/first", "/second"].map((value) => ({ value, group: { id: "acme", concurrency: 1 } })));
  await respond("/first", 429, "7");
  await cluster.advance(6_900);
  assert.equal(requests.length, 0);
  await cluster.advance("1s");
  await respond("/second", 200);
  await respond("/first", 200);

  // A pending value wins.
  await calls.add("/old", { id: "edited" });
  await cluster.advance(0);
  await calls.add("/new", { id: "edited", replace: true });
  await respond("/old", 429, "7");
  await respond("/new", 200);
  assert.equal(await calls.get("edited"), undefined);

  await caller.stop();
  await cluster.close();`;

/** Also makes the calls of the page's tables. */
export const jobsFromRedis: string = `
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
    calls.push(cluster.now.toISOString().slice(11, 19) + " " + to);
    if (calls.length < 3) throw new Error("the server is down");
    return "sent to " + to;
  }

  const failures: unknown[] = [];
  const onError = (_: unknown, failed?: unknown): number => failures.push(failed);

  ${example(fromRedis, "Jobs")}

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
  await mails.addMany([{ value: { to: "ann" } }, { value: { to: "joe" }, delay: "1500ms" }]);
  ${example(fromRedis, "A status page")}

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
      await client.putJson("progress/" + job.id, 40, { expires: "1d" });
      await new Promise((resolve) => job.signal.addEventListener("abort", resolve));
    },
    { timeout: "365d", ttl: "1h" },
  );
  await imports.add("users.csv", { id: "users" });
  await cluster.advance("16m");
  assert.equal(await client.getJson("progress/users"), 40);
  assert.deepEqual(await imports.counts(), { waiting: 0, running: 1, dead: 0 });
  await importer.stop();
  await cluster.close();`;

/** Also makes the calls of the page's table. */
export const keysFromRedis: string = `
  import assert from "node:assert/strict";
  import { textOf } from "balsa/client";
  import { memoryCluster } from "balsa/testing";

  const cluster = await memoryCluster();
  const { client } = cluster;

  // SET EX and NX, TTL and MGET.
  await client.put("code", "4711", { expires: "60s" });
  await assert.rejects(client.put("code", "0815", { condition: "absent" }), { code: "PRECONDITION_FAILED" });
  assert.equal((await client.getItem("code"))?.expires?.getTime(), cluster.now.getTime() + 60_000);
  assert.deepEqual(await Promise.all(["code", "none"].map((key) => client.getText(key))), ["4711", undefined]);
  await cluster.advance("60s");
  assert.equal(await client.getText("code"), undefined);

  ${example(fromRedis, "Keys")}

  await client.put("code", "4711");
  assert.deepEqual((await Promise.all([getDel("code"), getDel("code")])).filter(Boolean), ["4711"]);

  // The longest key.
  assert.equal(await client.getText("k".repeat(4096)), undefined);
  await assert.rejects(client.getText("k".repeat(4097)), /4096/);

  // A set.
  for (const member of ["ada", "bob", "ada", "eve"]) await client.put("admins/" + member, "");
  await client.delete("admins/eve");
  const members: string[] = [];
  for await (const { key } of client.keys({ prefix: "admins/" })) members.push(textOf(key));
  assert.deepEqual(members, ["admins/ada", "admins/bob"]);

  // A list, and a maximum.
  await Promise.all([1, 3, 2].map((entry) => client.update<number[]>("list", (list = []) => [...list, entry])));
  assert.deepEqual(
    (await client.getJson<number[]>("list"))?.toSorted((one, other) => one - other),
    [1, 2, 3],
  );
  for (const value of [1, 3, 2]) await client.update<number>("max", (old = value) => Math.max(old, value));
  assert.equal(await client.getJson("max"), 3);

  // A lock by owner, and one of several keys.
  await client.put("locks/a", "ada", { condition: "absent", expires: "30s" });
  for (const owner of ["bob", "ada"]) {
    const key = "locks/a";
    const { succeeded } = await client.txn({
      if: [{ key, target: "value", op: "=", operand: owner }],
      then: [{ delete: { key } }],
    });
    assert.equal(succeeded, owner === "ada");
  }
  for (const keys of [
    ["locks/a", "locks/b"],
    ["locks/c", "locks/b"],
  ]) {
    await client.txn({
      if: keys.map((key) => ({ key, target: "version", op: "=", operand: 0 })),
      then: keys.map((key) => ({ put: { key, value: "ada", expires: "30s" } })),
    });
  }
  assert.deepEqual([await client.getText("locks/b"), await client.getText("locks/c")], ["ada", undefined]);

  // A binary message.
  const received: Buffer[] = [];
  const updates = client.channel<string>("updates");
  const subscription = await updates.subscribe((text) => received.push(Buffer.from(text, "base64")));
  await updates.publish(Buffer.of(0, 255).toString("base64"));
  await cluster.advance("1s");
  assert.deepEqual(received, [Buffer.of(0, 255)]);
  await subscription.stop();
  await cluster.close();`;

/** Creates the first token as docs/guides/embedding.md, "One node" describes. */
export const firstToken: string = `
  import assert from "node:assert/strict";
  import { BalsaClient, startCluster } from "balsa";

  await using cluster = await startCluster({ tokens: "required" });
  const { token } = await cluster.client.tokens.create("app", { read: ["jobs/"], write: ["jobs/"] });

  const app = new BalsaClient({ endpoints: cluster.nodes.map((node) => node.httpUrl), token });
  await app.put("jobs/1", "due");
  await assert.rejects(app.put("config/port", "8080"), { code: "FORBIDDEN" });
  app.close();`;
