/**
 * @module
 * "Follow `Retry-After`" of docs/guides/queues.md, word for word.
 */

import assert from "node:assert/strict";
import { memoryCluster } from "balsa/testing";

const cluster = await memoryCluster({ now: new Date("2030-01-01") });
const { client } = cluster;
const requests: { readonly url: string; readonly respond: (response: Response) => void }[] = [];

/** Replaces the global function, because `advance` awaits no outside I/O. */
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

const calls = client.queue<string>("calls");
const caller = calls.work(async (url, job) => {
  const response = await fetch(url, { method: "POST", signal: job.signal });
  if (response.status === 429) {
    const seconds = Number(response.headers.get("Retry-After")) || 60; // The header may be absent, or a date.
    await job.postpone(`${seconds}s`);
  } else if (!response.ok) throw new Error(`status ${response.status}`);
});

// The header sets the pause, more often than the worker's five attempts allow.
await calls.add("/busy", { id: "busy" });
for (const header of ["120", "7", "7", "7", undefined, "Tue, 01 Jan 2030 01:00:00 GMT"]) {
  await respond("/busy", 429, header);
  await expectPause(header === "120" || header === "7" ? Number(header) : 60);
}
await respond("/busy", 200);
assert.equal(await calls.get("busy"), undefined);

// A pending value wins.
await calls.add("/old", { id: "edited" });
await cluster.advance(0);
await calls.add("/new", { id: "edited", replace: true });
await respond("/old", 429, "7");
await respond("/new", 200);
assert.equal(await calls.get("edited"), undefined);

await caller.stop();
await cluster.close();
