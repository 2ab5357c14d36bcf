/**
 * @module
 * One use of each kind of client call, for a test that interrupts it. Each ends when its signal fires or its client closes.
 */

import { strictEqual } from "node:assert";
import { Random } from "../../../scripts/stage/random.ts";
import type { StoreClient } from "../../../src/client/store-client.ts";

export interface CallSetup {
  readonly client: StoreClient;
  /** Shared by the calls of one client, so that they wake and block each other. */
  readonly name: string;
  readonly options: { readonly signal: AbortSignal; readonly timeoutMs: number };
  /** Resolves when the signal has fired, or the client is closed. */
  readonly ended: Promise<unknown>;
  /** Receives the errors of background tasks. */
  readonly onError: (cause: unknown) => void;
}

/** Keys with enough data for a response of many chunks. */
const large = { prefix: "large/", count: 3, bytes: 100_000 } as const;

/** Writes the keys that the calls read. */
export async function writeKeys(client: StoreClient): Promise<void> {
  await client.put("small", "value");
  for (let key = 0; key < large.count; key++)
    await client.put(`${large.prefix}${key}`, new Random(key).bytes(large.bytes));
}

async function countOf(source: AsyncIterable<unknown>): Promise<number> {
  let count = 0;
  for await (const _ of source) count += 1;
  return count;
}

/** Unlike Promise.all, waits for every call. */
async function all(calls: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(calls);
  await Promise.all(calls);
}

async function stop(task: { stop(): Promise<unknown> }, when: Promise<unknown>): Promise<void> {
  await when;
  await task.stop();
}

export const everyCall: Readonly<Record<string, (setup: CallSetup) => Promise<unknown>>> = {
  put: ({ client, name, options }) => client.put(`${name}/a`, "1", options),
  largePut: ({ client, name, options }) => client.put(`${name}/b`, new Uint8Array(100_000), { ...options, ttl: "1s" }),
  largeGet: async ({ client, options }) =>
    strictEqual((await client.get(`${large.prefix}0`, options))?.value.length, large.bytes),
  smallGet: async ({ client, options }) => strictEqual(await client.getText("small", options), "value"),
  // Only one call is cancelled, so the rest of its batch is still awaited.
  partOfBatch: ({ client, name, options }) =>
    all([client.get(`${name}/a`), client.get(`${name}/c`), client.put(`${name}/c`, "1", options)]),
  batch: ({ client, name, options }) => all(["d", "e", "f"].map((key) => client.put(`${name}/${key}`, "1", options))),
  txn: ({ client, name, options }) => client.txn({ then: [{ put: { key: `${name}/g`, value: "1" } }] }, options),
  transact: ({ client, name, options }) =>
    client.transact(async (tx) => {
      const [small] = await Promise.all([tx.getText("small"), tx.get(`${name}/j`)]);
      tx.put(`${name}/j`, small ?? "");
    }, options),
  increment: ({ client, name, options }) => client.increment(`${name}/count`, 1, options),
  list: async ({ client, options }) =>
    strictEqual(await countOf(client.list({ prefix: large.prefix }, options)), large.count),
  page: ({ client, options }) => client.listPage({ prefix: large.prefix }, options),
  async abandonedList({ client, options }) {
    for await (const _ of client.list({ prefix: large.prefix }, options)) break;
  },
  status: ({ client, options }) => all(client.endpoints.map((endpoint) => client.status(endpoint, options))),
  watch: ({ client, name, options: { signal } }) => countOf(client.watch({ prefix: `${name}/` }, { signal })),
  async unreadWatch({ client, options: { signal }, ended }) {
    client.watch({ prefix: large.prefix }, { since: 0, signal });
    await ended;
  },
  async snapshot({ client, options }) {
    let bytes = 0;
    for await (const chunk of await client.snapshot(options)) bytes += chunk.length;
    strictEqual(bytes > large.count * large.bytes, true, `a backup ended after ${bytes} bytes`);
  },
  async unreadSnapshot({ client, options, ended }) {
    await client.snapshot(options);
    await ended;
  },
  async lease({ client, name, options, ended }) {
    await using lease = await client.leases.hold(1_000, options);
    await client.put(`${name}/leased`, "1", { ...options, lease: lease.id });
    await client.leases.keepAlive(lease.id, options);
    await ended;
  },
  async lock({ client, name, options: { signal }, ended }) {
    await using lock = await client.lock(name, { signal, ttlMs: 1_000 });
    lock.lost.addEventListener("abort", () => undefined);
    await ended;
  },
  async election({ client, name, options: { signal, timeoutMs } }) {
    await using _leadership = await client.elect(name, { signal, ttlMs: 1_000, waitMs: timeoutMs });
    await client.leaderOf(name);
  },
  async follow({ client, name, ended }) {
    const followed = await client.follow(`${name}/count`);
    await ended;
    followed.close();
  },
  async registry({ client, name, ended, onError }) {
    const registration = await client.register(name, 1, { onError });
    await all([
      client.discover(name).then((instances) => ended.then(() => instances.close())),
      stop(registration, ended),
    ]);
  },
  singleton: ({ client, name, ended, onError }) =>
    stop(
      client.singleton(name, ({ signal }) => client.put(`${name}/h`, "1", { signal }), { onError }),
      ended,
    ),
  schedule: ({ client, name, ended, onError }) =>
    stop(
      client.schedule(name, "* * * * * *", () => undefined, { onError }),
      ended,
    ),
  async queue({ client, name, ended, onError }) {
    const queue = client.queue<number>(name);
    const worker = queue.work(() => client.put(`${name}/i`, "1"), { onError });
    await all([queue.add(1), queue.add(2), stop(worker, ended)]);
  },
};
